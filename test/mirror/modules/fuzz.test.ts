import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, normalize } from 'node:path';
import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { Header } from 'tar';
import { expect, inject, test } from 'vitest';
import { Module, Provider, parseHostname, parsePlatform } from '../../../src/address/address.ts';
import { canonicalVersion, newestOf } from '../../../src/address/version.ts';
import { LarderError } from '../../../src/common/errors.ts';
import { Metrics } from '../../../src/common/metrics.ts';
import { ModuleAtRegistry } from '../../../src/kinds/modules/origin.ts';
import { hashZip } from '../../../src/kinds/providers/hash-zip.ts';
import { ProviderAtRegistry } from '../../../src/kinds/providers/origin.ts';
import { RegistryHosts } from '../../../src/mirror/registry-hosts.ts';
import { Upstreams } from '../../../src/mirror/upstreams.ts';
import { readModule } from '../../../src/terraform/configuration.ts';
import { readLockFile } from '../../../src/terraform/lock-file.ts';
import { Parser } from '../../../src/terraform/syntax/parser.ts';
import { repack } from '../../../src/upstream/archives/repack.ts';
import { discover } from '../../../src/upstream/registry/discovery.ts';
import { parseLocation } from '../../../src/upstream/registry/module-source.ts';
import { Workers } from '../../../src/workers.ts';
import { startInProcess } from '../../support/in-process.ts';
import { createUpstreamClient, PROGRAM_DIRECTORY } from '../../support/parts.ts';
import { startRegistry } from '../../support/registry.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

/** Such as `FUZZ_RUNS=100000 npx vitest run test/mirror/modules/fuzz.test.ts` for a long search. */
const numRuns = Number(process.env['FUZZ_RUNS'] ?? 5);

/** Checks a promise for random input. No input may need more processor time than a client waits. */
function fuzz<T>(promise: string, input: fc.Arbitrary<T>, check: (input: T) => unknown): void {
  const property = fc.asyncProperty(input, async (value) => {
    const before = process.cpuUsage();
    await check(value);
    const { user, system } = process.cpuUsage(before);
    expect((user + system) / 1_000).toBeLessThan(8_000);
  });
  test(promise, { timeout: 0 }, async () => {
    const until = performance.now() + 200;
    do await fc.assert(property, { numRuns });
    while (performance.now() < until);
  });
}

/** Returns what a function returns, or undefined when it throws an error of our own. */
async function attempt<T>(call: () => T | Promise<T>): Promise<T | undefined> {
  return (async () => call())().catch((error) => {
    if (!(error instanceof LarderError)) throw error;
    return undefined;
  });
}

const ODD =
  '.. ../ / // \\ \0 \n %2f %00 %zz % : @ ? # " \' { } [ ] = , ; * -1 ~> ${ /* */ <<EOT __proto__ null 1e999 é 😀 \ud800 http:// file:///';
const piece = fc.oneof(fc.constantFrom(...ODD.split(' ')), fc.string({ unit: 'binary', maxLength: 5 }));
const edits = fc.array(
  fc.record({ at: fc.double({ min: 0, max: 1, noNaN: true }), skip: fc.integer({ min: -99, max: 99 }), insert: piece }),
  { maxLength: 4 },
);
type Edits = typeof edits extends fc.Arbitrary<infer T> ? T : never;

/** Replaces and repeats parts of a text. Bytes are texts in latin1. */
function edit(text: string, edits: Edits): string {
  return edits.reduce((edited, { at, skip, insert }) => {
    const start = Math.floor(at * edited.length);
    return edited.slice(0, start) + insert + edited.slice(Math.max(0, start + skip));
  }, text);
}
const like = (...texts: string[]) =>
  fc.tuple(fc.constantFrom(...texts), edits).map(([text, edits]) => edit(text, edits));

