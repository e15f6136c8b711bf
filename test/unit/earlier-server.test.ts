import { expect, test } from 'vitest';
import { fitToServer, parseItemName } from '../../src/cli/client/earlier-server.ts';

const files = ['main.tf', '.terraform-version', '.tool-versions', '.tflint.hcl'].map((path) => ({ path, text: '' }));
const serverOf = (version) => ({ json: async () => ({ info: { version } }) });

test('a server of 0.3 does not get the files that it would report as unknown', async () => {
  expect(await fitToServer(serverOf('0.3.0'), { files })).toEqual({
    needs: { files: files.slice(0, 2) },
    notes: [expect.stringContaining('.tool-versions, .tflint.hcl')],
  });
  expect(await fitToServer(serverOf('0.30.0'), { files })).toEqual({ needs: { files }, notes: [] });
});

test('the name of an item of 0.3 tells its address and its version', () => {
  const item = 'registry.example.test/acme/aws 5.1.0 linux_amd64';
  expect(parseItemName(item)).toEqual({ address: 'registry.example.test/acme/aws', version: '5.1.0' });
});
