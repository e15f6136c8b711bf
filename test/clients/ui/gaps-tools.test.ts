import { expect } from 'vitest';
import { openPage } from '../../support/browser.ts';
import { writeFiles } from '../../support/freeze.ts';
import { toolSettings } from '../../support/github.ts';
import { startLarder } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { testWith } from '../../support/resources.ts';

const test = testWith('chromium');

test('the page of gaps reads the tools of a directory, and sends no secret of mise.toml', async () => {
  const larder = await startLarder({
    registry: await startRegistry(),
    config: { tools: toolSettings(['terragrunt']) },
  });
  const directory = writeFiles({
    '.mise/config.toml': '[env]\nTOKEN = "hunter2"\n[tools]\nterragrunt = "1.0.6"',
    '.tool-versions': 'nodejs 22',
  });
  const page = await openPage(`${larder.url}/#/gaps`);
  const sending = page.waitForRequest(/admin\/gaps/);
  await page.getByLabel('Drop a directory here').setInputFiles(directory);
  await page.getByText('1 item missing').waitFor();
  await page.getByText('github.com/gruntwork-io/terragrunt 1.0.6').waitFor();
  await page.getByText(/not mirrored here.*nodejs/).waitFor();
  const sent = (await sending).postData();
  expect([sent.includes('terragrunt'), sent.includes('hunter2')]).toEqual([true, false]);
});
