/** What both set-up scripts leave behind and say when something is wrong. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect } from 'vitest';
import { GitHub, toolSettings } from '../../support/github.ts';
import { startLarder } from '../../support/larder.ts';
import { testWith } from '../../support/resources.ts';
import {
  createMachine,
  createPath,
  HOMES,
  locate,
  PWSH,
  snapshot,
  startMirror,
  TOKEN,
  upstream,
  variablesForPwsh,
  WITH_TOKENS,
} from './world.ts';

const test = testWith('curl', 'tofu', 'pwsh');
await new GitHub(upstream).tool('terragrunt', '1.0.6');
const larder = await startMirror({ access: WITH_TOKENS, tools: toolSettings(['terragrunt']) });

/** Records its arguments. It fails for the URLs that have the text in BREAKS. */
const CURL = `echo "$@" >>"$TMPDIR/../curl"
case "$*" in *"\${BREAKS:-no URL}"*) echo 'curl: (7) refused' >&2; exit 7 ;; esac
exec ${locate('curl')} "$@"`;

async function create(language: string, mirror = larder) {
  const PATH = `${createPath(['tofu'], { curl: CURL, tenv: '', terragrunt: '' })}:/usr/bin:/bin`;
  const machine = createMachine({ ...HOMES.used, 'xdg/powershell/empty': '' }, { PATH });
  writeFileSync(join(machine.root, `setup.${language}`), (await mirror.get(`/setup.${language}`)).body);
  /** Runs the script with options that a user may have turned on. */
  const run = (options: string, variables = {}) => {
    if (language === 'sh') return machine.run(`sh -aC ../setup.sh ${options}`, variables);
    const text = `Set-StrictMode -Version Latest
      try { ../setup.ps1 ${options.replace(/--(\w+)-?/g, '-$1')} } catch { "error: $_$env:TFENV_REMOTE"; exit 1 }`;
    return machine.run(text, { ...variablesForPwsh(machine), ...variables }, [locate('pwsh'), ...PWSH.slice(1)]);
  };
  return { ...machine, run };
}

describe.for(['sh', 'ps1'])('setup.%s', async (language) => {
  const machine = await create(language);

  test('takes back a first run whose check fails', async () => {
    const before = snapshot(machine.home);
    const { exitCode, output } = await machine.run('');
    expect(output).toMatch(/without a valid token.*has taken back all its changes\.\nerror: .*problems: 1\n$/s);
    expect(exitCode).toBe(1);
    expect(snapshot(machine.home)).toEqual(before);
  });

  test('removes the directory of a job whose check fails, and hands no variables over', async () => {
    const { exitCode, output } = await machine.run('--job ../job');
    expect(output).toMatch(/without a valid token.*has taken back all its changes\.\nerror: .*problems: 1\n$/s);
    expect(output).not.toContain('export ');
    expect(exitCode).toBe(1);
    expect(existsSync(join(machine.root, 'job'))).toBe(false);
  });

  test('restores the earlier set-up when a download fails', async () => {
    expect(await machine.run('--no-check', { LARDER_TOKEN: TOKEN })).toMatchObject({ exitCode: 0 });
    const before = snapshot(machine.home);
    const failed = await machine.run('--install terragrunt --direct github.com/own', { BREAKS: '/releases/download/' });
    expect(failed).toEqual({ exitCode: 1, output: expect.stringContaining('has taken back all its changes') });
    expect(snapshot(machine.home)).toEqual(before);
  });

  test('reports a shell without the variables as one problem', async () => {
    const { exitCode, output } = await machine.run('--check');
    expect(output.match(/^problem: .*/gm), output).toEqual([expect.stringContaining('This shell has not read')]);
    expect(exitCode).toBe(1);
  });

  test('reports a mirror that is down in one line', async () => {
    expect(await machine.run('--check', { BREAKS: larder.url })).toEqual({
      exitCode: 1,
      output: expect.stringMatching(/^error: the mirror at \S+ does not answer \(.*refused\)\. Start it.*ndo\n$/),
    });
  });
});

test("setup.ps1 lets curl accept a company's certificate whose revocation cannot be checked", async () => {
  const machine = await create('ps1', await startLarder({ registry: upstream }));
  expect(await machine.run('--dry-run')).toMatchObject({ exitCode: 0 });
  expect(readFileSync(join(machine.root, 'curl'), 'utf8')).toMatch(/--ssl-revoke-best-effort .*\/setup\.ps1$/m);
});
