import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { generate } from 'selfsigned';
import type { TestProject } from 'vitest/node';

/** What the tests run besides Node.js, and how to get it. */
const PROGRAMS = {
  terraform: 'install Terraform or OpenTofu',
  tofu: 'install OpenTofu 1.10 or newer',
  terragrunt: 'install Terragrunt 1.0 or newer',
  minio: 'install the MinIO server',
  'git-lfs': 'apt-get install git-lfs',
  gpg: 'apt-get install gnupg',
  git: 'apt-get install git',
  'redis-server': 'apt-get install redis-server',
  nginx: 'apt-get install nginx',
  chromium: 'apt-get install chromium',
  xz: 'apt-get install xz-utils',
  bzip2: 'apt-get install bzip2',
};

/** What only the tests in test/recipes/ run. `npm test` does not ask for these. */
const RECIPE_PROGRAMS = {
  actionlint: 'conda-forge: actionlint',
  busybox: 'apt-get install busybox',
  curl: 'apt-get install curl',
  dash: 'apt-get install dash',
  'docker-compose': 'conda-forge: docker-compose',
  etcd: 'conda-forge: etcd',
  helm: 'conda-forge: kubernetes-helm',
  ip: 'apt-get install iproute2',
  jq: 'apt-get install jq',
  'kube-apiserver': 'conda-forge: kubernetes-server',
  kubectl: 'conda-forge: kubernetes-client',
  mise: 'conda-forge: mise',
  openssl: 'apt-get install openssl',
  pwsh: 'conda-forge: powershell',
  renovate: 'npm: renovate, with the Node.js that it needs',
  shellcheck: 'apt-get install shellcheck',
  'systemd-analyze': 'apt-get install systemd',
  tflint: 'conda-forge: tflint',
  'dbus-daemon': 'apt-get install dbus',
};
export type Program = keyof typeof PROGRAMS | keyof typeof RECIPE_PROGRAMS;

declare module 'vitest' {
  interface ProvidedContext {
    /** Holds `ca.pem`, `server.pem` and `server.key` for every name in the tests, and `gnupg`, whose key signs releases. */
    identity: string;
    missing: Program[];
    /** `terraform` or `tofu`. */
    cli: string;
  }
}

/** Builds the product and makes the certificates and the key of this run. Returns what removes them. */
export default async function setup(project: TestProject): Promise<() => void> {
  execFileSync('npm', ['run', '--silent', 'build'], { stdio: 'inherit', timeout: 60_000 });

  const cli = exists('terraform') ? 'terraform' : 'tofu';
  const hints = { ...PROGRAMS, ...RECIPE_PROGRAMS };
  const missing = (Object.keys(hints) as Program[]).filter((name) => !exists(name === 'terraform' ? cli : name));
  const needed = missing.filter((name) => name in PROGRAMS || project.name === 'recipes');
  if (needed.length > 0) {
    const message = `missing for the tests: ${needed.map((name) => `${name} (${hints[name]})`).join(', ')}`;
    if (process.env['CI']) throw new Error(message);
    console.warn(`${message}; tests that need it are skipped`);
  }

  const identity = mkdtempSync(join(tmpdir(), 'larder-identity-'));
  await writeCertificates(identity);
  const gnupg = join(identity, 'gnupg');
  const gpg = (...args: string[]) =>
    execFileSync('gpg', ['--homedir', gnupg, '--batch', '--quiet', ...args], { stdio: 'pipe', timeout: 20_000 });
  if (!missing.includes('gpg')) {
    execFileSync('mkdir', ['-m', '700', gnupg]);
    gpg('--passphrase', '', '--quick-gen-key', 'Larder tests <tests@example.test>', 'rsa2048', 'sign', 'never');
    writeFileSync(join(identity, 'key.asc'), gpg('--armor', '--export'));
  }
  project.provide('identity', identity);
  project.provide('missing', missing);
  project.provide('cli', cli);
  return () => {
    spawnSync('gpgconf', ['--homedir', gnupg, '--kill', 'gpg-agent'], { timeout: 10_000 });
    rmSync(identity, { recursive: true, force: true });
  };
}

function exists(program: string): boolean {
  return (process.env['PATH'] ?? '').split(delimiter).some((directory) => existsSync(join(directory, program)));
}

async function writeCertificates(directory: string): Promise<void> {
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
  names.push('larder.corp.example', 'sso.corp.example', 'token.actions.githubusercontent.com'); // as in the manual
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
