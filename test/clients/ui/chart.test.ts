/** Reads the pixels of the chart of the last 30 days. */
import { expect } from 'vitest';
import { openPage } from '../../support/browser.ts';
import { LARDER_ADMIN_TOKEN, startLarder } from '../../support/larder.ts';
import { writePastDays } from '../../support/past-days.ts';
import { startRegistry } from '../../support/registry.ts';
import { testWith } from '../../support/resources.ts';

/** Returns the width of each bar for sent bytes, as a share of the chart. It runs in the browser. */
function measureBars(chart: Element): number[] {
  const canvas = chart.querySelector('canvas') as HTMLCanvasElement;
  const probe = document.createElement('canvas').getContext('2d') as CanvasRenderingContext2D;
  probe.fillStyle = getComputedStyle(chart).getPropertyValue('--first');
  probe.fillRect(0, 0, 1, 1);
  const color = probe.getImageData(0, 0, 1, 1).data.join();
  const { data } = (canvas.getContext('2d') as CanvasRenderingContext2D).getImageData(0, 160, canvas.width, 1);
  const row = Array.from({ length: canvas.width }, (_, x) => Number(data.slice(4 * x, 4 * x + 4).join() === color));
  return (row.join('').match(/1+/g) ?? []).map(({ length }) => length / canvas.width);
}

testWith('chromium')('the chart has one narrow bar for each day, however few days there are', async () => {
  const larder = await startLarder({ registry: await startRegistry() });
  const page = await openPage(`${larder.url}/#token=${LARDER_ADMIN_TOKEN}`);
  await page.getByRole('link', { name: 'Overview' }).click();
  await page.getByText('No traffic has been counted').waitFor();
  for (const days of [1, 2, 30]) {
    writePastDays(larder.data, days);
    await page.reload();
    const measure = () => page.getByRole('img', { name: 'per day' }).evaluate(measureBars);
    await expect.poll(measure).toHaveLength(days);
    expect(Math.max(...(await measure()))).toBeLessThan(1 / 60);
  }
});
