/** The scripts' filters of secrets pass the same cases as that of the commands. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { parseFile } from '../../../src/terraform/syntax/parse.ts';
import { readToolFile } from '../../../src/terraform/tools/read.ts';
import { testWith } from '../../support/resources.ts';
import { FILES_WITH_SECRETS } from '../../support/tool-secrets-table.ts';
import { createMachine, createPath, locate, PWSH, variablesForPwsh, writeFiles } from './world.ts';

const SOURCES = join(import.meta.dirname, '../../../src/connect');
const FILES = FILES_WITH_SECRETS.map(([path, text], index) => ({ path: `${index}/${path}`, text }));

const FOR_SH = `. ${SOURCES}/sh/secrets.sh
for file in $FILES; do
  case $file in
    *.toml) print_mise_tools "$file" | print_versions ;;
    *.tflint.*) print_without_secrets "\${file#*/}" <"$file" ;;
    *) print_versions <"$file" ;;
  esac >"$file.sent"
done`;
const FOR_POWERSHELL = `. ${SOURCES}/ps1/text.ps1; . ${SOURCES}/ps1/secrets.ps1
foreach ($file in $env:FILES.Split(' ')) {
  $sent = if ($file -like '*.toml') { Get-Versions (@(Get-MiseTools $file) -join "\`n") }
    elseif ($file -like '*.tflint.*') { Read-WithoutSecrets $file } else { Get-Versions (Read-Text $file) }
  Write-Text "$file.sent" $sent
}`;

const test = testWith('original-awk', 'busybox', 'pwsh');

test.for(['awk', 'original-awk', 'busybox awk', 'pwsh'])('%s sends no secret, and all plugins', async (program) => {
  const machine = createMachine({}, { FILES: FILES.map(({ path }) => path).join(' ') });
  writeFiles(machine.project, Object.fromEntries(FILES.map(({ path, text }) => [path, text])));
  const PATH = `${createPath([], { awk: `exec ${locate(program)} "$@"` })}:/usr/bin:/bin`;
  const result = await (program === 'pwsh'
    ? machine.run(FOR_POWERSHELL, variablesForPwsh(machine), PWSH)
    : machine.run(FOR_SH, { PATH }));
  expect(result).toEqual({ exitCode: 0, output: '' });

  for (const file of FILES) {
    const text = readFileSync(join(machine.project, `${file.path}.sent`), 'utf8');
    expect(text, file.text).not.toContain('hunter2');
    if (!file.path.includes('.tflint.')) continue;
    const sent = await readToolFile({ ...file, text }, { parseFile });
    const whole = await readToolFile(file, { parseFile });
    expect(sent.entries, file.text).toEqual(whole.entries);
    expect(sent.problems, file.text).toHaveLength(whole.problems.length);
  }
});
