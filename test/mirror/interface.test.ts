import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import * as z from 'zod';
import { Metrics } from '../../src/common/metrics.ts';
import { upgradeSettings } from '../../src/settings/earlier-names.ts';
import { schema } from '../../src/settings/schema.ts';
import { isTree, type Tree } from '../../src/terraform/syntax/yaml.ts';
import { addEarlierMetrics } from '../../src/upgrade/metrics.ts';
import { writeCommandsPage } from '../support/commands-page.ts';
import { program, startInProcess } from '../support/in-process.ts';
import { startRegistry } from '../support/registry.ts';
import { writeSettingsPage } from '../support/settings-reference.ts';

type Names = Record<string, string[]>;
type Shape = z.core.JSONSchema.BaseSchema;
type Operation = { responses: Record<string, { content?: Record<string, { schema?: Shape }> }> };

const readFixture = (name: string) =>
  parse(readFileSync(join(import.meta.dirname, '../upgrade/fixtures', name), 'utf8'));
const released: { routes: Names; commands: Names; metrics: Names; settings: string[] } = readFixture('released.yaml');
const changed: Names = readFixture('changed.yaml');

const larder = await startInProcess({ registry: await startRegistry(), config: { limits: { disk: '1GB' } } });
const metrics = await readMetrics();

/** Lists the paths of all fields, such as `a.*.b`. An item of a list has the path of the list. */
function listFields(shape: unknown): string[] {
  if (!isTree(shape)) return [];
  const { anyOf = [], oneOf = [], items, properties, additionalProperties } = shape as Shape;
  const members = Object.entries({ ...properties, ...(isTree(additionalProperties) && { '*': additionalProperties }) });
  return [
    ...[...anyOf, ...oneOf, items].flatMap(listFields),
    ...members.flatMap(([name, inner]) => [name, ...listFields(inner).map((field) => `${name}.${field}`)]),
  ];
}

/** Lists the released names that are not among those of today. */
function listLost(before: Names, today: Names): string[] {
  return Object.entries(before).flatMap(([owner, names]) => {
    const kept = today[owner];
    return kept ? names.filter((name) => !kept.includes(name)).map((name) => `${owner} ${name}`) : [owner];
  });
}

function declareMetrics(): Metrics['registry'] {
  const metrics = new Metrics();
  metrics.addExpiringTokens(async () => 0);
  metrics.addFailedSchedules(async () => 0);
  return metrics.registry;
}

/** Reads `/metrics`. That shows labels only with a value, so they come from the declarations. */
async function readMetrics(): Promise<{ name: string; type: string; labels: string[]; help: string }[]> {
  const text = `${(await larder.get('/metrics')).body}`;
  const registry = declareMetrics();
  addEarlierMetrics(registry);
  const served = text.matchAll(/^# HELP (larder_\w+) (.*)\n# TYPE \1 (\w+)/gm);
  return Array.from(served, ([, name = '', help = '', type = '']) => {
    const { labelNames } = registry.getSingleMetric(name) as unknown as { labelNames: string[] };
    return { name, type, labels: labelNames, help };
  });
}

test('every released route is served, with the fields of its answer', async () => {
  const { paths }: { paths: Record<string, Record<string, Operation>> } = await larder.admin('GET', '/openapi.json');
  const today: Names = {};
  for (const [path, operations] of Object.entries(paths)) {
    for (const [method, { responses }] of Object.entries(operations)) {
      const shapes = Object.values(responses).map(({ content }) => content?.['application/json']?.schema);
      today[`${method.toUpperCase()} ${path.replace(/\{\w+\}/g, '{}')}`] = shapes.flatMap(listFields);
    }
  }
  const excused = Object.entries(changed).flatMap(([route, fields]) => fields.map((field) => `${route} ${field}.`));
  const lost = listLost(released.routes, today).map((name) => `${name}.`);
  expect(lost.filter((name) => !excused.some((start) => name.startsWith(start)))).toEqual([]);
  expect(excused.filter((start) => !lost.some((name) => name.startsWith(start)))).toEqual([]);
});

test('every released command takes its flags', () => {
  const flagsOf = ({ options }: Command): string[] => options.flatMap(({ short = '', long = '' }) => [short, long]);
  const today: Names = {};
  for (const command of program.commands) {
    for (const name of [command.name(), ...command.aliases()]) today[name] = flagsOf(command);
  }
  expect(listLost(released.commands, today)).toEqual([]);
});

test('every released setting is read, translated, or answered with a warning', () => {
  const known = listFields(z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' }));
  const listLeaves = (tree: Tree): string[] =>
    Object.entries(tree).flatMap(([key, value]) =>
      isTree(value) ? listLeaves(value).map((path) => `${key}.${path}`) : [key],
    );
  const isKept = (setting: string): boolean => {
    const written = setting.split('.').reduceRight<unknown>((value, key) => ({ [key]: value }), 'a') as Tree;
    const warned: string[] = [];
    // Tracing does nothing without its endpoint.
    if (isTree(written['tracing'])) written['tracing']['endpoint'] = 'a';
    const warn = (path: readonly string[]): void => void warned.push(...path);
    const paths = listLeaves(upgradeSettings(written, { warn, fail: (_path, message) => expect.fail(message) }));
    return paths.length > 0 ? paths.every((path) => known.includes(path)) : warned.length > 0;
  };
  expect(released.settings.filter((setting) => !isKept(setting))).toEqual([]);
});

test('every released metric keeps its type and its labels', () => {
  const today = Object.fromEntries(metrics.map(({ name, type, labels }) => [name, [type, ...labels]]));
  expect(listLost(released.metrics, today)).toEqual([]);
});

test('docs/commands.md is current; `npm run docs` writes it', async () => {
  await expect(writeCommandsPage(program)).toMatchFileSnapshot('../../docs/commands.md');
});

test('the help of every metric is a sentence', () => {
  expect(metrics.filter(({ help }) => !/^[A-Z]\w* (?:\S+ ){5,}\S+\.$/.test(help))).toEqual([]);
});

test('docs/metrics.md is current; `npm run docs` writes it', async () => {
  const current = declareMetrics();
  const table = (isAlias: boolean): string => {
    const rows = metrics
      .filter(({ name }) => isAlias === !current.getSingleMetric(name))
      .map(({ name, type, labels, help }) => `| \`${name}\` | ${type} | ${labels.join(', ')} | ${help} |\n`);
    return `| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n${rows.sort().join('')}`;
  };
  const page = `# Metrics

Each replica serves these Prometheus metrics at \`GET /metrics\`, together with the usual \`process_*\` and \`nodejs_*\` metrics of
Node.js. \`npm run docs\` generates this page.

The label \`door\` is the protocol of a request: \`mirror\` (the network mirror), \`registry\` (the provider registry), \`modules\`, \`oci\`,
\`clis\`, \`tools\`, \`git\`, or \`other\` for everything else, such as the admin API. The labels \`host\` and \`registry\` both hold the
hostname of a configured upstream.

${table(false)}
## Aliases

These names keep older dashboards and alerts working. In new ones, use the metrics above.

${table(true)}`;
  await expect(page).toMatchFileSnapshot('../../docs/metrics.md');
});

test('docs/settings.md is current; `npm run docs` writes it', async () => {
  await expect(writeSettingsPage()).toMatchFileSnapshot('../../docs/settings.md');
});
