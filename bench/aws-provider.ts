import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { temporaryDirectory } from '../test/support/resources.ts';
import { shell } from './shell.ts';

export const AWS_VERSION = '6.46.0';
const CACHE = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'larder-bench');

/** conda-forge's build has debug symbols, which the official release does not have. */
const FETCH = `micromamba create --yes --quiet --prefix ./conda --channel conda-forge "terraform-provider-aws=$1"
strip -o "terraform-provider-aws_v$1" conda/plugins/*/hashicorp/aws/"$1"/linux_amd64/terraform-provider-aws*
zip --quiet archive.zip "terraform-provider-aws_v$1"
mv archive.zip "$2.part"
mv "$2.part" "$2"`;

/** Returns the zip of the real aws provider for linux_amd64. The first call on a machine fetches it from conda-forge. */
export async function readAwsProvider(): Promise<Buffer> {
  const file = join(CACHE, `terraform-provider-aws_${AWS_VERSION}_linux_amd64.zip`);
  mkdirSync(CACHE, { recursive: true });
  if (!existsSync(file)) await shell(FETCH, [AWS_VERSION, file], { cwd: temporaryDirectory() });
  return readFileSync(file);
}
