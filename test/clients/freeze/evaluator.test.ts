/** Larder computes what OpenTofu computes, or says that it has not checked. `SEED=2 RUNS=5000` tries other expressions. */

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import fc from 'fast-check';
import { expect } from 'vitest';
import { Metrics } from '../../../src/common/metrics.ts';
import { readModule } from '../../../src/terraform/configuration.ts';
import { Parser } from '../../../src/terraform/syntax/parser.ts';
import { Workers } from '../../../src/workers.ts';
import { PROGRAM_DIRECTORY } from '../../support/parts.ts';
import { atEnd, temporaryDirectory, testWith } from '../../support/resources.ts';

const test = testWith('tofu');
const workers = new Workers(join(PROGRAM_DIRECTORY, 'worker.js'), new Metrics());
atEnd(() => workers.close());

/** `#{` stands for the start of an interpolation. */
const hcl = (text: string) => text.split('#{').join('${');
const lines = (text: string) => hcl(text).trim().split(/\n\s*/);

const VARIABLES = {
  text: ['string', '1.10'],
  number: ['number', '"1.10"'],
  flag: ['bool', '"true"'],
  nothing: ['string', 'null'],
  loose: ['any', '2'],
  list: ['list(string)', '["b", 1, true]'],
  mixed: ['list(any)', '["b", 1]'],
  set: ['set(string)', '["b", "a", "b"]'],
  numbers: ['map(number)', '{ a = "01" }'],
  object: ['object({ a = string, b = optional(string, "2.0.0"), c = optional(number) })', '{ a = 1, x = "dropped" }'],
};
const PRELUDE = hcl(`${Object.entries(VARIABLES)
  .map(([name, [type, value]]) => `variable "${name}" {\n type = ${type}\n default = ${value}\n}\n`)
  .join('')}
  locals {
    text   = "V1.2.3"
    one    = 1
    list   = ["a", 2, null]
    map    = { a = "x", b = 1, c = null, "1" = "one", "true" = "yes", "a\\"b" = "quote" }
    nested = { a = { b = ["deep"] } }
  }\n`);

/** What people write. These must be evaluated. */
const USUAL = lines(String.raw`
  "git::https://example.test/#{lower(local.text)}.git?ref=#{var.object.b}"
  format("%s/%s?n=%d&v=%v%%", "a", local.text, 3, 1.5)
  join("/", ["a", local.one], var.list)
  try(local.map.absent, local.nested.a.b[0])
  try(var.object.x, "none")
  try(lookup(local.map, "absent"), coalesce(var.nothing, "b"))
  coalesce(var.nothing, "", var.text)
  lookup(local.map, "absent", "1.0.0")
  merge(local.map, null, { a = "y" }).a
  var.flag && !(local.one == 2) ? var.number : "b"
  var.flag == true ? "a" : "b"
  (var.flag ? { on = true } : { on = false }).on ? "a" : "b"
  "%{ if var.nothing != null ~} a %{~ else ~} b %{~ endif }"
  "%{ for k, v in { b = 1, a = "x", B = true, 10 = 1, 9 = 1 } ~} #{k}=#{v}\n %{~ endfor }"
  join("\n", [for i, v in var.list : "#{i} \"#{v}\"" if v != "1"])
  join(",", compact(concat(local.list, [""], var.list)))
  trimspace(" a\t\n")
  lower("\u0041\\n\"$#{a}%%{b}")
  "#{"$"}{local.text}"
  "#{local.text}$"
  dirname("a/b/")
  basename("")
  { a = "first", "a" = "second" }["a"]
  tostring("a #{~ local.one ~} b")
`).concat('trimspace(<<-E\n    a\n      b\n    E\n)', 'trimspace(<<E\n a\\n\nE\n)');

/** OpenTofu refuses these, so no value is right. */
const REFUSED = lines(`
  "yes" ? "a" : "b"
  1 ? "a" : "b"
  true ? "a" : []
  true ? 1 : false
  !"no"
  local.list.length
  lookup(null, "a", "b")
  lookup(local.map, "absent")
  format("%d", "1.5")
  format("%s", "a", "b")
  format("%s%s", "a")
  join(",", "a")
  join(",")
  lower("a", "b")
  "a#{null}"
  coalesce("a", [])
  [for v in "a" : v][0]
  [for v in var.nothing : v][0]
  compact("a")[0]
  concat(["a"], "b")[0]
`);

const TEXTS = lines(String.raw`
  "" "a" "1" "01" "1.10" "true" "0" "a/b/" "/" "a/../b" "../a//b" "\u0020a\n" "\ufeffa\u0085" "İΣ" "e\u0301" "é" "a\"b" "a\\n"
  "$#{a}" "%%{a}" "$" "%s" "%d-%v" "%5s" "b" "c" "length"
`).flatMap((line) => line.split(' '));
const NUMBERS = '0 1 2 1.10 007 1e3 1e21 1234567 0.00001 9007199254740993 -1'.split(' ');
const NAMES = [
  ...Object.keys(VARIABLES).map((name) => `var.${name}`),
  ...['text', 'one', 'list', 'map', 'nested'].map((name) => `local.${name}`),
];

const pick = (...values: string[]) => fc.constantFrom(...values);
const leaf = fc.oneof(pick(...TEXTS), pick(...TEXTS), pick(...NUMBERS), pick(...NAMES), pick('true', 'false', 'null'));

