/** Reads the files that apply only to a root module: variable files, the state and the lock file. */
import { Provider } from '../address/address.ts';
import type { Program } from '../address/archive.ts';
import { LarderError } from '../common/errors.ts';
import { remember } from '../common/remember.ts';
import type { Inputs } from './configuration.ts';
import { Scope } from './evaluate/scope.ts';
import { cannotEvaluate, force } from './evaluate/values.ts';
import { isLoadedAutomatically, LOCK_FILE } from './file-kinds.ts';
import type { Directory } from './file-tree.ts';
import { type CliName, type ConfigFile, type Problem, problemOf } from './input.ts';
import { type LockEntry, readLockFile } from './lock-file.ts';
import { NOT_SENT, OTHER_VARIABLES } from './request.ts';
import { filesOf } from './roots.ts';
import { DEFAULT_HOSTS, parseProviderSource } from './sources.ts';
import { providersInState } from './state.ts';
import type { Parser } from './syntax/parser.ts';
import type { Unit } from './terragrunt/terragrunt.ts';

/** Lock files are parsed in the main thread, so their size is limited. */
const MAX_LOCK_LENGTH = 2 ** 20;

/** The providers of a root module and of all that it calls, for each of which `init` chooses one version. */
export class RequiredProviders {
  readonly byAddress = new Map<string, { readonly provider: Program; readonly constraints: Set<string> }>();

  /** The entries of the lock file that `init` keeps, by address. */
  readonly locked = new Map<string, LockEntry>();

  constructor(private readonly cli: CliName) {}

  add(provider: Program, constraints = ''): void {
    const entry = remember(this.byAddress, `${provider}`, () => ({ provider, constraints: new Set<string>() }));
    if (constraints) entry.constraints.add(constraints);
  }

  /** Adds the providers of local states. Call it after those of the configuration have been added. */
  addStates(files: Directory): Problem[] {
    return filesOf(files, 'state').flatMap(({ path, text }) => {
      try {
        const providers = providersInState(text).flatMap((source) => parseProviderSource(source, this.cli) ?? []);
        for (const provider of providers) this.add(this.migrate(provider));
        return [];
      } catch (error) {
        return problemOf(path, error);
      }
    });
  }

  /** Pins the providers to their locked versions. Returns the lock entries that no module requires. */
  lock(file: ConfigFile | undefined): { unused: LockEntry[]; problems: Problem[] } {
    if (file && file.text.length > MAX_LOCK_LENGTH)
      return { unused: [], problems: [{ file: file.path, message: 'the file is over the limit of 1 MiB' }] };
    const { entries, problems } = readLockFile(file?.text ?? '');
    const named = new Set(entries.map(({ provider }) => `${provider}`));
    const unused: LockEntry[] = [];
    for (const entry of entries) {
      const provider = this.migrate(entry.provider);
      const isMigrated = provider !== entry.provider;
      if (isMigrated && named.has(`${provider}`)) continue;
      if (!isMigrated) this.locked.set(`${provider}`, entry);
      if (!this.byAddress.has(`${provider}`)) unused.push({ ...entry, provider });
      // In a lock file that Terraform wrote, OpenTofu keeps the versions of `hashicorp/*`, which it builds itself.
      else if (!isMigrated || provider.namespace === 'hashicorp') this.add(provider, entry.version);
    }
    return { unused, problems: problems.map((problem) => ({ file: file?.path ?? LOCK_FILE, ...problem })) };
  }

  /** Returns the address that OpenTofu uses for a provider that Terraform recorded, unless the configuration names it. */
  private migrate(provider: Provider): Provider {
    const isForeign = this.cli === 'opentofu' && provider.hostname === DEFAULT_HOSTS.terraform;
    if (!isForeign || this.byAddress.has(`${provider}`)) return provider;
    return Provider.parse(DEFAULT_HOSTS.opentofu, provider.namespace, provider.type);
  }
}

/** Returns the values of a root module's variables. A file that is not loaded automatically counts as a `-var-file`. */
export function rootInputs(files: Directory, parser: Parser, unit: Unit | undefined): Inputs {
  const rank = ({ path }: ConfigFile): string => {
    if (!isLoadedAutomatically(path)) return '2';
    return `${path.includes('.auto.tfvars') ? 1 : 0}${path.slice(path.lastIndexOf('/') + 1)}`;
  };
  const inOrder = filesOf(files, 'variables').sort((a, b) => Number(rank(a) > rank(b)) - Number(rank(a) < rank(b)));
  const isRemote = unit?.source !== undefined && 'address' in unit.source;
  return async (name) => {
    if (unit?.setsVariables) throw cannotEvaluate(`var.${name}, which extra_arguments may set,`);
    for (const file of inOrder.toReversed()) {
      const { body } = await parser.parseFile(file).catch((error) => {
        throw new LarderError('INVALID_REQUEST', `${file.path}: ${problemOf(file.path, error).message}`);
      });
      if (body[name] === NOT_SENT || (isRemote && body[OTHER_VARIABLES] === NOT_SENT))
        throw cannotEvaluate(`var.${name}`, `name ${file.path} too, to send its values`);
      if (Object.hasOwn(body, name)) return force(new Scope(parser).value(body[name]));
    }
    return unit?.inputs?.(name);
  };
}
