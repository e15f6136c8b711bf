import { expect, inject, test } from 'vitest';
import { openPage } from '../support/browser.ts';
import { startDemo } from '../support/demo.ts';
import { testWith } from '../support/resources.ts';
import { onTerminal } from '../support/terminal.ts';

const PATIENT = { timeout: 90_000 };

for (const cli of ['tofu', 'terraform'] as const) {
  testWith(cli, 'redis-server')(`npm run demo runs ${cli} init, also in the outage, and uses Redis`, async () => {
    const demo = startDemo([cli === 'terraform' ? inject('cli') : cli, 'redis-server']);
    expect(await demo.exited, demo.output()).toBe(0);
    expect(demo.output().match(/- Installed hashicorp\/random v3\.7\.2 \(verified checksum\)/g)).toHaveLength(2);
    expect(demo.output()).toMatch(/^ +larder1::versions providers\/\S+\/hashicorp\/random$/m);
    expect(demo.output()).not.toMatch(/warning|error|cannot be run|changes to the provider/i);
    await demo.expectNothingLeft();
  });
}

test('Ctrl-C in the middle of the demo leaves nothing behind', async () => {
  const demo = startDemo([]);
  await expect.poll(demo.output, PATIENT).toContain('1. Discover');
  demo.pressCtrlC();
  await demo.exited;
  expect(demo.output()).not.toMatch(/^demo:|Done in/m);
  await demo.expectNothingLeft();
});

testWith('python3', 'chromium')('on a terminal, the demo stays up with a filled web UI', async () => {
  const demo = startDemo([], onTerminal);
  await expect.poll(demo.output, PATIENT).toContain('accept the certificate');
  const [address = ''] = /https:\S+#token=[\w-]+/.exec(demo.output()) ?? [];
  const page = await openPage(address);
  await page.getByRole('link', { name: 'Browse' }).click();
  for (const name of ['hashicorp/random', 'platform/vault', 'acme/network/aws'])
    await page.getByText(name).first().waitFor();
  demo.pressCtrlC();
  await demo.exited;
  await demo.expectNothingLeft();
});
