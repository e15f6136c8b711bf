import type { Command } from 'commander';
import type { Diagnosis } from '../../doctor/doctor.ts';
import type { DownloadHost } from '../../doctor/download-hosts.ts';
import { type Report, serverCommand } from '../command.ts';

export const doctorCommand: Command = serverCommand(
  'doctor [addresses...]',
  {
    summary: 'Check the configuration and all connections.',
    details:
      'Follows one download from each public registry, caches nothing, and ends with the hosts that a firewall must allow. To test the credentials and hosts of a provider, module or repository, pass its address.',
    examples: ['larder doctor', 'larder doctor registry.corp.example/platform/vault'],
    exitsWith1: 'a check failed',
  },
  async (server, targets) => {
    const headers = { 'larder-url': server.url }; // a proxy on the way may change the Host header and the path
    return report(await server.json<Diagnosis>('/admin/doctor', 'POST', { targets }, headers));
  },
  async (targets, options, environment) => {
    const { diagnoseAlone } = await import('../client/alone.ts');
    const { diagnosis, target } = await diagnoseAlone(options, environment, targets);
    return { ...report(diagnosis), target };
  },
);

/** The worst come last, where they stay on the screen. */
const VERDICTS = ['ok', 'not checked', 'warning', 'failed'] as const;

/** A server of 0.6 or earlier sends no hosts. */
function report({ checks, hosts = [] }: Diagnosis): Report {
  const groups = VERDICTS.map((verdict) => checks.filter((check) => check.verdict === verdict));
  const counts = groups.flatMap(({ length }, index) => {
    const verdict = VERDICTS[index];
    return length === 0 ? [] : `${length} ${verdict === 'warning' && length > 1 ? 'warnings' : verdict}`;
  });
  const rows = [
    ...groups.flat().map(({ verdict, subject, name, detail }) => [verdict, subject, name, detail]),
    [`${checks.length} checks: ${counts.join(', ')}`],
    ...describeHosts(hosts).map((line) => [line]),
  ];
  return {
    value: { checks, hosts },
    rows,
    isBad: checks.some(({ verdict }) => verdict === 'failed'),
    isChanged: false,
  };
}

function describeHosts(hosts: readonly DownloadHost[]): string[] {
  if (hosts.length === 0) return [];
  const join = (some: readonly DownloadHost[]): string => some.map(({ host }) => host).join(', ');
  const needed = `Hosts to allow for these registries and downloads: ${join(hosts)}`;
  const failed = join(hosts.filter((host) => host.failed));
  if (!failed) return [needed];
  return [needed, `Failed at: ${failed}. Run doctor again after the fix, because a host can lead to further hosts.`];
}
