import { expect } from 'vitest';
import { startChain, TOKEN } from '../support/chain.ts';
import { startLarder } from '../support/larder.ts';
import { testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';

const test = testWith('terraform');

test('init shows the reason for a block of the outer mirror', async () => {
  const { registry, outer, inner } = await startChain(startLarder);
  const whole = registry.provider('banned/whole');
  const partly = registry.provider('banned/partly', { versions: ['1.0.0', '2.0.0'] });
  const module = registry.module('banned/net/aws', { '1.0.0': 'https://files.example.test/banned.zip' });
  const patterns = [`${whole}`, `${partly} 2.0.0`, `${module} 1.0.0`];
  await outer.admin('PUT', '/blocks', { patterns, reason: 'deletes volumes' });
  for (const wanted of [{ providers: [whole] }, { providers: [`${partly} 2.0.0`] }, { modules: [module] }]) {
    const { exitCode, output } = await init({ door: 'host', larder: inner, token: TOKEN, ...wanted });
    expect(exitCode, output).toBe(1);
    expect(output.replace(/\s+/g, ' ')).toContain('deletes volumes');
  }
});
