import { appendFileSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect } from 'vitest';
import { fillTemplate, readTemplate } from '../../../src/connect/scripts.ts';
import { LARDER_ADMIN_TOKEN } from '../../support/larder.ts';
import { startNginx } from '../../support/nginx.ts';
import { PROGRAM_DIRECTORY } from '../../support/parts.ts';
import { freePort, testWith } from '../../support/resources.ts';
import {
  ca,
  createBusyBoxPath,
  createMachine,
  createPath,
  EVERYTHING,
  HOMES,
  installedIn,
  lineOf,
  locate,
  MAIN_TF,
  PWSH,
  snapshot,
  startMirror,
  TOKEN,
  takeLeaks,
  upstream,
  variablesForPwsh,
  WITH_TOKENS,
  writeFiles,
} from './world.ts';

const test = testWith('terraform', 'tofu', 'curl', 'dash', 'busybox', 'shellcheck', 'nginx', 'original-awk');
const larder = await startMirror({ access: WITH_TOKENS });
const script = `${(await larder.get('/setup.sh')).body}`;
const WITH_TOKEN = { LARDER_TOKEN: TOKEN };

/** Returns a machine on which `../setup.sh` is the mirror's script. */
function withScript(files = {}, variables = {}) {
  const machine = createMachine(files, variables);
  writeFileSync(join(machine.root, 'setup.sh'), script);
  return machine;
}

