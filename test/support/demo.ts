import { execFileSync } from 'node:child_process';
import { readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { expect } from 'vitest';
import { ROOT } from './manual.ts';
import { atEnd, start, temporaryDirectory } from './resources.ts';

/**
 * Starts `npm run demo` for a user whose proxy, CLI configuration and settings of Larder would all make it fail.
 * @param programs what is on PATH besides Node.js and git
 * @param wrap makes another command line of it
 */
export function startDemo(programs: string[], wrap = (line: string): string => `exec ${line}`) {
  const [PATH, HOME, TMPDIR] = [temporaryDirectory(), temporaryDirectory(), temporaryDirectory()];
  symlinkSync(process.execPath, join(PATH, 'node'));
  for (const name of ['npm', 'sh', 'git', ...programs])
    symlinkSync(`${execFileSync('sh', ['-c', `command -v ${name}`])}`.trim(), join(PATH, name));
  writeFileSync(join(HOME, '.terraformrc'), 'not valid {');
  const settings = {
    HTTPS_PROXY: 'not a proxy',
    NO_PROXY: '*',
    TF_CLI_ARGS: '-no-such-flag',
    REDIS_URL: 'not a URL',
    LARDER_DATA: join(HOME, 'data'),
  };
  const npm = { npm_config_cache: temporaryDirectory(), npm_config_update_notifier: 'false' };
  const env = { PATH, HOME, TMPDIR, ...settings, ...npm, NODE_DISABLE_COMPILE_CACHE: '1' };
  // --ignore-scripts leaves out the build, because other tests are running the built program.
  const demo = start('sh', ['-c', wrap('npm run --ignore-scripts demo')], { cwd: ROOT, env, detached: true });
  const pressCtrlC = (): void => void process.kill(-Number(demo.child.pid), 'SIGINT');
  atEnd(() => {
    if (demo.child.exitCode === null && demo.child.signalCode === null) pressCtrlC();
    return demo.exited;
  });

  const expectNothingLeft = async (): Promise<void> => {
    await expect.poll(() => readdirSync(TMPDIR)).toEqual([]);
    expect(readdirSync(HOME)).toEqual(['.terraformrc']);
    const port = Number(/Larder is running at https:\/\/localhost:(\d+)/.exec(demo.output())?.[1]);
    await expect(connect(port, '127.0.0.1').end().toArray()).rejects.toThrow('ECONNREFUSED');
  };
  return { ...demo, pressCtrlC, expectNothingLeft };
}
