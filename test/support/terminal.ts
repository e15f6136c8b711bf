import { Readable } from 'node:stream';
import { onTestFinished, vi } from 'vitest';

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
