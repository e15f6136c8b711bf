import { type Module, parseHostname } from '../../../address/address.ts';
import { canonicalModuleVersion, type Version } from '../../../address/version.ts';
import type { Config } from '../../../settings/schema.ts';

type NamespaceSettings = Config['modules']['namespaces'][string];

/** The two parts of a module's address that follow its namespace. */
export type Names = Pick<Module, 'name' | 'system'>;

/** The parts of a tag's name. `name` and `system` are set if the template has them, and keep the tag's spelling. */
export interface ParsedTag extends Partial<Names> {
  readonly version: Version;
}

type Placeholder = keyof Names | 'version';
type Problem = [setting: keyof NamespaceSettings, message: string];

const PLACEHOLDER = /\{(name|system|version)\}/g;
/**
 * The regular expression for each placeholder. As in the CLIs, a system has no dash, so `terraform-aws-x-y` is only one
 * module. A name has no dot and a version has three numbers, so `network-2-1.0.0` and the floating tag `v1` are no
 * versions of `network`.
 */
const FORMS: Record<Placeholder, string> = {
  name: '[a-z0-9](?:[a-z0-9_-]*[a-z0-9])?',
  system: '[a-z0-9]+',
  version: '(?:(?<!v)v)?\\d+\\.\\d+\\.\\d+(?:-[0-9a-z.-]+)?(?:\\+[0-9a-z.-]+)?',
};
const DIRECTORY_ENDS = /^\.(?:\/|$)|\/$/g;
const NAME = new RegExp(`^${FORMS.name}$`);
const SYSTEM = new RegExp(`^${FORMS.system}$`);

/** Maps the modules of an own namespace to their repositories, tags and directories, and back. */
export class Templates {
  private readonly repository: string;
  private readonly tagExpression: RegExp;
  private readonly repositoryExpression: RegExp;
  private readonly directoryExpression: RegExp;

  /** @param settings with a repository, and without a problem that `checkTemplates` finds */
  constructor(readonly settings: NamespaceSettings) {
    this.repository = withoutScheme(settings.repository ?? '');
    this.tagExpression = compile(settings.tag);
    this.repositoryExpression = compile(pathOf(this.repository));
    this.directoryExpression = compile(settings.directory.replace(DIRECTORY_ENDS, ''));
  }

  /** The hostname of the git host, with its port. */
  get host(): string {
    return parseHostname(this.repository.split('/')[0] ?? '');
  }

  /** The repository that has all modules of the namespace; undefined when they have their own ones. */
  get monorepo(): URL | undefined {
    return placeholdersIn(this.repository).length === 0 ? new URL(`https://${this.repository}`) : undefined;
  }

  /** Whether the namespace can have a module. Only such names may be given to the other methods. */
  admits(names: Names): boolean {
    return this.explainRefusal(names) === undefined;
  }

  /** Returns why the namespace can have no module with these names; undefined when it can. */
  explainRefusal({ name, system }: Names): string | undefined {
    const only = this.settings.system ?? system;
    if (system !== only) return `the addresses of this namespace end with /${only}`;
    if (!SYSTEM.test(system)) {
      const remedy = `write ${system} into the templates of another namespace, and set its system`;
      return `the CLIs allow only letters and digits in the last part of an address, so ${remedy}`;
    }
    if (NAME.test(name)) return undefined;
    return 'the CLIs allow only letters and digits in the name of a module, with dashes and underscores between them';
  }

  repositoryOf(names: Names): URL {
    return new URL(`https://${fill(this.repository, names)}`);
  }

  /** Returns the repository of the namespace that has this path at any host; undefined when there is none. */
  findRepository(url: URL): URL | undefined {
    const names = this.parseRepository(url);
    return names && this.repositoryOf({ name: '', system: '', ...names });
  }

  /** Returns the names in the path of a repository; undefined when the path does not match the template. */
  parseRepository(url: URL): Partial<Names> | undefined {
    const found = this.repositoryExpression.exec(pathOf(url.host + url.pathname).toLowerCase());
    return found ? { ...found.groups } : undefined;
  }

  /** Returns the names in the path of a directory; none when the path does not match the template. */
  parseDirectory(path: string): Partial<Names> {
    return { ...this.directoryExpression.exec(path)?.groups };
  }

  /**
   * Joins the names from a repository, a tag and a directory, in lower case. Returns undefined when a name is missing, or
   * when they disagree with each other or with the setting `system`.
   */
  joinNames(sources: readonly Partial<Names>[]): Names | undefined {
    const only = (values: (string | undefined)[]): string | undefined => {
      const [first, second] = new Set(values.flatMap((value) => value?.toLowerCase() ?? []));
      return second === undefined ? first : undefined;
    };
    const name = only(sources.map((each) => each.name));
    const system = only([this.settings.system, ...sources.map((each) => each.system)]);
    return name && system ? { name, system } : undefined;
  }

