import { expect, test } from 'vitest';
import { prepareFiles } from '../../src/terraform/request.ts';
import { guessName, readWarmList } from '../../src/terraform/warm-list.ts';

const KEY =
  '-----BEGIN OPENSSH PRIVATE KEY-----\nhunter2/b3BlbnNzaC1rZXk\nAAAA+hunter2\n-----END OPENSSH PRIVATE KEY-----\n';
const SECRETS = {
  '.env': 'AWS_SECRET_ACCESS_KEY=hunter2/abc\n',
  id_rsa: KEY,
  'key.txt': KEY,
  'secrets.yaml': 'password: hunter2\n',
  'broken.yaml': 'providers: [hunter2\n',
  'credentials.json': '{"provider": "google", "private_key": "hunter2"}',
  'vault.hcl': 'storage "s3" {\n  secret_key = "hunter2"\n}\n',
  'terraform.tfstate.backup': '{"version": 4, "outputs": {"password": "hunter2"}}',
  'main.tfcomponent.hcl': 'provider "aws" "main" { token = "hunter2" }',
};

test.for(Object.entries(SECRETS))('nothing of %s is sent, although it is named', ([path, text]) => {
  expect(prepareFiles([{ path, text, isNamed: true }])).toMatchObject([{ path, text: '' }]);
  expect(JSON.stringify(prepareFiles([{ path, text, isNamed: true }]))).not.toContain('hunter2');
});

test.for(Object.entries(SECRETS).slice(0, -1))('nothing of %s is sent from standard input', ([, text]) => {
  expect(JSON.stringify(prepareFiles([{ path: guessName(text), text, isNamed: true }]))).not.toContain('hunter2');
});

test("beside Terragrunt's files, only a file that file() names is sent", () => {
  const unit = { path: 'app/terragrunt.hcl', text: 'locals { release = file("../release") }' };
  const release = { path: 'release', text: '1.0.0' };
  const named = [release, { path: '.env', text: SECRETS['.env'] }].map((file) => ({ ...file, isNamed: true }));
  const error = expect.stringContaining('it was not sent');
  expect(prepareFiles([unit, ...named])).toEqual([unit, release, { path: '.env', text: '', error }]);
});

test.for([
  'acme/widget@1.10 # hunter2\n\nTOKEN hunter2\r\ncorp.example:8443/acme/net/aws//edge ~> 2.0\ntofu 1.12.6',
  '# hunter2\nproviders:\n  - { source: acme/widget, version: 1.10 }\n  - { token: hunter2 }\n\npassword: hunter2\nclis:\n',
  'modules: acme/net/aws\nplatforms: [linux, darwin_arm64]\nenv:\n  TOKEN: hunter2',
  '{"providers": ["acme/widget"], "token": "hunter2"}',
])('a list is sent with its entries and the lines of its mistakes, and nothing else: %j', (text) => {
  const [sent] = prepareFiles([{ path: 'warm.yaml', text, isNamed: true }]);
  expect(sent.text).not.toContain('hunter2');
  expect(readWarmList(sent)).toEqual(readWarmList({ path: 'warm.yaml', text }));
});
