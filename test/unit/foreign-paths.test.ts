/** Files in a store or an export that are not where Larder would put them. */
import { expect, test } from 'vitest';
import { moduleTransfer } from '../../src/kinds/modules/transfer.ts';
import { parseArchivePath } from '../../src/kinds/providers/layout.ts';

const NAME = 'terraform-provider-widget_1.0.0_linux_amd64.zip';

test('only the path of an archive is read as one', () => {
  const directory = 'providers/registry.terraform.io/acme/widget';
  expect(parseArchivePath(`${directory}/${NAME}`)).toMatchObject({ version: '1.0.0', build: 'linux_amd64' });
  expect(parseArchivePath(`${directory}/backup/${NAME}`)).toBeUndefined();
  expect(parseArchivePath(`providers/registry.terraform.io/acme (copy)/widget/${NAME}`)).toBeUndefined();
});

test('a package without a record is the same item of an export as its record would be', () => {
  const version = 'modules/registry.terraform.io/acme/net/aws/1.0.0';
  expect(moduleTransfer.normalize(`${version}.tar.gz`)).toBe(`${version}.json`);
  expect(moduleTransfer.normalize(`${version}.json`)).toBe(`${version}.json`);
});
