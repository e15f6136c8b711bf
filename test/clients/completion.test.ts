/** Presses Tab in the real shells. */

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { MAIN } from '../support/larder.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';

/** What is typed, and what Tab makes of its last word. */
const CASES = [
  ['larder unse', 'unseal'],
  ['larder warm --det', '--detach'],
  ['larder list --quar', '--quarantined'],
  ['larder gaps --client op', 'opentofu'],
  ['larder warm only', 'only-file.tf'],
  ['larder ls --config only', 'only-file.tf'],
  ['larder completion z', 'zsh'],
  ['larder help rot', 'rotate-links'],
];
const LINES = CASES.map(([line]) => line);
const EXPECTED = CASES.map(([, word]) => word);

/** Runs a script in a directory that has the completion script as the file `completion`. Returns the lines of its output. */
function runIn(shell: string, script: string, args: string[]): string[] {
  const cwd = temporaryDirectory();
  writeFileSync(join(cwd, 'completion'), execFileSync(process.execPath, [MAIN, 'completion', shell]));
  writeFileSync(join(cwd, 'only-file.tf'), '');
  writeFileSync(join(cwd, 'script'), script);
  const env = { PATH: process.env['PATH'], HOME: cwd, TERM: 'xterm' };
  return execFileSync(shell, ['script', ...args], { cwd, env, encoding: 'utf8', timeout: 60_000 })
    .trim()
    .split('\n');
}

test('bash', () => {
  const script = `eval "$(cat completion)"
    for line; do
      COMP_WORDS=($line); COMP_CWORD=$((\${#COMP_WORDS[@]} - 1))
      _larder larder "\${COMP_WORDS[COMP_CWORD]}" "\${COMP_WORDS[COMP_CWORD - 1]}"
      echo "\${COMPREPLY[*]}"
    done`;
  expect(runIn('bash', script, LINES)).toEqual(EXPECTED);
});

testWith('fish')('fish', () => {
  const script = 'source completion; for line in $argv; complete -C $line | cut -f1; end';
  expect(runIn('fish', script, LINES)).toEqual(EXPECTED);
});

// zsh completes only in its line editor, so a second zsh runs on a terminal. Its `larder` notes the last argument.
testWith('zsh')('zsh', () => {
  const script = `zmodload zsh/zpty
    zpty shell zsh -f -i
    zpty -w shell 'autoload compinit; compinit -u -D; eval "$(<completion)"; larder() { print -r -- $@[-1] >>words }'
    for line; do zpty -w shell "$line"$'\\t'; done
    zpty -w shell exit
    zpty -r shell >/dev/null
    cat words`;
  expect(runIn('zsh', script, LINES)).toEqual(EXPECTED);
});
