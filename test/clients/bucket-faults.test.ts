/** Begins a fault of the bucket at each call that a request makes, and in the middle of each response. */
import type { ServerResponse } from 'node:http';
import { gunzipSync } from 'node:zlib';
import { expect, vi } from 'vitest';
import { GitHub, toolSettings } from '../support/github.ts';
import { startInProcess } from '../support/in-process.ts';
import type { Larder } from '../support/larder.ts';
import { startRegistry, status } from '../support/registry.ts';
import { hasPrograms, testWith } from '../support/resources.ts';
import { type Fault, startS3, unreachable } from '../support/s3.ts';
import { zip } from '../support/zip.ts';

const test = testWith('minio');

const [registry, s3] = await Promise.all([startRegistry(), startS3()]);
const github = new GitHub(registry);
const config = {
  s3: s3.settings,
  tools: toolSettings(['acme/*']),
  limits: { refreshesPerSecond: 0 },
  upstreams: { hosts: { 'registry.terraform.io': { signatures: 'ignore' } } },
};
// Signing hundreds of releases would take most of the time.
registry.on('SHA256SUMS.sig', status(404));
const start = (storeMs: number) => startInProcess({ registry, env: s3.env, config, timing: { storeMs } });
/** `other` fills the store, so that `larder` knows nothing of it. It must not take a busy machine for an outage. */
const [larder, other] = (hasPrograms('minio') ? [await start(1_000), await start(30_000)] : []) as [Larder, Larder];
const bucket = s3.open();

interface Content {
  /** In the bucket. */
  readonly directory: string;
  /** The requests of a client, each with a part of the right response. The last one is the download. */
  readonly requests: Record<string, [path: string, expected: string | Buffer]>;
}

const KINDS: Record<string, (name: string) => Content | Promise<Content>> = {
  provider(name) {
    const provider = registry.provider(`acme/${name}`, { platforms: ['linux_amd64'] });
    const { name: file, sha256, bytes } = provider.archive();
    const requests: Content['requests'] = {
      list: [`/providers/${provider}/index.json`, '"1.0.0"'],
      version: [`/providers/${provider}/1.0.0.json`, `zh:${sha256}`],
      package: [`/registry/registry.terraform.io/v1/providers/acme/${name}/1.0.0/download/linux/amd64`, sha256],
      OCI: [`/v2/providers/${provider}/manifests/1.0.0`, '"amd64"'],
      file: [`/providers/${provider}/${file}`, bytes],
    };
    return { directory: `providers/${provider}`, requests };
  },
  module(name) {
    const source = registry.serve(`https://files.example.test/${name}.zip`, zip({ 'main.tf': `# ${name}` }));
    const module = registry.module(`acme/${name}/aws`, { '1.0.0': source });
    const base = `/registry/${module.replace('/', '/v1/modules/')}`;
    const requests: Content['requests'] = {
      list: [`${base}/versions`, '"1.0.0"'],
      version: [`${base}/1.0.0/download`, '.tar.gz'],
      file: [`${base}/1.0.0/package.tar.gz`, `# ${name}`],
    };
    return { directory: `modules/${module}`, requests };
  },
  async tool(name) {
    const program = Buffer.from(`the program ${name}`);
    await github.release(`acme/${name}`, 'v1.0.0', { tool_linux_amd64: program }, { checksums: 'SHA256SUMS' });
    const requests: Content['requests'] = {
      list: [`/tools/api.github.com/repos/acme/${name}/releases`, '"v1.0.0"'],
      latest: [`/tools/api.github.com/repos/acme/${name}/releases/latest`, '"v1.0.0"'],
      file: [`/tools/github.com/acme/${name}/releases/download/v1.0.0/tool_linux_amd64`, program],
    };
    return { directory: `tools/github.com/acme/${name}`, requests };
  },
};

async function store({ directory, requests }: Content): Promise<void> {
  await other.get(requests['file']?.[0] ?? '');
  await vi.waitUntil(async () => (await bucket.list(directory)).some((name) => /\.(?:h1|sha256)$/.test(name)), 30_000);
}

const STATES: Record<string, (content: Content) => unknown> = {
  new: () => {},
  stored: store,
  // A purge passes through this state.
  'stored without its record': async (content) => {
    await store(content);
    const records = (await bucket.list(content.directory)).filter((name) => name.endsWith('.json'));
    expect(records).not.toEqual([]);
    for (const name of records) await bucket.remove(`${content.directory}/${name}`);
  },
};

