import { createReadStream } from 'node:fs';
import { Readable } from 'node:stream';
import type { Command } from 'commander';
import { ProblemList } from '../../common/errors.ts';
import type { Published } from '../../kinds/providers/own/publication.ts';
import { type LocalPublication, readPublication } from '../../kinds/providers/own/read-publication.ts';
import type { Server } from '../client/admin-client.ts';
import { serverCommand } from '../command.ts';

export const publishCommand: Command = serverCommand<{ key?: string; dryRun?: true }, LocalPublication>(
  'publish <namespace> <paths...>',
  {
    summary: 'Publish a version of your own provider.',
    arguments: {
      namespace: 'one of providers.namespaces',
      paths: "GoReleaser's dist directory, or the zips of one version",
    },
    examples: ['larder publish platform dist/'],
    role: 'publish',
    prepare: ([namespace = '', ...paths], { key }) => readPublication(namespace, paths, key),
  },
  async (server, local, { dryRun = false }) => {
    const { publication, leftOut, faults } = local;
    const { type, version, archives } = publication;
    const verdict = await server.json<Published>('/admin/publish/check', 'POST', publication);
    // A version that 0.6 has accepted with these faults must stay repairable.
    if (verdict.isNew && faults.length > 0) throw new ProblemList(`${type} ${version} cannot be published:`, faults);
    const { provider, isNew } = dryRun ? verdict : await upload(server, local);
    const platforms = archives.map(({ platform }) => platform);
    const outcome = isNew ? `${dryRun ? 'would be ' : ''}published` : 'already published';
    return {
      value: { provider, version, platforms, isNew, dryRun, leftOut, warnings: faults },
      rows: [[`${provider} ${version}`, outcome, platforms.join(' ')]],
      notes: [...leftOut.map((path) => `${path} is left out`), ...faults.map((fault) => `warning: ${fault}`)],
      isChanged: isNew && !dryRun,
    };
  },
)
  .option('--key <file>', 'the public key of SHA256SUMS.sig; without it, a new key signs and is thrown away')
  .option('--dry-run', 'check everything, and publish nothing');

/** Also sends a version that is published already, because that replaces its damaged or missing archives. */
async function upload(server: Server, { publication, files }: LocalPublication): Promise<Published> {
  const json = Buffer.from(JSON.stringify(publication));
  async function* readParts(): AsyncGenerator<Buffer, void> {
    yield json;
    for (const file of files) yield* createReadStream(file);
  }
  const length = publication.archives.reduce((sum, { size }) => sum + size, json.length);
  const { body } = await server.send(`/admin/publish?jsonBytes=${json.length}`, {
    method: 'PUT',
    headers: { 'content-type': 'application/octet-stream', 'content-length': `${length}` },
    body: Readable.from(readParts(), { objectMode: false }),
  });
  return (await body.json()) as Published;
}
