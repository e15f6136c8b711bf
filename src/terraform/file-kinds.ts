/** What a file says about the needs of a job, by its name. The first pattern that matches counts. */
const KINDS = [
  ['ignored', /^\.(?:_|#|.*\.(?:tf|tofu)(?:|\.json|test\.hcl|test\.json)$)|\.tf(?:mock|query|deploy)\.hcl$/],
  ['lock', /\.lock\.hcl$/],
  ['cliVersion', /^\.(?:terraform|opentofu)-version$/],
  ['toolVersion', /^\.(?:terragrunt|tflint|packer)-version$/],
  ['toolVersions', /^\.tool-versions$/],
  ['mise', /^\.?mise(?:\.[\w.-]+)?\.(?:toml|lock)$/], // also `mise.local.toml` and `mise.ENVIRONMENT.toml`
  ['tflint', /^\.tflint(?:[._-].*)?\.(?:hcl|json)$/], // other names than `.tflint.hcl` are given to `--config`
  ['repository', /^\.git$/], // an empty entry that marks the top of a repository
  ['module', /\.(?:tf|tofu)(?:\.json)?$/],
  ['test', /\.(?:tf|tofu)test\.(?:hcl|json)$/],
  ['variables', /\.tfvars(?:\.json)?$/],
  ['state', /\.tfstate$/],
  ['component', /\.tf(?:component|stack)\.(?:hcl|json)$/], // of Terraform Stacks
  ['stack', /^terragrunt\.stack\.hcl$/],
  ['unit', /^terragrunt\.hcl(?:\.json)?$/],
  ['shared', /\.hcl(?:\.json)?$/], // what Terragrunt units may include or read
] as const;

export type FileKind = (typeof KINDS)[number][0];

/** The files that name programs: those of version managers, and tflint's configuration. */
export const TOOL_FILE_KINDS: readonly FileKind[] = ['cliVersion', 'toolVersion', 'toolVersions', 'mise', 'tflint'];

export const LOCK_FILE = '.terraform.lock.hcl';

/** The files of mise that only their directory tells from those of other programs. */
const IN_MISE_DIRECTORY = /(?:^|\/)\.?mise\/(?:config(?:\.[\w.-]+)?\.(?:toml|lock)|conf\.d\/[^/]+\.toml)$/;

/** Directories that hold what tools have fetched. */
const CACHES = new Set(['.git', '.terraform', '.terragrunt-cache', '.external_modules', '.infracost', 'node_modules']);

export function kindOf(path: string): FileKind | undefined {
  const name = path.slice(path.lastIndexOf('/') + 1);
  return KINDS.find(([, pattern]) => pattern.test(name))?.[0] ?? (IN_MISE_DIRECTORY.test(path) ? 'mise' : undefined);
}

/** Returns the directory for which a tool file holds: that of the file, or the one that has `.config/` or `mise/`. */
export function scopeOf(path: string): string {
  const inner = kindOf(path) === 'mise' ? /(?:^|\/)(?:\.config\/)?(?:\.?mise\/(?:conf\.d\/)?)?[^/]+$/ : /\/?[^/]+$/;
  return path.replace(inner, '') || '.';
}

export function isCache(directoryName: string): boolean {
  return CACHES.has(directoryName);
}

/** Returns whether the CLIs read a file of variables without `-var-file`. */
export function isLoadedAutomatically(path: string): boolean {
  return /(?:(?:^|\/)terraform|\.auto)\.tfvars(?:\.json)?$/.test(path);
}

/** Returns whether a file of the kind `shared` has blocks with which Terragrunt needs something. */
export function hasTerragruntNeeds(text: string): boolean {
  return /^[ \t\uFEFF]*(?:terraform|generate|include)\b[^\n{]{0,200}\{|"(?:terraform|generate|include)"\s*:/m.test(
    text,
  );
}

/** Returns whether a text has a `plugin` or `tflint` block, as tflint's configuration does in the native syntax. */
export function hasTflintBlock(text: string): boolean {
  return /^\uFEFF?(?:plugin[ \t]+[\w"-]+|tflint)[ \t]*\{/m.test(text);
}
