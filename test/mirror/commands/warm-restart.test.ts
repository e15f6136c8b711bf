/** `larder warm` waits for its job while the mirror is away. */
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { runCommand, startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';
import { freePort } from '../../support/resources.ts';

test('the command keeps waiting across a restart', async () => {
  const registry = await startRegistry();
  const larder = await startInProcess({ registry });
  const asked = new Promise((resolve) => registry.on('widget/versions', resolve, 1));
  const warming = larder.command(['warm', '--provider', `${registry.provider('acme/widget')}`]);
  await asked;
  const [{ id }] = await larder.admin('GET', '/jobs');
  await larder.stop();
  // While a command runs, `console.error` is a spy.
  await expect.poll(() => `${vi.mocked(console.error).mock?.calls}`).toContain(`still waiting for job ${id}`);
  // An old job is taken over at once.
  const file = join(larder.data, `state/jobs/${id}.json`);
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), updatedAt: new Date(0) }));
  await larder.start();
  expect(await warming).toEqual({ exitCode: 0, output: expect.stringContaining('1 downloaded') });
});

test('if a load balancer responds with 502 for minutes, the last error names the job', async () => {
  let polls = 0;
  const balancer = createServer((req, res) => {
    if (req.method === 'POST') return void res.writeHead(202).end('{"job": "1-a"}');
    polls += 1;
    res.writeHead(502).end('Bad Gateway');
  });
  const port = await freePort();
  await once(balancer.listen(port, '127.0.0.1'), 'listening');
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => polls * 120_000);
  onTestFinished(() => {
    clock.mockRestore();
    balancer.close();
  });
  const env = { LARDER_SERVER: `http://127.0.0.1:${port}`, LARDER_TOKEN: 'any' };
  expect(await runCommand(['warm', '--provider', 'acme/widget'], env)).toEqual({
    exitCode: 2,
    output: expect.stringMatching(/job 1-a is not known.*HTTP 502.*larder jobs 1-a --wait/s),
  });
  expect(polls).toBe(4);
  // Without a first response, the address of the mirror may just be wrong.
  expect(await runCommand(['jobs', '1-a', '--wait'], env)).toMatchObject({ exitCode: 2 });
  expect(polls).toBe(5);
});
