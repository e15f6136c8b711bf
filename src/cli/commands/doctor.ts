import type { Command } from 'commander';
import type { Diagnosis } from '../../admin/status.ts';
import type { Check } from '../../upstream/doctor/examination.ts';
import { type Report, serverCommand } from '../command.ts';

export const doctorCommand: Command = serverCommand(
  'doctor [addresses...]',
  {
    summary: 'Check the configuration and all connections.',
    details: "To test a registry's credentials as well, pass the address of a private provider, module or repository.",
    examples: ['larder doctor', 'larder doctor registry.corp.example/platform/vault'],
    exitsWith1: 'a check failed',
  },
  async (server, targets) => {
    const headers = { 'larder-url': server.url }; // a proxy on the way may change the Host header and the path
    return report((await server.json<Diagnosis>('/admin/doctor', 'POST', { targets }, headers)).checks);
  },
  async (targets, options, environment) => {
    const { diagnoseAlone } = await import('../client/alone.ts');
    const { checks, target } = await diagnoseAlone(options, environment, targets);
    return { ...report(checks), target };
  },
);

/** The worst come last, where they stay on the screen. */
const VERDICTS = ['ok', 'not checked', 'warning', 'failed'] as const;

function report(checks: readonly Check[]): Report {
  const groups = VERDICTS.map((verdict) => checks.filter((check) => check.verdict === verdict));
  const counts = groups.flatMap(({ length }, index) => {
    const verdict = VERDICTS[index];
    return length === 0 ? [] : `${length} ${verdict === 'warning' && length > 1 ? 'warnings' : verdict}`;
  });
  const rows = [
    ...groups.flat().map(({ verdict, subject, name, detail }) => [verdict, subject, name, detail]),
    [`${checks.length} checks: ${counts.join(', ')}`],
  ];
  return { value: { checks }, rows, isBad: checks.some(({ verdict }) => verdict === 'failed'), isChanged: false };
}
