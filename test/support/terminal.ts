import { execFileSync } from 'node:child_process';
import { Readable } from 'node:stream';
import { onTestFinished, vi } from 'vitest';
import { shellWord } from '../../src/common/text.ts';

/**
 * Makes this process look as if a person sat at a terminal, until the test ends.
 * @param typed what they answer to each question
 * @returns a function that tells what was written to the terminal besides whole lines: questions and progress
 */
export function atTerminal(typed = ''): () => string {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  const stdin = vi
    .spyOn(process, 'stdin', 'get')
    .mockImplementation(() => Object.assign(Readable.from([typed]), { isTTY: true }));
  const before = [process.stdout, process.stderr].map((stream) => ({ stream, isTTY: stream.isTTY }));
  for (const { stream } of before) stream.isTTY = true;
  onTestFinished(() => {
    for (const { stream, isTTY } of before) stream.isTTY = isTTY;
    for (const spy of [write, stdin]) spy.mockRestore();
  });
  return () => write.mock.calls.map(([text]) => text).join('');
}

const ON_TERMINAL = `
import contextlib, os, pty, signal, sys
pid, terminal = pty.fork()
if pid == 0: os.execvp("sh", ["sh", "-c", sys.argv[1]])
signal.signal(signal.SIGINT, lambda *_: os.write(terminal, bytes([3])))
with contextlib.suppress(OSError):
    while text := os.read(terminal, 4096): os.write(1, text)
os.waitpid(pid, 0)`;

/** Returns a command line that runs `line` on a real terminal, and types Ctrl-C when it gets SIGINT. Needs python3. */
export function onTerminal(line: string): string {
  // python3 may be a version manager's shim, which would not work with the PATH of `line`.
  const python = `${execFileSync('python3', ['-c', 'import sys; print(sys.executable)'])}`.trim();
  return `exec ${shellWord(python)} -c ${shellWord(ON_TERMINAL)} ${shellWord(line)}`;
}
