import * as z from 'zod';
import { Cli, HASHICORP, OPENTOFU } from '../address/cli.ts';
import { explain } from '../common/errors.ts';

/** The first parts of the mirror's own URLs. A product is served at `/NAME/`, so it cannot have one of these names. */
export const OWN_PATHS: readonly string[] = [
  ...['providers', 'registry', 'git', 'tools', 'tofu', 'opentofu', 'v1', 'v2', 'get'],
  ...['admin', 'login', 'setup', 'renovate', 'manual', 'ui', 'healthz', 'readyz', 'metrics'],
];

const product = z.string('write the name of a product, such as packer').superRefine((name, context) => {
  if (OWN_PATHS.includes(name))
    return context.addIssue(`/${name}/ is one of Larder's own paths, and no product of HashiCorp`);
  try {
    Cli.named(name);
  } catch (error) {
    context.addIssue(explain(error));
  }
});

/** The products of HashiCorp that are mirrored beside Terraform. */
export const productsSchema = z.array(product, 'write a list, such as [packer, sentinel]').default([]);

/** The section `clis` of the settings. */
interface Publishers {
  readonly [HASHICORP]?: { readonly products: readonly string[] } | undefined;
  readonly [OPENTOFU]?: object | undefined;
}

/** Lists the CLIs that are mirrored. */
export function listClis({ [HASHICORP]: hashicorp, [OPENTOFU]: opentofu }: Publishers): Cli[] {
  const names = [
    ...(hashicorp ? [Cli.TERRAFORM.name, ...hashicorp.products] : []),
    ...(opentofu ? [Cli.TOFU.name] : []),
  ];
  return Array.from(new Set(names), (name) => Cli.named(name));
}
