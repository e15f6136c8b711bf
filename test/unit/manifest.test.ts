import { expect, test } from 'vitest';
import { explainRefusedManifest } from '../../src/transfer/manifest.ts';

test.each([
  [' \n', 'it is empty'],
  ['{"format": 2, "files": {"a', 'it is cut off'],
  ['<html>', 'it is not valid JSON'],
  ['[]', 'it has no format number'],
  ['{"format": 1}', 'it has the format 1, which is too old'],
  ['{"format": 9}', 'it has the format 9, which needs a later Larder'],
  ['{"format": 2, "absent": {}}', 'its field files is missing or wrong'],
])('a manifest %j is refused because %s', (text, cause) => {
  expect(explainRefusedManifest(Buffer.from(text))).toBe(cause);
});
