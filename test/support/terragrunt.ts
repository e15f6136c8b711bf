/** Writes the blocks of Terragrunt's files. */

export const source = (expression: string): string => `terraform {\n source = ${expression}\n}\n`;
export const generate = (label: string, contents: string, ifExists = 'overwrite'): string =>
  `generate "${label}" {\n path = "${label}.tf"\n if_exists = "${ifExists}"\n contents = <<EOT\n${contents}\nEOT\n}\n`;
export const unit = (name: string, source: string, more = ''): string =>
  `unit "${name}" {\n source = ${source}\n path = "${name}"\n ${more}\n}\n`;
export const STACK = 'live/terragrunt.stack.hcl';
export const INCLUDE = 'include "root" {\n path = find_in_parent_folders("root.hcl")\n expose = true\n}\n';
