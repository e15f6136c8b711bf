import { expect, test, vi } from 'vitest';
import { createLogger } from '../../src/common/logger.ts';
import { printable } from '../../src/common/text.ts';

const FORGED = 'a\r\nnothing is missing\n::error::b\x1b[2K\x9b1A\u202e\u2028 ##[error]c ##vso[task.complete]';

test.for([
  ['a\nb\r\x1b[2K\x7f\x9b', 'a\\u000ab\\u000d\\u001b[2K\\u007f\\u009b'],
  ['a\u202eb\u2028', 'a\\u202eb\\u2028'],
  ['  ::error::a', '  \\u003a:error::a'],
  ['a ##[error]b ###vso[c] ##teamcity[d]', 'a \\u0023#[error]b #\\u0023#vso[c] \\u0023#teamcity[d]'],
  ['git::https://[::1]/größe/名前 C:\\a ## b', 'git::https://[::1]/größe/名前 C:\\a ## b'],
])('%j is printed as %s', ([text = '', printed]) => {
  expect(printable(text)).toBe(printed);
  expect(printable(printable(text))).toBe(printed);
});

test('a line of JSON keeps its meaning', () => {
  expect(JSON.parse(printable(JSON.stringify({ FORGED })))).toEqual({ FORGED });
});

test.for(['text', 'json'] as const)('an entry of the log in %s is one line of plain text', async (format) => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  createLogger({ level: 'info', format }, process.stderr).warn(FORGED, { error: new Error(FORGED) });
  await vi.waitFor(() => expect(write).toHaveBeenCalled());
  const written = write.mock.calls.map(([text]) => text).join('');
  write.mockRestore();
  expect(written).toMatch(/^[ -~]+nothing is missing[ -~]+\n$/);
  expect(written).not.toMatch(/##\w*\[/);
});
