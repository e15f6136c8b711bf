import type { DeepReadonly } from '../schemas.ts';
import type { ModuleInterface } from '../terraform/modules/module-interface.ts';
import { type Argument, formatBody, formatString, isIdentifier } from '../terraform/syntax/format.ts';

interface ModuleCall extends Partial<DeepReadonly<Pick<ModuleInterface, 'inputs' | 'providers'>>> {
  /** The address as clients write it. */
  readonly source: string;
  readonly version: string;
  /** Of a submodule, such as `modules/endpoints`. */
  readonly directory?: string;
}

/** Returns a `module` block with a placeholder for each required input, formatted as `fmt` would. */
export function moduleCall({ source, version, directory = '', inputs = [], providers = [] }: ModuleCall): string {
  const name = (directory ? directory.split('/').at(-1) : source.split('/').at(-2)) ?? '';
  const label = name.replace(/[^\w-]/g, '_').replace(/^(?=[\d-])/, '_');
  const location: Argument[] = [
    ['source', formatString(directory ? `${source}//${directory}` : source)],
    ['version', formatString(version)],
  ];
  const required = inputs.flatMap(({ name, placeholder }): Argument[] => (placeholder ? [[name, placeholder]] : []));
  return `module "${label}" ${formatBody([location, passProviders(providers), required])}\n`;
}

/** Returns the argument `providers`, if the module has `configuration_aliases`. */
function passProviders(providers: NonNullable<ModuleCall['providers']>): Argument[] {
  const aliases = providers.flatMap(({ aliases }) => aliases).filter((alias) => alias.split('.').every(isIdentifier));
  return aliases.length > 0 ? [['providers', formatBody([aliases.map((alias) => [alias, alias])])]] : [];
}
