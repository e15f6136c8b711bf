/** Own providers in a bucket, and in stores that the real 0.6 has written. */
import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { readPublication } from '../../src/kinds/providers/own/read-publication.ts';
import { DiskFiles } from '../../src/storage/files.ts';
import { buildRelease, hasHistory } from '../support/earlier-releases.ts';
import { startInProcess } from '../support/in-process.ts';
import { LARDER_ADMIN_TOKEN, startLarder } from '../support/larder.ts';
import { readBlocks } from '../support/manual.ts';
import {
  ACME,
  listWarnings,
  lose,
  PLATFORMS,
  PUBLIC,
  pathOf,
  restartWith,
  statusOf,
  testOnlyCopy,
  withNamespaces,
} from '../support/only-copy-table.ts';
import { writeRelease } from '../support/own-providers.ts';
import { startRegistry } from '../support/registry.ts';
import { hasPrograms, temporaryDirectory } from '../support/resources.ts';
import { startS3 } from '../support/s3.ts';
import { zip } from '../support/zip.ts';

const registry = await startRegistry();
const s3 = await startS3();
const { env } = s3;
const headers = { authorization: `Bearer ${LARDER_ADMIN_TOKEN}` };

function createBucket() {
  const prefix = `${randomUUID()}/`;
  // In the settings, because a command in this process replaces the variables while it runs.
  const keys = { accessKeyId: env.AWS_ACCESS_KEY_ID, secretAccessKey: env.AWS_SECRET_ACCESS_KEY };
  return { store: { s3: { ...s3.settings, ...keys, region: 'us-east-1', prefix } }, files: s3.open({ prefix }) };
}

function createDirectory(data = temporaryDirectory()) {
  return { store: { data }, files: new DiskFiles(data, join(data, 'partial')) };
}

describe.runIf(hasPrograms('minio'))('in a bucket', () => {
  testOnlyCopy(registry, async (config) => {
    const { store, files } = createBucket();
    return { larder: await startInProcess({ registry, env, config: { ...config, ...store } }), files, isBucket: true };
  });

  // The AWS CLI is not run: the test uploads the directories that the manual's commands name.
  test("providers that stayed on the disk are warned about, and the manual's steps move them", async () => {
    const larder = await startInProcess({ registry, env, config: withNamespaces(ACME) });
    const { directory, zips } = writeRelease('widget');
    await larder.command(['publish', ACME, directory]);
    const { token } = await larder.admin('POST', '/tokens', { name: 'developer' });
    await restartWith(larder, createBucket().store);
    const words = `the bucket lacks, so they are not served: ${ACME}/widget;`;
    expect(await listWarnings(larder)).toEqual([expect.stringContaining(words)]);
    expect(larder.output()).toContain(words);

    await larder.stop();
    const { store, files } = createBucket();
    const [{ text }] = readBlocks('docs/operating.md', 'Moving to a bucket');
    for (const [, name] of text.matchAll(/^aws s3 cp --recursive \/var\/lib\/larder\/(\S+) s3:\/\/larder\/\1$/gm))
      for await (const { path } of createDirectory(larder.data).files.walk(name))
        await files.add(join(larder.data, path), path);
    await restartWith(larder, store);
    expect(await listWarnings(larder)).toEqual([]);
    expect(await larder.command(['verify'])).toMatchObject({ exitCode: 0 });
    const [[name, bytes]] = Object.entries(zips);
    const asDeveloper = { headers: { authorization: `Bearer ${token}` } };
    expect((await larder.get(`/providers/${ACME}/widget/${name}`, asDeveloper)).body).toEqual(bytes);
  });
});

describe.runIf(hasHistory && hasPrograms('minio'))('a store of 0.6', () => {
  let main: string;
  beforeAll(() => {
    main = buildRelease('0.6');
    registry.provider(`${PUBLIC}/hashicorp/aws`);
  });

  test.for([
    ['a directory', createDirectory],
    ['a bucket', createBucket],
  ] as const)(
    'in %s is freed of a namespace in which nothing was published, and is checked for losses',
    async ([, create]) => {
      const { store, files } = create();
      const listed = withNamespaces(`${PUBLIC}/hashicorp`, `${PUBLIC}/secret`, ACME);
      const old = await startLarder({ registry, env, main, config: { ...store, ...listed } });

      // The command of 0.6 sent this release, although the CLIs cannot start one of its programs.
      const { directory, zips } = writeRelease('widget', { platforms: PLATFORMS });
      writeFileSync(
        join(directory, Object.keys(zips)[0]),
        zip({ 'terraform-provider-widget': 'x' }, { mode: 0o100644 }),
      );
      const local = await readPublication(ACME, [directory]);
      for (const namespace of [ACME, `${PUBLIC}/secret`]) {
        const json = Buffer.from(JSON.stringify({ ...local.publication, namespace }));
        const body = Buffer.concat([json, ...local.files.map((file) => readFileSync(file))]);
        await old.get(`/admin/publish?jsonBytes=${json.length}`, { method: 'PUT', headers, body });
      }
      const other = await startInProcess({ registry, config: withNamespaces(ACME) });
      const partial = temporaryDirectory();
      await other.command(['publish', ACME, writeRelease('partial', { platforms: PLATFORMS }).directory]);
      await other.command(['export', partial, '--platform', 'linux_amd64']);
      expect(await other.command(['import', partial], old.url)).toMatchObject({ exitCode: 0 });

      await restartWith(old, withNamespaces(ACME));
      expect(await statusOf(old, `${PUBLIC}/hashicorp/aws`)).toBe(401);
      // For a client with a token, 0.6 stores the registry's release in own-providers/.
      expect((await old.get(`/providers/${PUBLIC}/hashicorp/aws/1.0.0.json`, { headers })).status).toBe(200);

      const larder = await startInProcess({ registry, env, config: { ...store, ...withNamespaces(ACME) } });
      for (const replica of [larder, old]) {
        await expect.poll(() => statusOf(replica, `${PUBLIC}/hashicorp/aws`)).toBe(200);
        expect(await statusOf(replica, `${PUBLIC}/secret/widget`)).toBe(401);
      }

      expect(await larder.command(['verify'])).toMatchObject({ exitCode: 0 });
      const path = pathOf('linux_amd64');
      await lose(files, path);
      expect(await larder.command(['verify'])).toEqual({ exitCode: 1, output: expect.stringContaining(path) });
      const repair = await larder.command(['publish', ACME, directory]);
      expect(repair).toEqual({ exitCode: 0, output: expect.stringMatching(/warning: .* is not executable/) });
      for (const replica of [larder, old])
        expect(await larder.command(['verify'], replica.url)).toMatchObject({ exitCode: 0 });
    },
  );
});
