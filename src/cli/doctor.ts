import type { Command } from 'commander';
import { createBase } from '../app.ts';
import { createLogger } from '../logger.ts';
import type { Check } from '../operations/doctor/checks.ts';
import { diagnose } from '../operations/doctor/doctor.ts';
import { type Report, serverCommand } from './command.ts';
import { loadCommandConfig, type ServerOptions } from './server.ts';

export const doctorCommand: Command = serverCommand(
  'doctor [addresses...]',
  'check upstreams, git, Redis, the store and the certificate; credentials with the private addresses that are named',
  'larder doctor registry.corp.example/platform/vault https://git.corp.example/platform/net.git',
  async (server, targets) =>
    report((await server.json<{ checks: Check[] }>('/admin/doctor', 'POST', { targets })).checks),
  diagnoseAlone,
);

/** Starts no server, because the fault may keep one from starting. */
async function diagnoseAlone(targets: string[], { config: file }: ServerOptions, version: string): Promise<Report> {
  const config = loadCommandConfig(file);
  const base = await createBase(config, version, createLogger({ ...config.log, level: 'error' }));
  return report(await diagnose(base, targets).finally(base.close));
}

function report(checks: readonly Check[]): Report {
  const rows = checks.map(({ verdict, subject, name, detail }) => [verdict, subject, name, detail]);
  return { value: { checks }, rows, isBad: checks.some(({ verdict }) => verdict === 'failed') };
}