const ADDRESSES = ['', 'registry.example.test:8443', 'acme', 'linux_amd64', '1.2.3-rc.1+build', '>= 1.2, != 1.5'];
fuzz('addresses are refused or safe as paths', like(...ADDRESSES), async (text) => {
  const parsers = [
    parseHostname,
    parsePlatform,
    (text: string) => Provider.parse('a.test', text, text),
    (text: string) => Module.parse('a.test', text, text, text),
    (text: string) => canonicalVersion(text) ?? 'none',
    (text: string) => newestOf(['1.0.0', '2.0.0'], [text]) ?? 'none',
  ];
  for (const parse of parsers) {
    const parsed = (await attempt(() => `${parse(text)}`)) ?? 'refused';
    expect(normalize(`/store/${parsed}/x`)).toBe(`/store/${parsed}/x`);
  }
});

const LOCATIONS = [
  'git::https://user@git.example.test/acme/net.git//modules/a?ref=v1.0.0',
  './net.tar.gz//*?archive=tar.gz&checksum=sha256:00',
  'git@git.example.test:acme/net.git',
];
fuzz('locations of modules are refused or lead to the web', like(...LOCATIONS), async (text) => {
  const location = await attempt(() => parseLocation(text, new URL('https://a.test/v1/modules/')));
  if (!location || 'elsewhere' in location) return;
  expect(Object.values(location.source)[0]).toMatch(/^(?:https|ssh):\/\/./);
  expect(location.subdir.split('/')).not.toContain('..');
});

const LOCK = `provider "registry.example.test/acme/widget" {
  version = "1.0.0" /* } */
  hashes = [
    "h1:a//b=", # first
  ]
}
`;
fuzz('lock files are read', like(LOCK), (text) => {
  const { entries, problems } = readLockFile(text);
  for (const { start, end } of entries) expect(text.slice(start, end)).toMatch(/^(?:\[.*\])?$/s);
  for (const { line } of problems) expect(line).toBeLessThanOrEqual(text.split('\n').length);
});

const workers = new Workers(join(PROGRAM_DIRECTORY, 'worker.js'), new Metrics());
atEnd(() => workers.close());
const CONFIGURATIONS = [
  'terraform {\n  required_providers {\n    aws = { source = "hashicorp/aws", version = "~> 5.0" }\n  }\n}\n',
  'resource "aws_vpc" "main" {\n  provider = aws.west\n}\nmodule "net" {\n  source = "acme/net/aws"\n}\n',
  '{"terraform": [{"required_providers": {"aws": {"source": "hashicorp/aws", "version": "~> 5.0"}}}]}',
];
fuzz('configurations are read', like(...CONFIGURATIONS), async (text) => {
  const files = new Map(['main.tf', 'main.tf.json', 'a.tftest.hcl'].map((path) => [path, { path, text }]));
  const { problems } = await readModule(files, { cli: 'terraform', tests: true, parser: new Parser(workers) });
  for (const { message } of problems) expect(message).not.toMatch(/it takes more than|Cannot read|not a function/);
});

const name = fc.oneof(fc.constantFrom('a', 'a/b', 'a/../../x', '/x', ''), piece);
const type = fc.constantFrom('File', 'SymbolicLink', 'Link', 'Directory', 'OldFile');
const archive = fc.array(fc.record({ path: name, type, linkpath: name }), { maxLength: 5 }).chain((entries) => {
  const blocks = entries.map((entry) => {
    const block = Buffer.alloc(512);
    new Header({ ...entry, size: 0, mode: 0o644 }).encode(block);
    return block;
  });
  const tar = Buffer.concat([...blocks, Buffer.alloc(1024)]);
  const zipped = zip(Object.fromEntries(entries.map(({ path, linkpath }) => [path, linkpath])));
  return like(...[tar, gzipSync(tar), zipped].map((bytes) => bytes.toString('latin1')));
});
const outside = temporaryDirectory();
fuzz('archives are packed or refused, and nothing gets out of them', archive, async (bytes) => {
  const directory = join(outside, 'deep/job');
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, 'archive'), bytes, 'latin1');
  expect(await hashZip(join(directory, 'archive')).catch(String)).toMatch(/^(?:h1:.{44}|RangeError: .*the zip .*)?$/);
  const limits = { download: 1e6, unpacked: 1e6, files: 100, time: 60_000 };
  expect(JSON.stringify(await repack({ directory, limits, subdir: '', stripTop: false }))).not.toContain(outside);
  rmSync(join(directory, 'package.tar.gz'), { force: true });
  expect(readdirSync(outside, { recursive: true })).toEqual(['deep', 'deep/job', 'deep/job/archive']);
});

