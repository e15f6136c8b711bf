import { Counter, Gauge, type Registry } from 'prom-client';

type Labels = Partial<Record<string, string | number>>;

/** Adds the names of 0.1 for what other metrics measure today. They are computed for each scrape. */
export function addEarlierMetrics(registry: Registry): void {
  const registers = [registry];
  /** Returns the sum of a metric's series with the given labels. */
  const sum = async (name: string, wanted: Labels = {}): Promise<number> => {
    const { values = [] } = (await registry.getSingleMetric(name)?.get()) ?? {};
    const matching = values.filter(({ labels }) => Object.keys(wanted).every((key) => labels[key] === wanted[key]));
    return matching.reduce((total, { value }) => total + value, 0);
  };

  for (const [name, source] of Object.entries({
    larder_disk_bytes: 'larder_stored_bytes',
    larder_downloads_in_progress: 'larder_downloads_running',
    larder_drift: 'larder_changed_releases_total',
  })) {
    new Gauge({
      registers,
      name,
      help: `An older name for ${source}, with the same value.`,
      async collect() {
        this.set(await sum(source));
      },
    });
  }

  new Gauge({
    registers,
    name: 'larder_disk_limit_bytes',
    help: 'An older name for larder_stored_limit_bytes. It is absent if there is no limit.',
    async collect() {
      const limit = await sum('larder_stored_limit_bytes');
      if (limit > 0) this.set(limit);
      else this.remove();
    },
  });

  new Gauge({
    registers,
    name: 'larder_ready',
    help: 'An older name for larder_store_up (the checks archives and seal) and larder_metadata_store_up (the check metadata).',
    labelNames: ['check'],
    async collect() {
      for (const check of ['archives', 'seal']) this.set({ check }, await sum('larder_store_up'));
      this.set({ check: 'metadata' }, await sum('larder_metadata_store_up'));
    },
  });

  new Counter({
    registers,
    name: 'larder_stale_answers_total',
    help: 'An older name for the sum of larder_requests_total with the outcome stale.',
    async collect() {
      const total = await sum('larder_requests_total', { outcome: 'stale' });
      this.reset();
      this.inc(total);
    },
  });
}
