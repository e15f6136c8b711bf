import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { askEach, config, prepareFaults, publish, SLOW_FAULTS, TYPICAL_FAULTS } from '../../support/faults-table.ts';
import { InProcessLarder, startInProcess } from '../../support/in-process.ts';

const { registries, expectPromised } = await prepareFaults((port, options) => new InProcessLarder(port, options));
const [registry] = registries;

// This process is also every client and every upstream, so its response times say little. clients/faults.test.ts checks them.
const patient = { isPatient: true };

test.for(TYPICAL_FAULTS)('clients get what is promised: %s', (fault) => expectPromised(fault, registry, patient));

test('clients get what is promised: silence and dribble', async () => {
  await Promise.all(SLOW_FAULTS.map((fault, index) => expectPromised(fault, registries[index], { deadlineMs: 5_000 })));
});

test('what is missing or damaged in the store is fetched again', async () => {
  const larder = await startInProcess({ registry, config });
  const remove = ['.release.json', '.zip', '.zip.h1', 'aws/1.0.0.json', '.gz', '.gz.sha256'];
  const damage = ['.release.json', '.zip.h1', 'aws/1.0.0.json', '.gz.sha256']; // `larder verify` finds damaged archives
  const harms = [
    ...remove.map((name) => ({ name, harm: rmSync })),
    ...damage.map((name) => ({ name, harm: (file: string) => writeFileSync(file, '') })),
  ];
  const doors = harms.map((_, index) => publish(registry, `harm${index}`));
  const askAll = () => askEach(larder, doors.flat(), [], patient);
  for (const each of doors) await askEach(larder, each, [], patient); // all at once could miss their deadline
  await larder.stored(2 * harms.length);
  const files = readdirSync(larder.data, { recursive: true, encoding: 'utf8' });
  for (const [index, { name, harm }] of harms.entries()) {
    const file = files.find((path) => path.includes(`harm${index}/`) && path.endsWith(name));
    harm(join(larder.data, `${file}`));
  }
  expect(new Set(await askAll())).toEqual(new Set(['ok']));
});
