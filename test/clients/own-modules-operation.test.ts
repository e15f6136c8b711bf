/** Own modules with several replicas on a bucket. */
import { expect } from 'vitest';
import { download, listVersions, startCompanyGit } from '../support/own-modules.ts';
import { testWith } from '../support/resources.ts';
import { startS3, unreachable } from '../support/s3.ts';

const test = testWith('minio');
const { repositories, git, startOwn } = await startCompanyGit();

const repositoryOf = (name) => `platform/terraform-aws-${name}.git`;
const release = (name, tag, text = `# ${tag}`) => repositories.commit(repositoryOf(name), { 'main.tf': text }, tag);

async function startReplicas() {
  const s3 = await startS3();
  const keys = { accessKeyId: s3.env.AWS_ACCESS_KEY_ID, secretAccessKey: s3.env.AWS_SECRET_ACCESS_KEY };
  const config = { s3: { ...s3.settings, ...keys, region: 'us-east-1' } };
  const first = await startOwn(config);
  return { s3, first, second: await startOwn(config, first.name) };
}

test('replicas on a bucket share the binding of a version, and the end of that binding', async () => {
  const { first, second } = await startReplicas();
  const module = 'platform/shared/aws';
  const readAt = async (replica) => (await download(replica, module, '1.0.0')).files['main.tf'];

  release('shared', 'v1.0.0', '# first');
  await expect.poll(() => listVersions(first, module)).toEqual(['1.0.0']);
  git(repositoryOf('shared'), ['tag', '--delete', 'v1.0.0']);
  release('shared', 'v1.0.0', '# second');
  // The second replica has never seen the tag at its first commit.
  await expect.poll(() => readAt(second)).toBe('# first');
  const listStored = () => first.admin('GET', `/inventory?pattern=${first.name}`);
  await expect.poll(listStored).toHaveLength(1);
  // A busy machine may add a warning that the git host is slow.
  const readWarnings = async () => (await first.admin('GET', '/status')).warnings;
  await expect.poll(readWarnings).toContainEqual(expect.stringContaining('v1.0.0 has moved'));

  await first.admin('POST', '/purge', { patterns: [`${first.name}/${module} 1.0.0`], rebind: true });
  for (const replica of [second, first]) await expect.poll(() => readAt(replica)).toBe('# second');
});

test('a lock that an outage of the bucket has left behind does not hold up the replicas afterwards', async () => {
  const { s3, first, second } = await startReplicas();
  const bucket = s3.open();
  const listLocks = () => bucket.list('state/locks');
  const module = 'platform/locked/aws';
  release('locked', 'v1.0.0');
  let state: 'up' | 'down' | 'back' = 'up';
  s3.on('', (req, res, next) => {
    if (state === 'up' && req.method === 'DELETE' && req.url?.includes('state/locks/')) state = 'down';
    return state === 'down' ? unreachable(req, res, next) : next();
  });
  await expect(listVersions(first, module)).rejects.toThrow('the bucket larder-tests failed');
  expect(await listLocks()).not.toEqual([]);

  state = 'back';
  await expect.poll(listLocks).toEqual([]);
  for (const replica of [second, first]) await expect.poll(() => listVersions(replica, module)).toEqual(['1.0.0']);
});