  /** Returns undefined for a tag that names no version. The case of letters does not matter. */
  parseTag(tag: string): ParsedTag | undefined {
    const { version: written = '', ...names } = this.tagExpression.exec(tag)?.groups ?? {};
    const version = canonicalModuleVersion(written);
    return version === undefined ? undefined : { ...names, version };
  }

  /** Returns the key that a module shares with its tags, by which the tags are grouped. */
  keyOf(names: Partial<Names>): string {
    const { tag } = this.settings;
    return [tag.includes('{name}') && names.name, tag.includes('{system}') && names.system].join('/').toLowerCase();
  }

  /** Returns the tags of a module for messages, such as `network-{version}`. */
  describeTags(names: Names): string {
    return fill(this.settings.tag, names);
  }

  /** Returns the directory of a module; empty for the whole repository. */
  directoryOf(names: Names): string {
    return fill(this.settings.directory, names).replace(DIRECTORY_ENDS, '');
  }
}

/** Returns the templates of the namespaces whose modules this mirror makes itself, by namespace. */
export function readTemplates({ namespaces }: Config['modules']): Map<string, Templates> {
  const fromGit = Object.entries(namespaces).filter(([, { repository }]) => repository !== undefined);
  return new Map(fromGit.map(([namespace, settings]) => [namespace, new Templates(settings)]));
}

/** Finds what is wrong with the templates of a namespace that has a repository. */
export function checkTemplates({ repository = '', tag, directory, system, include }: NamespaceSettings): Problem[] {
  const problems: Problem[] = [];
  const check = (
    setting: Problem[0],
    template: string,
    allowed: Placeholder[],
    form: RegExp,
    example: string,
  ): void => {
    const used = placeholdersIn(template);
    const names = allowed.map((name) => `{${name}}`).join(', ');
    if (/[{}]/.test(template.replace(PLACEHOLDER, '')) || used.some((name) => !allowed.includes(name)))
      problems.push([setting, `its only placeholders are ${names}`]);
    else if (template.includes('}{')) problems.push([setting, 'put a separator, such as - or /, between placeholders']);
    else if (!form.test(template.replace(PLACEHOLDER, '@')) || template.split('/').includes('..'))
      problems.push([setting, `write it like ${example}`]);
  };
  const address = withoutScheme(repository);
  const ofRepository = 'git.corp.example/platform/terraform-{system}-{name}.git; logins and ssh keys belong under git';
  check(
    'repository',
    address,
    ['name', 'system'],
    /^[\w.-]+(?::\d{1,4}|:[1-5]\d{4}|:6[0-5]\d{3})?(?:\/(?:[\w.~+@-]|%20)+)+$/,
    ofRepository,
  );
  check('tag', tag, ['name', 'system', 'version'], /^[^\p{C} ~^:?*[\\]+$/u, "'{name}/v{version}'");
  check('directory', directory, ['name', 'system'], /^(?:[\p{L}\p{N}_.@+ -]+(?:\/|$))*$/u, "'modules/{name}'");
  if (include?.some((path) => /^$|^\/|[*?{}\\\p{C}]/u.test(path) || path.split('/').includes('..')))
    problems.push(['include', 'write paths from the top of the repository, without wildcards and placeholders']);
  if (include && !directory) problems.push(['include', 'without directory, a package has the whole repository']);
  if (problems.length > 0) return problems;

  const used = placeholdersIn([address, tag, directory].join(' '));
  if (!tag.includes('{version}')) problems.push(['tag', 'it needs {version}']);
  if (!used.includes('name')) problems.push(['repository', 'one of repository, tag and directory needs {name}']);
  // Otherwise each module would have countless addresses, and a block or a binding would hold for only one of them.
  if (!used.includes('system') && system === undefined)
    problems.push(['system', 'no template has {system}, so name the last part of all addresses here, such as aws']);
  return problems;
}

function placeholdersIn(template: string): Placeholder[] {
  return Array.from(template.matchAll(PLACEHOLDER), ([, name]) => name as Placeholder);
}

function fill(template: string, names: Names): string {
  // With a function, `$&` in a value stays text.
  return template.replace(PLACEHOLDER, (text, name: Placeholder) => (name === 'version' ? text : names[name]));
}

/** Returns a regular expression for every expansion of a template. It never contains text from a request. */
function compile(template: string): RegExp {
  const seen = new Set<string>();
  // The pieces are literal text and names of placeholders, in turn.
  const pieces = template.split(PLACEHOLDER).map((piece, index) => {
    if (index % 2 === 0) return piece.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&');
    if (seen.has(piece)) return `\\k<${piece}>`;
    seen.add(piece);
    return `(?<${piece}>${FORMS[piece as Placeholder]})`;
  });
  return new RegExp(`^${pieces.join('')}$`, 'i');
}

function withoutScheme(repository: string): string {
  return repository.replace(/^https:\/\//i, '');
}

/** Returns `acme/net` for `github.com/acme/net.git`. */
function pathOf(repository: string): string {
  return repository.replace(/^[^/]*\/|(?:\.git)?\/?$/g, '');
}
