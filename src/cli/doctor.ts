import type { Command } from 'commander';
import type { Diagnosis } from '../admin/doctor.ts';
import type { Check } from '../upstream/examination.ts';
import { type Report, serverCommand } from './command.ts';

export const doctorCommand: Command = serverCommand(
  'doctor [addresses...]',
  'check upstreams, sign-in, the store, publicUrl and more; credentials with the private addresses that are named',
  'larder doctor registry.corp.example/platform/vault https://git.corp.example/platform/net.git',
  async (server, targets) => {
    const headers = { 'larder-url': server.url }; // a proxy on the way may change the Host header and the path
    return report((await server.json<Diagnosis>('/admin/doctor', 'POST', { targets }, headers)).checks);
  },
  async (targets, options, environment) => {
    const { diagnoseAlone } = await import('./alone.ts');
    const { checks, target } = await diagnoseAlone(options, environment, targets);
    return { ...report(checks), target };
  },
);

function report(checks: readonly Check[]): Report {
  const rows = checks.map(({ verdict, subject, name, detail }) => [verdict, subject, name, detail]);
  return { value: { checks }, rows, isBad: checks.some(({ verdict }) => verdict === 'failed'), isChanged: false };
}