const silent: Fault = () => {};

/** Lets the bucket handle a request, and begins the fault after half of the response's body. */
function inTheMiddle(fault: Fault): Fault {
  return (req, res, next) => {
    const write = res.write.bind(res);
    const interrupt = (chunk?: Buffer): ServerResponse => {
      Object.assign(res, { write: () => true, end: () => res });
      if (chunk) write(chunk.subarray(0, chunk.length >> 1), () => fault(req, res, next));
      else fault(req, res, next);
      return res;
    };
    Object.assign(res, { write: interrupt, end: interrupt });
    next();
  };
}

const FAULTS = [
  { name: 'a reset before', first: unreachable, rest: unreachable },
  { name: 'a reset during', first: inTheMiddle(unreachable), rest: unreachable },
  { name: 'silence before', first: silent, rest: silent },
  { name: 'silence during', first: inTheMiddle(silent), rest: silent },
];

/** Returns `ok`, or what is wrong with the response. */
async function ask([path, expected]: Content['requests'][string]): Promise<string> {
  try {
    const { status, headers, body } = await larder.get(path);
    const content = path.endsWith('.tar.gz') && status === 200 ? gunzipSync(body) : body;
    const isRight = content.includes(expected) || headers['x-terraform-get']?.includes(`${expected}`);
    return status < 300 && isRight ? 'ok' : `${status} ${body}`;
  } catch (error) {
    return `${error}`;
  }
}

let published = 0;
const rows = Object.keys(KINDS).flatMap((kind) => Object.keys(STATES).map((state) => [kind, state] as const));

test.for(rows)(
  'a %s that is %s is served, whenever the fault of the bucket begins',
  { timeout: 600_000 },
  async ([kind, state]) => {
    const prepare = async (): Promise<Content> => {
      const content = await KINDS[kind](`n${++published}x`);
      await STATES[state](content);
      return content;
    };
    /** Counts the calls that a request makes to a healthy bucket, and lists the points at which a fault can begin. */
    const listCells = async (request: string) => {
      const healthy = await prepare();
      const before = s3.count(healthy.directory);
      expect(await ask(healthy.requests[request])).toBe('ok');
      const calls = s3.count(healthy.directory) - before;
      expect(calls).toBeGreaterThan(0);
      return Array.from({ length: calls }).flatMap((_, passed) =>
        FAULTS.map((fault) => ({ request, passed, ...fault })),
      );
    };
    const cells = [];
    for (const request of Object.keys((await KINDS[kind]('sample')).requests)) {
      // These two read the store as `version` does.
      if (state === 'new' || !['package', 'OCI'].includes(request)) cells.push(...(await listCells(request)));
    }

    for (const cell of cells) cell.content = await prepare();

    // Each cell has an address of its own, so they can wait for the bucket side by side.
    const queue = cells.values();
    const work = async (): Promise<void> => {
      for (const { request, passed, name, first, rest, content } of queue) {
        const { directory, requests } = content;
        s3.on(directory, (_req, _res, next) => next(), passed);
        s3.on(directory, first, 1);
        const end = s3.on(directory, rest);
        expect.soft(await ask(requests[request]), `${request}: ${name} call ${passed + 1}`).toBe('ok');
        end(); // calls that wait in the background would fill the catalog's queue
      }
    };
    await Promise.all(Array.from({ length: 12 }, work));
  },
);

test.for([
  ['unreachable', unreachable],
  ['silent', silent],
] as const)(
  "a client does not share the failure of a warm job's fetch when the bucket is %s",
  async ([name, fault]) => {
    const { directory, requests } = await KINDS['provider'](`shared-${name}`);
    const held: (() => void)[] = [];
    const release = registry.on(`shared-${name}/1.0.0/download`, (_req, _res, next) => held.push(next));
    await larder.admin('POST', '/warm', { providers: [directory.replace('providers/', '')] });
    await vi.waitUntil(() => held.length > 0, 30_000);

    // The client's look for the record is the last call that succeeds.
    const looked = new Promise((resolve) =>
      s3.on(
        directory,
        (_req, res, next) => {
          res.once('finish', resolve);
          next();
        },
        1,
      ),
    );
    s3.on(directory, fault);
    const asking = ask(requests['version']);
    await looked;
    release();
    for (const next of held) next();
    expect(await asking).toBe('ok');
  },
);
