/** Own modules with several replicas on a bucket. */
import { expect } from 'vitest';
import { download, listVersions, startCompanyGit } from '../support/own-modules.ts';
import { testWith } from '../support/resources.ts';
import { startS3 } from '../support/s3.ts';

const test = testWith('minio');
const { repositories, git, startOwn } = await startCompanyGit();

const repositoryOf = (name) => `platform/terraform-aws-${name}.git`;
const release = (name, tag, text = `# ${tag}`) => repositories.commit(repositoryOf(name), { 'main.tf': text }, tag);

test('replicas on a bucket share the binding of a version, and the end of that binding', async () => {
  const { settings, env } = await startS3();
  const keys = { accessKeyId: env.AWS_ACCESS_KEY_ID, secretAccessKey: env.AWS_SECRET_ACCESS_KEY };
  const config = { s3: { ...settings, ...keys, region: 'us-east-1' } };
  const first = await startOwn(config);
  const second = await startOwn(config, first.name);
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
