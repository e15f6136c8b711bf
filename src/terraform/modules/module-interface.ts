import * as z from 'zod';
import { selectFiles } from '../configuration.ts';
import type { Directory } from '../file-tree.ts';
import { type CliName, type ConfigFile, type Problem, problemOf, problemSchema } from '../input.ts';
import { OVERRIDE } from '../syntax/blocks.ts';
import { isIdentifier } from '../syntax/format.ts';
import type { Declaration, Declarations, ProviderDeclaration } from './declarations.ts';

const outputSchema = z.object({ name: z.string(), description: z.string(), sensitive: z.boolean() });
const inputSchema = outputSchema.extend({
  type: z.string().describe('As it is written; any when it is not'),
  required: z.boolean(),
  default: z.string().optional().describe('In HCL'),
  placeholder: z.string().optional().describe('Of a required input: the emptiest value of its type, in HCL'),
});
const providerSchema = z.object({
  name: z.string().describe('The local name'),
  source: z.string(),
  version: z.string().describe('The constraints; empty when any version will do'),
  aliases: z.array(z.string()).describe('The configurations that a caller has to pass'),
});

/** What the caller of a module has to know. Each list is sorted by name, and required inputs come first. */
export const interfaceSchema = z.object({
  inputs: z.array(inputSchema),
  outputs: z.array(outputSchema),
  providers: z.array(providerSchema),
  cliVersion: z.string().describe('The constraints of required_version; empty without any'),
  problems: z
    .array(problemSchema)
    .describe('What could not be read. The lists are incomplete unless this one is empty'),
});
export type ModuleInterface = z.infer<typeof interfaceSchema>;

/**
 * Reads the interface of the module in a directory, as one of the CLIs sees it. A file that cannot be read is a problem,
 * and the others count.
 */
export async function readInterface(
  files: Directory,
  cli: CliName,
  read: (file: ConfigFile) => Promise<Declarations>,
): Promise<ModuleInterface> {
  const problems: Problem[] = [];
  const variables = new Map<string, Declaration>();
  const outputs = new Map<string, Declaration>();
  const providers = new Map<string, ProviderDeclaration>();
  const uses: Declarations['uses'][] = [];
  const configured: string[] = [];
  let cliVersions: readonly string[] = [];

  for (const file of selectFiles(files, cli, false)) {
    const reading = file.error === undefined ? read(file) : Promise.reject(new Error(file.error));
    const declared = await reading.catch((error) => void problems.push(problemOf(file.path, error)));
    if (!declared) continue;
    const isOverride = OVERRIDE.test(file.path);
    const merge = (noun: string, known: Map<string, Declaration>, declaration: Declaration): void => {
      const { name } = declaration;
      const fault = findFault(name, known.has(name), isOverride);
      if (fault) problems.push({ file: file.path, message: `the ${noun} ${JSON.stringify(name)} ${fault}` });
      else known.set(name, { ...known.get(name), ...declaration });
    };
    for (const variable of declared.variables) merge('variable', variables, variable);
    for (const output of declared.outputs) merge('output', outputs, output);
    for (const provider of declared.providers) providers.set(provider.name, provider);
    uses.push(declared.uses);
    configured.push(...declared.configured);
    const isReplaced = isOverride && declared.cliVersions.length > 0;
    cliVersions = isReplaced ? declared.cliVersions : cliVersions.concat(declared.cliVersions);
  }

  const inputs = [...variables.values()].sort(byName).map(toInput);
  return {
    inputs: inputs.sort((a, b) => Number(b.required) - Number(a.required)),
    outputs: [...outputs.values()].sort(byName).map(toOutput),
    providers: listProviders(providers, uses.flat(), new Set(configured)),
    cliVersion: [...new Set(cliVersions)].join(', '),
    problems,
  };
}

/** Returns why the CLIs refuse a variable or an output, if they do. */
function findFault(name: string, isKnown: boolean, isOverride: boolean): string | undefined {
  if (!isIdentifier(name)) return 'has no valid name';
  if (isKnown && !isOverride) return 'is declared twice';
  if (!isKnown && isOverride) return 'is overridden, but not declared';
}

function toOutput({ name, description = '', sensitive = false }: Declaration): z.infer<typeof outputSchema> {
  return { name, description: description.trim(), sensitive };
}

function toInput(variable: Declaration): z.infer<typeof inputSchema> {
  const { type = 'any', default: fallback, placeholder = 'null' } = variable;
  const required = fallback === undefined;
  return { ...toOutput(variable), type, required, ...(required ? { placeholder } : { default: fallback }) };
}

/** Lists the declared providers, and those that are used without a declaration. */
function listProviders(
  declared: ReadonlyMap<string, ProviderDeclaration>,
  uses: Declarations['uses'],
  configured: ReadonlySet<string>,
): z.infer<typeof providerSchema>[] {
  const constraints = new Map<string, Set<string>>();
  for (const { name, version } of [...declared.values(), ...uses]) {
    const known = constraints.get(name) ?? new Set();
    constraints.set(name, version ? known.add(version) : known);
  }
  if (!declared.has('terraform')) constraints.delete('terraform'); // it is built into the CLIs
  const providers = Array.from(constraints, ([name, versions]) => {
    const { source = `hashicorp/${name}`, aliases = [] } = declared.get(name) ?? {};
    return {
      name,
      source,
      version: [...versions].join(', '),
      aliases: aliases.filter((alias) => !configured.has(alias)),
    };
  });
  return providers.sort(byName);
}

function byName(a: { name: string }, b: { name: string }): number {
  return Number(a.name > b.name) - Number(a.name < b.name);
}
