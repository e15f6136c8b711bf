import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { generateKey } from 'openpgp';
import { generate } from 'selfsigned';
import type { TestProject } from 'vitest/node';
import { PROGRAMS, type Program } from './programs.ts';

declare module 'vitest' {
  interface ProvidedContext {
    /**
     * Holds `ca.pem`, `server.pem` and `server.key` for every name in the tests, `key.asc` and `secret-key.asc`, which
     * signs releases, and in `running/` the process ID of each program that a test has started.
     */
    identity: string;
    missing: Program[];
    /** `terraform` or `tofu`. */
    cli: string;
  }
  interface TaskMeta {
    /** Of a test file: the programs that it needs and the machine lacks. */
    missing?: Program[];
  }
}

/** Builds the product and makes the certificates and the key of this run. Returns what removes them. */
export default async function setup(project: TestProject): Promise<() => void> {
  execFileSync('npm', ['run', '--silent', 'build'], { stdio: 'inherit', timeout: 60_000 });

  const cli = exists('terraform') ? 'terraform' : 'tofu';
  const missing = (Object.keys(PROGRAMS) as Program[]).filter((name) => !exists(name === 'terraform' ? cli : name));

  const identity = mkdtempSync(join(tmpdir(), 'larder-identity-'));
  await writeCertificates(identity);
  await writeSigningKey(identity);
  const running = join(identity, 'running');
  mkdirSync(running);
  project.provide('identity', identity);
  project.provide('missing', missing);
  project.provide('cli', cli);
  return () => {
    for (const pid of readdirSync(running)) killLeftover(Number(pid));
    rmSync(identity, { recursive: true, force: true });
  };
}

/** Ends a program whose test could not, as when a test file throws while it loads or its worker dies. */
function killLeftover(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // It has ended by itself.
  }
}

export async function writeSigningKey(directory: string): Promise<void> {
  const userIDs = { name: 'Larder tests', email: 'tests@example.test' };
  const { publicKey, privateKey } = await generateKey({ type: 'rsa', rsaBits: 2048, userIDs, subkeys: [] });
  writeFileSync(join(directory, 'key.asc'), publicKey);
  writeFileSync(join(directory, 'secret-key.asc'), privateKey);
}

function exists(program: string): boolean {
  return (process.env['PATH'] ?? '').split(delimiter).some((directory) => existsSync(join(directory, program)));
}

export async function writeCertificates(directory: string): Promise<void> {
  const options = { keyType: 'ec', algorithm: 'sha256' } as const;
  const authority = await generate([{ name: 'commonName', value: 'Larder tests' }], {
    ...options,
    extensions: [
      { name: 'basicConstraints', cA: true, critical: true },
      { name: 'keyUsage', keyCertSign: true, cRLSign: true, critical: true },
    ],
  });
  const publishers = ['releases.hashicorp.com', 'get.opentofu.org', 'api.opentofu.org', 'github.com'];
  publishers.push('api.github.com', 'release-assets.githubusercontent.com');
  const names = ['localhost', 'registry.terraform.io', 'registry.opentofu.org', ...publishers, '*.example.test'];
  names.push('larder.corp.example', 'registry.corp.example', 'sso.corp.example', 'token.actions.githubusercontent.com'); // as in the manual
  const server = await generate([{ name: 'commonName', value: 'localhost' }], {
    ...options,
    ca: { key: authority.private, cert: authority.cert },
    extensions: [
      {
        name: 'subjectAltName',
        altNames: [...names.map((value) => ({ type: 2 as const, value })), { type: 7, ip: '127.0.0.1' }],
      },
    ],
  });
  writeFileSync(join(directory, 'ca.pem'), authority.cert);
  writeFileSync(join(directory, 'server.pem'), server.cert);
  writeFileSync(join(directory, 'server.key'), server.private);
}
