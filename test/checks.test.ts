/** Lint and types run as tests, so that they share the cores with the other tests instead of holding them up. */
import { exec } from 'node:child_process';
import { expect, test } from 'vitest';

test.for(['lint', 'typecheck'])('npm run %s finds nothing', async (script) => {
  const problems = await new Promise((resolve) => {
    exec(`npm run --silent ${script}`, (error, stdout) => resolve(error && `${error.message}\n${stdout}`));
  });
  expect(problems, `${problems}`).toBeNull();
});
