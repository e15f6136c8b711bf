import { explain, LarderError } from '../../common/errors.ts';
import { hashFile } from '../../transfer/manifest.ts';
import { describeFileError } from '../output/file-errors.ts';
import { Subcommand } from '../output/help.ts';
import { print, printError } from '../output/print.ts';

export const hashCommand = new Subcommand('hash <files...>', {
  summary: 'Print the h1: and zh: hashes of provider archives.',
  examples: ['larder hash terraform-provider-random_3.7.2_linux_amd64.zip'],
  exitsWith1: 'a file is not a zip archive',
})
  .option('--json', 'print one line of JSON for each file')
  .action(async (files: string[], { json }: { json?: true }) => {
    for (const file of files) {
      const zh = await computeZh(file);
      const contents = await computeH1(file).catch((error) => {
        printError([`larder: ${file} has no h1: hash: ${explain(error)}`]);
        process.exitCode = 1;
      });
      const hashes = { ...contents, zh };
      print(json ? [JSON.stringify({ file, ...hashes })] : Object.values(hashes));
    }
  });

/** The hash of the unpacked files differs when the zip has entries for directories. */
async function computeH1(file: string): Promise<{ h1: string; unpacked?: string }> {
  const { hashZip } = await import('../../kinds/providers/hash-zip.ts');
  const h1 = await hashZip(file);
  if (!h1) throw new Error('it is not a zip file');
  const unpacked = await hashZip(file, { directories: false });
  return unpacked === h1 ? { h1 } : { h1, unpacked };
}

async function computeZh(file: string): Promise<string> {
  const sha256 = await hashFile(file).catch(({ code }) => {
    throw new LarderError('INVALID_REQUEST', `${file} cannot be read: ${describeFileError(code)}`);
  });
  if (!sha256) throw new LarderError('INVALID_REQUEST', `${file} does not exist`);
  return `zh:${sha256}`;
}
