/** `larder serve --check`. It writes nothing and contacts no host. */

import type { Environment } from '../../common/environment.ts';
import { explain, hasCode, ProblemList } from '../../common/errors.ts';
import { createLogger } from '../../common/logger.ts';
import { readCertificate } from '../../http/certificates.ts';
import { listWarningsOfSettings } from '../../kinds/providers/own/warnings.ts';
import { loadSettings, type Unseen } from '../../settings/load.ts';
import { summarize } from '../../settings/summary.ts';
import { hclToJson } from '../../terraform/syntax/to-json.ts';
import { CliCredentials } from '../../upstream/credentials/cli-credentials.ts';
import { print, printError } from '../output/print.ts';
import { checkMachine } from './check-machine.ts';
import { checkPolicy } from './load-config.ts';

/** Prints what the mirror would run with, or the mistakes. Returns whether there are no mistakes. */
export async function checkConfig(file: string | undefined, { variables: env, log }: Environment): Promise<boolean> {
  const warnings: string[] = [];
  const unseen: Unseen[] = [];
  const printNotes = (): void =>
    print([...warnings.map((line) => `warning: ${line}`), ...unseen.map(({ message }) => `not checked: ${message}`)]);
  try {
    const config = loadSettings(
      file,
      env,
      (config, reports) => {
        checkPolicy(config, reports);
        checkMachine(config, reports);
      },
      (line) => warnings.push(line),
      (setting) => unseen.push(setting),
    );
    const settings = [...new Set(unseen.map(({ setting }) => setting))];
    if (config.tls.mode === 'files' && !settings.some((setting) => setting.startsWith('tls.')))
      await readCertificate(config.tls);
    const { cliConfig } = config.upstreams;
    if (cliConfig && !settings.includes('upstreams.cliConfig'))
      await new CliCredentials(cliConfig, hclToJson, env, createLogger(config.log, log)).read();
    warnings.push(...(await listWarningsOfSettings(config)));
    print([...summarize(config, env, settings), '']);
    printNotes();
    const subject = file ? `${file} is valid` : 'No file is named in --config or LARDER_CONFIG. The defaults are valid';
    const count = settings.length === 1 ? '1 setting' : `${settings.length} settings`;
    print([
      `${subject}${settings.length > 0 ? `, as far as it can be checked here: ${count} could not be seen` : ''}.`,
    ]);
    return true;
  } catch (error) {
    if (!hasCode(error, 'INVALID_REQUEST')) throw error;
    printNotes();
    const problems = error instanceof ProblemList ? error.problems : [explain(error)];
    printError(['larder: the configuration cannot be used:', ...problems.map((line) => `  ${line}`)]);
    return false;
  }
}
