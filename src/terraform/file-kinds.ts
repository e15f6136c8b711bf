import { escapeRegExp } from '../address/wildcards.ts';

/** The names of mise's files without their endings, the one that takes precedence first. */
const MISE_NAMES = [
  '.mise',
  'mise',
  '.rtx',
  'mise/config',
  '.mise/config',
  '.config/mise',
  '.config/mise/mise',
  '.config/mise/config',
];
const MISE_VARIANTS = ['.*.local', '.*', '.local', ''].flatMap((variant) => MISE_NAMES.map((name) => name + variant));

/**
 * The files that name programs, for the commands and for both set-up scripts. Of two version files in one directory that
 * name the same program, the scripts take the first. In mise's files, `.*.` stands for the name of an environment.
 */
export const TOOL_FILES = {
  cliVersion: ['.terraform-version', '.opentofu-version'],
  toolVersion: [
    ...['terragrunt', 'tflint', 'packer', 'terramate', 'atmos'].map((name) => `.${name}-version`),
    '.tfswitchrc',
    '.tgswitchrc',
  ],
  mise: [
    ...MISE_VARIANTS.map((name) => `${name}.toml`),
    ...['mise', '.mise', '.config/mise'].map((directory) => `${directory}/conf.d/*.toml`),
    ...MISE_VARIANTS.map((name) => `${name}.lock`),
  ],
  toolVersions: ['.tool-versions'],
  // Other names than `.tflint.hcl` are given to `--config`.
  tflint: ['', '.*', '_*', '-*'].flatMap((variant) => [`.tflint${variant}.hcl`, `.tflint${variant}.json`]),
};

const TOOL_KINDS = Object.keys(TOOL_FILES) as (keyof typeof TOOL_FILES)[];

/** What a file says about the needs of a job, by its name. The first pattern that matches counts. */
const KINDS = [
  ['ignored', /^\.(?:_|#|.*\.(?:tf|tofu)(?:|\.json|test\.hcl|test\.json)$)|\.(?:tfmock|tfquery|tfdeploy|tm)\.hcl$/],
  ['lock', /\.lock\.hcl$/],
  ...TOOL_KINDS.map((kind) => [kind, matchAny(TOOL_FILES[kind])] as const),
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
export const TOOL_FILE_KINDS: readonly FileKind[] = TOOL_KINDS;

export const LOCK_FILE = '.terraform.lock.hcl';

/** Directories that hold what tools have fetched, or the templates of `terragrunt scaffold`. */
export const CACHES = [
  '.git',
  '.terraform',
  '.terragrunt-cache',
  '.boilerplate',
  '.external_modules',
  '.infracost',
  'node_modules',
];

export function kindOf(path: string): FileKind | undefined {
  const name = path.slice(path.lastIndexOf('/') + 1);
  // Only their directory tells some files of mise from those of other programs.
  return KINDS.find(([kind, pattern]) => pattern.test(kind === 'mise' ? path : name))?.[0];
}

/** Returns an expression for the paths that end with one of the patterns, in which `*` stands for a part of a name. */
function matchAny(patterns: readonly string[]): RegExp {
  const sources = patterns.map((pattern) => pattern.split('*').map(escapeRegExp).join('[^/]*'));
  return new RegExp(`(?:^|/)(?:${sources.join('|')})$`);
}

/** Returns the directory for which a tool file holds: that of the file, or the one that has `.config/` or `mise/`. */
export function scopeOf(path: string): string {
  const inner = kindOf(path) === 'mise' ? /(?:^|\/)(?:\.config\/)?(?:\.?mise\/(?:conf\.d\/)?)?[^/]+$/ : /\/?[^/]+$/;
  return path.replace(inner, '') || '.';
}

export function isCache(directoryName: string): boolean {
  return CACHES.includes(directoryName);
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
