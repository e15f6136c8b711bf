/** `npm run screenshot` runs this, and so makes the picture in the README. */

import { join } from 'node:path';
import { test } from 'vitest';
import { openPage } from '../support/browser.ts';
import { LARDER_ADMIN_TOKEN } from '../support/larder.ts';
import { startCompany } from './company.ts';

test('makes docs/screenshot.png', async () => {
  const { larder } = await startCompany();
  const viewport = { width: 1280, height: 720 };
  const page = await openPage(`${larder.url}/#token=${LARDER_ADMIN_TOKEN}`, { viewport, locale: 'en-US' });
  await page.getByRole('button', { name: 'Sign out' }).waitFor();
  await page.getByRole('link', { name: 'Browse' }).click();
  for (const text of ['A VPC', 'An encrypted', 'Creates a Kubernetes', 'platform/queue/aws'])
    await page.getByText(text).waitFor();
  await page.screenshot({ path: join(import.meta.dirname, '../../docs/screenshot.png') });
});