describe('setup.sh', () => {
  test('passes shellcheck, as its source files and as it is served', async () => {
    const sources = join(import.meta.dirname, '../../../src/connect/sh');
    const { exitCode, output } = await withScript().run(
      `shellcheck ../setup.sh; cd ${sources}; shellcheck -xa setup.sh`,
    );
    expect({ exitCode, output }).toEqual({ exitCode: 0, output: '' });
  });

  test.for(['dash', 'bash', 'busybox'])('with %s: a dry run, two runs and --undo', async (shell) => {
    const programs = ['curl', 'git', 'tofu', 'bash'];
    const ofMacOS = shell === 'bash' ? { awk: 'exec original-awk "$@"' } : {};
    const PATH = shell === 'busybox' ? createBusyBoxPath(programs) : `${createPath(programs, ofMacOS)}:/usr/bin:/bin`;
    const machine = withScript(HOMES.used, { PATH });
    const run = (options: string, variables = {}) =>
      machine.run(`${shell === 'busybox' ? 'sh' : shell} -s -- ${options} <../setup.sh`, variables);
    const before = snapshot(machine.home);
    expect(await run('--dry-run', WITH_TOKEN)).toEqual({
      exitCode: 0,
      output: expect.stringMatching(/would add to .*\.gitconfig/),
    });
    expect(snapshot(machine.home)).toEqual(before);

    expect(await run('', { LARDER_TOKEN: ` ${TOKEN}\r\n` })).toEqual({
      exitCode: 0,
      output: expect.stringMatching(/wrote .*larder\.tfrc.*ok: git's request/s),
    });
    const after = snapshot(machine.home);
    expect(await machine.runInNewShell('sh ../setup.sh --no-check')).toMatchObject({ exitCode: 0 }); // keeps the token
    expect(await run('--undo --dry-run')).toEqual({ exitCode: 0, output: expect.stringContaining('would remove') });
    expect(snapshot(machine.home)).toEqual(after);
    expect(await run('--undo')).toMatchObject({ exitCode: 0 });
    expect(snapshot(machine.home)).toEqual(before);

    // A job keeps the login, whose file is JSON.
    expect(await run('--job "$TMPDIR/job"', WITH_TOKEN)).toMatchObject({ exitCode: 0 });
    expect(readFileSync(join(machine.temporary, 'job/larder.tfrc'), 'utf8')).toContain(
      'credentials "private.example.test" { "token" = "token-of-a-login" }',
    );
    expect([snapshot(machine.home), takeLeaks()]).toEqual([before, []]);
  });

  test('--undo keeps what was added later, and a link to a file elsewhere', async () => {
    const machine = withScript({ 'dotfiles/profile': 'export A=1' });
    symlinkSync('dotfiles/profile', join(machine.home, '.profile'));
    await machine.run('sh ../setup.sh --no-check', WITH_TOKEN);
    appendFileSync(join(machine.home, '.profile'), 'export B=2\n');
    await machine.run('git config --global user.name dev; sh ../setup.sh --undo');
    expect(snapshot(machine.home)).toEqual({
      '.gitconfig': '600 [user]\n\tname = dev\n',
      '.profile': '-> dotfiles/profile',
      'dotfiles/': '755',
      'dotfiles/profile': '644 export A=1\nexport B=2\n',
    });
  });

  test('--direct leaves repositories with their host, also after another run', async () => {
    const machine = withScript();
    const { output } = await machine.run(
      `sh ../setup.sh --no-check --direct github.com/own/ 2>/dev/null; sh ../setup.sh --no-check 2>/dev/null
      for url in git@github.com:own/a https://github.com/own/a https://github.com/owner/a; do git ls-remote --get-url $url; done`,
      WITH_TOKEN,
    );
    expect(output).toBe(`git@github.com:own/a\nhttps://github.com/own/a\n${larder.url}/git/github.com/owner/a\n`);
  });

  test('a download that breaks off anywhere does nothing, and fails', async () => {
    const machine = withScript();
    const ends = [
      ...Array.from({ length: 40 }, (_, index) => 12 + Math.floor((script.length * index) / 40)),
      script.length - 2,
      script.length - 7,
    ];
    const { output } = await machine.run(
      `for shell in dash bash; do for end in ${ends.join(' ')}; do
      if head -c $end ../setup.sh | $shell 2>/dev/null; then echo "$shell ran $end bytes"; fi; done; done`,
      WITH_TOKEN,
    );
    expect([output, snapshot(machine.home)]).toEqual(['', {}]);
  });

  test('the line runs nothing when the CA has another digest', async () => {
    const machine = createMachine();
    const { exitCode, output } = await machine.run(
      (await lineOf(larder, TOKEN)).replace(/[\da-f]{64}/, '0'.repeat(64)),
    );
    expect([exitCode, output, snapshot(machine.home)]).toEqual([1, expect.stringContaining('FAILED'), {}]);
  });

  test.for([
    ['', { LARDER_TOKEN: 'unknown' }, 'the mirror refuses the token: 401 this mirror does not know the token'],
    ['', { LARDER_TOKEN: 'a"\nurl = "x' }, 'LARDER_TOKEN has a space'],
    ['--token=secret', {}, 'unknown option --token;'],
    ['--job', {}, '--job needs a value'],
    ['--check --install tofu', {}, '--install does not go with --check'],
    ['--install ./absent', WITH_TOKEN, 'there is no such directory'],
    ['--direct gitlab.com/acme', {}, 'does not begin with a git host of this mirror'],
  ])('refuses "%s" with %o, and changes nothing', async ([options, variables, message]) => {
    const machine = withScript();
    const { exitCode, output } = await machine.run(`sh ../setup.sh ${options}`, variables);
    expect([exitCode, output, snapshot(machine.home)]).toEqual([1, expect.stringContaining(message), {}]);
  });

  test("replaces no file of the user's", async () => {
    const machine = withScript({ '.terraform.d/larder.tfrc': '# mine', env: 'mine' });
    const before = snapshot(machine.home);
    for (const options of ['', '--job ~']) {
      const result = await machine.run(`sh ../setup.sh ${options}`, WITH_TOKEN);
      expect(result).toEqual({ exitCode: 1, output: expect.stringContaining('would be replaced') });
    }
    expect(snapshot(machine.home)).toEqual(before);
  });

  test('a job on a connected machine sends its own token, and only that', async () => {
    const { output } = await withScript().run(
      `sh ../setup.sh --no-check; . ~/.profile; LARDER_TOKEN=${LARDER_ADMIN_TOKEN} sh ../setup.sh --job ../job --no-check; . ../job/env
      GIT_TRACE_CURL=1 GIT_TRACE_REDACT=0 git ls-remote https://github.com/larder-setup-check/n1`,
      WITH_TOKEN,
    );
    expect(output.match(/Authorization: .*/g)).toEqual([`Authorization: Bearer ${LARDER_ADMIN_TOKEN}`]);
  });

  test("the token is in no program's arguments, and in no trace", async () => {
    const programs = ['curl', 'git', 'tofu', 'sed', 'grep', 'tr', 'cat', 'env', 'printf', 'echo'];
    const recorders = programs.map((name) => [
      name,
      `echo ${name} "$@" >>"$TMPDIR/arguments"; exec ${locate(name)} "$@"`,
    ]);
    const machine = withScript(
      {},
      { PATH: `${createPath([], { ...Object.fromEntries(recorders), tenv: '' })}:/usr/bin:/bin` },
    );
    const { exitCode, output } = await machine.run('sh -x ../setup.sh; set -x; . ~/.profile', WITH_TOKEN);
    const recorded = readFileSync(join(machine.temporary, 'arguments'), 'utf8');
    expect([exitCode, recorded]).toEqual([0, expect.stringContaining('/admin/whoami')]);
    expect(recorded + output).not.toContain('laptop#1');
    const netrc = 'curl -sS --netrc-file "$TFENV_NETRC_PATH" $TFENV_REMOTE/admin/whoami';
    expect((await machine.runInNewShell(`echo "$TOFUENV_REMOTE_PASSWORD"; ${netrc}`)).output).toMatch(
      `${TOKEN}\n{"name":"dev"`,
    );
  });

  test('without a token the check fails; without a CLI it says that it has not checked', async () => {
    const machine = withScript({}, { PATH: `${createPath(['tofu'])}:/usr/bin:/bin` });
    expect(await machine.run('sh ../setup.sh')).toEqual({
      exitCode: 1,
      output: expect.stringMatching(
        /without a valid token\. Run the set-up with LARDER_TOKEN\.\n(?!.*'s request).*problems: 1\n$/s,
      ),
    });
    const bare = {
      PATH: createPath([
        'bash',
        'sh',
        'curl',
        'cat',
        'sed',
        'tr',
        'cut',
        'grep',
        'sort',
        'uname',
        'mktemp',
        'mkdir',
        'rm',
        'mv',
        'cp',
      ]),
      ...WITH_TOKEN,
    };
    const unchecked = expect.stringContaining('not checked: neither tofu nor terraform');
    expect(await machine.run('sh ../setup.sh', bare)).toEqual({ exitCode: 0, output: unchecked });
    expect(await machine.run('sh ../setup.sh --check', bare)).toEqual({ exitCode: 1, output: unchecked });
  });

  test('on macOS, as far as stand-ins for uname and security show: the keychain, and no SSL_CERT_FILE', async () => {
    const PATH = `${createPath([], { uname: 'echo Darwin', security: 'echo "security $1"; [ "$1" != verify-cert ]' })}:/usr/bin:/bin`;
    const { output } = await withScript({}, { PATH }).run(
      'sh ../setup.sh --no-check; cat ~/.larder-setup/env; sh ../setup.sh --undo',
      WITH_TOKEN,
    );
    expect(output).toMatch(/security add-trusted-cert.*export TFENV_REMOTE=.*security remove-trusted-cert/s);
    expect(output).not.toContain('SSL_CERT_FILE');
  });
});

describe('addresses and names', () => {
  test("the README's line and the one that the start prints connect a machine", async () => {
    const mirror = await startMirror();
    const machine = createMachine({}, { PATH: `${createPath(['tofu'])}:/usr/bin:/bin` });
    symlinkSync(mirror.data, join(machine.project, 'data'));
    const [line = ''] =
      /^curl .*setup\.sh.*/m.exec(readFileSync(join(import.meta.dirname, '../../../README.md'), 'utf8')) ?? [];
    const result = await machine.run(line.replace('localhost:8443', mirror.host));
    expect(result).toEqual({ exitCode: 0, output: expect.stringContaining('has confirmed 5 requests') });
    expect(mirror.output()).toContain(await lineOf(mirror));
  });

  test('behind a proxy at a path, with a registry that has a port, and with sign-ins', async () => {
    const [port, inner] = [await freePort(), await freePort()];
    const publicUrl = `https://localhost:${port}/tools/larder`;
    const withPort = 'registry.example.test:8443';
    upstream.provider(`${withPort}/acme/demo`);
    const login = { issuer: 'https://sso.example.test', clientId: 'larder', rules: [{ claims: {} }] };
    const tls = { mode: 'off', cert: undefined, key: undefined };
    const mirror = await startMirror(
      { publicUrl, tls, access: { ...WITH_TOKENS, login } },
      { [withPort]: { ca } },
      inner,
    );
    await startNginx(
      port,
      `proxy_temp_path temporary; server { listen 127.0.0.1:${port} ssl;
      ssl_certificate ${join(ca, '../server.pem')}; ssl_certificate_key ${join(ca, '../server.key')};
      location /tools/larder/ { proxy_pass http://127.0.0.1:${inner}/; } }`,
    );
    const machine = createMachine(
      {},
      { GIT_SSL_CAINFO: ca, PATH: `${createPath(['tofu', 'terragrunt'])}:/usr/bin:/bin` },
    );
    expect(await machine.run(await lineOf(mirror))).toEqual({
      exitCode: 0,
      output: expect.stringContaining(`  tofu login ${withPort}\n`),
    });
    const check = `curl -fsS ${publicUrl}/setup.sh | sh -s -- --check`;
    expect((await machine.runInNewShell(check)).output).toMatch(
      /LARDER_TOKEN, which you get at https.*problems: 1\n$/s,
    );
    // Signing in would not help here.
    expect(await machine.run(await lineOf(mirror), { TF_TOKEN_registry_opentofu_org: 'stale' })).toEqual({
      exitCode: 1,
      output: expect.stringContaining('TF_TOKEN_registry_opentofu_org is set, and overrides all files'),
    });

    expect(await lineOf(mirror, 'abc')).toBe(`curl -fsS ${publicUrl}/setup.sh | LARDER_TOKEN=abc sh`);
    const { exitCode, output } = await machine.run(await lineOf(mirror, TOKEN));
    expect(exitCode, output).toBe(0);
    expect(output).toContain(`ok: tofu's request for providers of ${withPort} reached the mirror`);
    expect(output).toContain('warning: tfr:/// sources fail until an operator leads');
    writeFiles(machine.project, { 'main.tf': MAIN_TF.replace('"acme/demo"', `"${withPort}/acme/demo"`) });
    expect(await machine.runInNewShell('tofu init')).toMatchObject({ exitCode: 0 });
    expect([installedIn(machine.project), takeLeaks()]).toEqual([EVERYTHING, []]);
  });

  test("an operator's token is not written for a mirror that needs none", async () => {
    const machine = createMachine();
    const { output } = await machine.run(`${await lineOf(await startMirror(), LARDER_ADMIN_TOKEN)} -s -- --no-check`);
    expect(output).toContain('It is not written');
    expect(Object.values(snapshot(machine.home)).join()).not.toContain(LARDER_ADMIN_TOKEN);
  });

  test.for(["a'$(id)'.example", 'a"b.example', 'a`id`.example', 'a.example/path', 'a b', 'a@b.example'])(
    'no script is served for the Host %s',
    async (host) => {
      const { output } = await createMachine().run(
        `for name in sh ps1; do curl -sk -o /dev/null -w '%{http_code} ' -H "Host: $HOST" ${larder.url}/setup.$name; done`,
        { HOST: host },
      );
      expect(output).toBe('400 400 ');
    },
  );

  testWith('pwsh').for(['sh', 'ps1'])(
    'names stay text in setup.%s and in the files that it writes',
    async (language) => {
      const name = `a'$(touch\${IFS}ran)\`touch\${IFS}ran\`"’;ni('ran');‘*.example`;
      const url = `https://localhost/${name}\\`;
      const connection = {
        url,
        registries: [name],
        otherServices: {},
        gitHosts: [name],
        needsToken: false,
        hasOwnAuthority: false,
      };
      const machine = createMachine();
      writeFileSync(
        join(machine.root, `setup.${language}`),
        fillTemplate(await readTemplate(PROGRAM_DIRECTORY, language), language, connection, ''),
      );
      const git = `git config --get-regexp 'url.*\\.insteadof'`;
      const { exitCode, output } =
        language === 'sh'
          ? await machine.run(
              `sh ../setup.sh --job ../job --no-check >/dev/null 2>&1; . ../job/env; echo "$TFENV_REMOTE"; ${git}`,
            )
          : await machine.run(
              `../setup.ps1 -Job ../job -NoCheck 6>$null; $env:TFENV_REMOTE; ${git}`,
              variablesForPwsh(machine),
              PWSH,
            );
      expect(exitCode, output).toBe(0);
      expect(output.split('\n').slice(0, 2)).toEqual([url, `url.${url}/git/${name}/.insteadof https://${name}/`]);
      expect(readFileSync(join(machine.root, 'job/larder.tfrc'), 'utf8')).toContain(
        `host ${JSON.stringify(name).replaceAll('$', '\\u0024')} {`,
      );
      expect(snapshot(machine.project)).toEqual({});
    },
  );
});

describe('setup.ps1', () => {
  const test = testWith('pwsh', 'terraform', 'tofu', 'mise', 'curl');
  const COPY = '& ([scriptblock]::Create((Get-Content -Raw ~/.larder-setup/setup.ps1)))';
  const create = (files) => {
    const PATH = `${createPath([], { 'curl.exe': 'exec curl "$@"' })}:${process.env['PATH']}`;
    const machine = createMachine({ 'xdg/powershell/empty': '', ...files }, { PATH });
    const run = (text: string, variables = {}) =>
      machine.run(`$ErrorActionPreference = 'Stop'\n${text}`, { ...variablesForPwsh(machine), ...variables }, PWSH);
    return { ...machine, run };
  };

  test.for([
    ['empty', 'terraform'],
    ['used', 'tofu'],
  ])('connects the %s home for %s, twice, and takes that back', async ([kind, cli]) => {
    const machine = create(HOMES[kind]);
    const before = snapshot(machine.home);
    writeFiles(machine.project, { 'main.tf': MAIN_TF });
    const { exitCode, output } = await machine.run(
      `${await lineOf(larder, TOKEN, 'Windows')}\n"left: [$env:LARDER_TOKEN$Token]"\n${cli} init; exit $LASTEXITCODE`,
    );
    expect(exitCode, output).toBe(0);
    expect(output).toMatch(/has confirmed 10 requests.*left: \[\]/s);
    expect([installedIn(machine.project), takeLeaks()]).toEqual([EVERYTHING, []]);
    const after = snapshot(machine.home);
    expect(
      Object.values(after)
        .filter((file) => file.includes('laptop#1'))
        .map((file) => file.slice(0, 3)),
    ).toEqual(['600', '600', '600', '600']);

    expect(await machine.run(`${COPY} -NoCheck; ${COPY} -Undo -DryRun`)).toMatchObject({ exitCode: 0 });
    expect(snapshot(machine.home)).toEqual(after);
    expect(await machine.run(`${COPY} -Undo`)).toMatchObject({ exitCode: 0 });
    expect(snapshot(machine.home)).toEqual(before);
  });

  test('a token may end with a newline', async () => {
    const machine = create({});
    writeFileSync(join(machine.root, 'setup.ps1'), (await larder.get('/setup.ps1')).body);
    const { exitCode, output } = await machine.run('../setup.ps1 -NoCheck', { LARDER_TOKEN: `${TOKEN}\r\n` });
    expect(exitCode, output).toBe(0);
    expect(readFileSync(join(machine.home, '.larder-setup/token'), 'utf8').trim()).toBe(TOKEN);
  });

  test('a missing token is one problem', async () => {
    const machine = create({});
    writeFileSync(join(machine.root, 'setup.ps1'), (await larder.get('/setup.ps1')).body);
    const { output } = await machine.run('try { ../setup.ps1 -Job ../job } catch { "thrown: $_" }');
    expect(output).toMatch(/Run the set-up with LARDER_TOKEN\.(?!.*'s request).*found problems: 1\s*$/s);
  });

  test('a dry run, a cut download and a job leave the home alone; -Check names what is wrong', async () => {
    const machine = create(HOMES.used);
    const before = snapshot(machine.home);
    writeFileSync(join(machine.root, 'setup.ps1'), (await larder.get('/setup.ps1')).body);
    writeFiles(machine.root, {
      'unit/terragrunt.hcl': 'terraform { source = "tfr://registry.terraform.io/acme/app/aws?version=1.0.0" }',
    });
    const { output } = await machine.run(
      `$text = Get-Content -Raw ../setup.ps1
      foreach ($part in 1..19) { try { iex $text.Substring(0, $text.Length * $part / 20); 'a part has run' } catch {} }
      ../setup.ps1 -DryRun
      ../setup.ps1 -Job ../job
      Get-Content $env:TF_CLI_CONFIG_FILE | Select-String token-of-a-login
      Add-Content $env:TF_CLI_CONFIG_FILE 'provider_installation { network_mirror { url = "${larder.url}/providers/" } }'
      $env:TG_PROVIDER_CACHE = '1'
      Set-Location ../unit
      try { ../setup.ps1 -Check } catch { "thrown: $_" }`,
      WITH_TOKEN,
    );
    expect(output).not.toContain('a part has run');
    expect(output).toMatch(
      /would write .*has confirmed 10 requests.*token-of-a-login.*TG_PROVIDER_CACHE is set.*terragrunt\.hcl:1: for tfr:.*thrown: the check has found problems: 2/s,
    );
    expect([snapshot(machine.home), takeLeaks()]).toEqual([before, []]);
  });
});

describe.for(['sh', 'ps1'])('what setup.%s tells its user', (language) => {
  const test = testWith('curl', ...(language === 'ps1' ? (['pwsh'] as const) : []));
  const [direct, noCheck, check] =
    language === 'sh' ? ['--direct', '--no-check', '--check'] : ['-Direct', '-NoCheck', '-Check'];
  /** Returns what runs the script, and then asks git where it would fetch from. */
  const create = async (programs = {}) => {
    const machine = createMachine({}, { PATH: `${createPath([], programs)}:/usr/bin:/bin` });
    writeFileSync(join(machine.root, `setup.${language}`), (await larder.get(`/setup.${language}`)).body);
    return async (options: string, variables = {}) => {
      const { output } =
        language === 'sh'
          ? await machine.run(`sh ../setup.sh ${options}`, variables)
          : await machine.run(`../setup.ps1 ${options}`, { ...variablesForPwsh(machine), ...variables }, [
              locate('pwsh'),
              ...PWSH.slice(1),
            ]);
      return output + (await machine.run('git ls-remote --get-url https://github.com/acme/net')).output;
    };
  };

  test('without a token, git is not led to the mirror', async () => {
    const run = await create();
    const leftAlone = /git goes on fetching from github\.com itself.*\nhttps:\/\/github\.com\/acme\/net\n$/s;
    expect(await run(noCheck)).toMatch(leftAlone);
    expect(await run(check)).toMatch(leftAlone);
    const withToken = await run(noCheck, WITH_TOKEN);
    expect(withToken).toContain(`${larder.url}/git/github.com/acme/net\n`);
    expect(withToken).not.toContain('Terragrunt sends');
  });

  test("the exceptions for git are confirmed, and Terragrunt's users are warned", async () => {
    const run = await create({ terragrunt: '' });
    const output = await run(`${noCheck} ${direct} github.com/acme`, WITH_TOKEN);
    expect(output).toContain('git now fetches github.com from the mirror, except github.com/acme (');
    expect(output).toContain('Terragrunt sends your token to that registry itself');
    expect(await run(`${noCheck} ${direct} github.com`)).toContain('git fetches from github.com itself');
  });
});