/** In a form, each `_` stands for an expression, `C` for a condition and `M` for a collection. */
const FORMS = lines(String.raw`
  "a#{_}"; "#{_}"; "#{_}#{_}"; " #{~ _ ~} "; "%{ if C }\t#{_}%{ else }\"%{ endif }"; "a#{C ? _ : _}"; (C ? _ : _); (C ? _ : _); C
  M[_]; M.a; M.b; M.c; M[0]; M[1]; lookup(M, _, _); lookup(M, "z", _); join(_, M); try(M.z, _); try(_, _); coalesce(_, _)
  format(_, _); format("%s", _); format("%d", _); format("%v", _); basename(_); dirname(_); lower(_); trimspace(_); tostring(_)
  "%{ for k, v in M }#{k}#{v}%{ endfor }"; join(",", [for v in M : _ if C]); join(",", compact(M)); concat(M, M)[1]
`).flatMap((line) => line.split('; '));
const CONDITIONS = [
  'true',
  'false',
  '_',
  '(_ == _)',
  '(_ == 1)',
  '(_ != "1")',
  '(_ == null)',
  '(!C)',
  '(C && C)',
  '(C || C)',
];
const COLLECTIONS = [
  ...NAMES.filter((name) => /list|map|mixed|set|numbers|object|nested/.test(name)),
  ...['[_, _]', '{ a = _, b = _ }', '{ (_) = _, a = _ }', 'merge(M, M)', '(C ? M : M)', 'coalesce(M, M)', '(_)'],
];

function generate(forms: string[], depth: number): fc.Arbitrary<string> {
  const inner = (hole: string) => {
    if (hole === 'C') return depth > 0 ? generate(CONDITIONS, depth - 1) : pick('true', 'false');
    if (hole === 'M') return depth > 0 ? generate(COLLECTIONS, depth - 1) : pick('local.map', 'var.list');
    return depth > 0 ? fc.oneof(leaf, generate(FORMS, depth - 1)) : leaf;
  };
  return pick(...forms).chain((form) => {
    const parts = form.split(/\b([_CM])\b/).map((part, index) => (index % 2 === 1 ? inner(part) : fc.constant(part)));
    return fc.tuple(...parts).map((texts) => texts.join(''));
  });
}

const FAILS = '(fails)';
const tried = (expression: string) => `try(tostring(${expression}), "${FAILS}")`;

function askOpenTofu(expressions: string[]): (string | null)[] {
  const cwd = temporaryDirectory();
  writeFileSync(join(cwd, 'main.tf'), `${PRELUDE}locals {\n all = [\n${expressions.map(tried).join(',\n')}\n]\n}\n`);
  const input = 'base64encode(jsonencode(local.all))';
  const env = { PATH: process.env['PATH'], HOME: cwd };
  const output = execFileSync('tofu', ['console', '-no-color'], { cwd, env, input, encoding: 'utf8' });
  return JSON.parse(Buffer.from(/"([\w+/=]+)"\s*$/.exec(output)?.[1] ?? '', 'base64').toString());
}

/** Uses each expression as the source of a module. The result is undefined where Larder has not checked it. */
async function askLarder(expressions: string[]): Promise<(string | undefined)[]> {
  const text = PRELUDE + expressions.map((source, index) => `module "${index}" {\n source = ${source}\n}\n`).join('');
  const files = new Map([['main.tf', { path: 'main.tf', text }]]);
  const { modules, problems } = await readModule(files, { cli: 'opentofu', tests: false, parser: new Parser(workers) });
  expect(modules.length + problems.length).toBe(expressions.length);
  const sources = new Map(modules.map(({ name, source }) => [Number(name), source]));
  return expressions.map((_, index) => sources.get(index));
}

const byExpression = (expressions: string[], values: unknown[]) =>
  Object.fromEntries(expressions.map((expression, index) => [expression, values[index]]));

test('usual expressions have the value that OpenTofu gives them', async () => {
  expect(byExpression(USUAL, await askLarder(USUAL))).toEqual(byExpression(USUAL, askOpenTofu(USUAL)));
});

test('what OpenTofu refuses is not checked', async () => {
  expect(askOpenTofu(REFUSED)).toEqual(REFUSED.map(() => FAILS));
  expect(byExpression(REFUSED, await askLarder(REFUSED))).toEqual({});
});

test('generated expressions have the same value, or are not checked', async () => {
  const [seed, numRuns] = [Number(process.env['SEED'] ?? 1), Number(process.env['RUNS'] ?? 300)];
  const expressions = fc.sample(generate(FORMS, 2), { seed, numRuns, unbiased: true });
  const right = askOpenTofu(expressions);
  const [plain, inTry] = [await askLarder(expressions), await askLarder(expressions.map(tried))];
  const differences = expressions.flatMap((expression, index) => {
    // Outside of try(), an unused part may fail: then `init` fails whatever the mirror has.
    const ours = [inTry[index], right[index] === FAILS ? undefined : plain[index]];
    const isSame = ours.every((value) => value === undefined || value === right[index]);
    return isSame ? [] : [`${expression} is ${JSON.stringify(right[index])}, not ${JSON.stringify(ours)}`];
  });
  expect(differences).toEqual([]);
  const valid = plain.filter((_, index) => right[index] !== FAILS);
  expect(valid.filter((value) => value !== undefined).length / valid.length).toBeGreaterThan(0.6);
}, 300_000);
