import { type BrowserContextOptions, chromium, type Page } from 'playwright-core';
import { expect } from 'vitest';
import { atEnd } from './resources.ts';

/**
 * Opens a page in a new browser. Fails the test when the page throws, or breaks its own Content-Security-Policy.
 * @param isOwn false for pages that are not the application's, which may have errors
 * @param program starts Chromium
 */
export async function openPage(
  url: string,
  options: BrowserContextOptions = {},
  { isOwn = true, program = '/usr/bin/chromium' } = {},
): Promise<Page> {
  const args = ['--no-sandbox', '--disable-background-networking', '--disable-component-update'];
  const browser = await chromium.launch({ executablePath: program, args });
  atEnd(() => browser.close());
  const context = await browser.newContext({ ignoreHTTPSErrors: true, ...options });
  await context.grantPermissions(['clipboard-read', 'clipboard-write']);
  const page = await context.newPage();
  const errors: string[] = [];
  page.on('pageerror', ({ message }) => errors.push(message));
  page.on('console', (message) => message.type() === 'error' && errors.push(message.text()));
  if (isOwn) atEnd(() => expect(errors).toEqual([]));
  await page.goto(url);
  return page;
}

/** Fills in the forms of the provider that `startProvider` starts. */
export async function signInAs(page: Page, name: string): Promise<void> {
  await page.getByPlaceholder('Enter any login').fill(name);
  await page.getByPlaceholder('and password').fill('any');
  await page.getByRole('button', { name: 'Sign-in' }).click();
  await page.getByRole('button', { name: 'Continue' }).click();
}