const registry = await startRegistry();
registry.provider(`${registry.host}/acme/fuzz`, { platforms: ['linux_amd64', 'darwin_arm64'] });
registry.module(`${registry.host}/acme/net/aws`, { '1.0.0': 'https://files.example.test/net.zip' });
const client = createUpstreamClient({ timeoutMs: 5_000, downloads: 2 }, { HTTPS_PROXY: registry.proxy });
atEnd(() => client.close());
const ca = join(inject('identity'), 'ca.pem');
const settings = { ca, privateNetwork: true, credentials: {}, include: [], exclude: [] };
const upstream = new Upstreams({ [registry.host]: { ...settings, signatures: 'verify' } }).get(registry.host);
let wrong = { document: 'none', edits: [] as Edits };
registry.on('GET', (req, _res, next) => {
  if (!req.url?.endsWith(wrong.document)) return next();
  next((body, res) => {
    res.removeHeader('content-length');
    return [Buffer.from(edit(body.toString('latin1'), wrong.edits), 'latin1')];
  });
});
const document = fc.constantFrom('terraform.json', 'versions', '/linux/amd64', '_SHA256SUMS', '.sig', '/download');
fuzz('answers of registries are read or refused', fc.record({ document, edits }), async (damage) => {
  wrong = damage;
  const isRead = await attempt(async () => {
    const services = await discover(client, upstream);
    const parts = { upstreamClient: client, registryHosts: new RegistryHosts(), discover: async () => services };
    const module = Module.parse(upstream.hostname, 'acme', 'net', 'aws');
    const modules = new ModuleAtRegistry(parts, upstream, module);
    for (const listed of (await modules.versions(undefined)).versions) await modules.location(listed);
    const provider = Provider.parse(upstream.hostname, 'acme', 'fuzz');
    const providers = new ProviderAtRegistry(parts, upstream, provider);
    for (const listed of (await providers.versions(undefined)).versions) await providers.release(listed);
    return true;
  });
  expect(isRead || damage.edits.length > 0).toBe(true);
});

const plain = { tls: { mode: 'off', cert: undefined, key: undefined }, publicUrl: 'http://localhost' };
const larder = await startInProcess({ registry, config: plain });
const known = registry.provider('acme/known', { platforms: ['linux_amd64'] });
const PATHS = [
  `/providers/${known}/index.json`,
  `/providers/${known}/${known.archive().name}`,
  '/registry/registry.terraform.io/v1/providers/acme/known/1.0.0/download/linux/amd64',
  '/registry/registry.terraform.io/v1/modules/acme/net/aws/1.0.0/package.tar.gz',
  '/get/ticket/v2/providers?page=1',
  '/.well-known/terraform.json',
];
const HEADERS = ['range: bytes=0-9,20-', 'if-none-match: "x"', 'authorization: Basic eDp5', 'host: a:1'];
const request = fc.tuple(fc.constantFrom('GET', 'HEAD', 'POST'), like(...PATHS), like(...HEADERS));
fuzz('requests never cause an internal error', request, async ([method, path, header]) => {
  const [, name = 'accept', value = ''] = /^([\w-]+): ?([ -~\xa0-\xff]*)$/.exec(header) ?? [];
  const sent = Buffer.from(`/${path}`).toString('latin1'); // as `http` wants it
  const { status, body } = await larder.get(sent.replace(/[^!-\xff]/g, ''), { method, headers: { [name]: value } });
  expect(status, `${body}`).not.toBe(500);
});
