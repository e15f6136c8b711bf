import { LarderError } from '../common/errors.ts';
import { newestOf, type Version } from './version.ts';

export const HASHICORP = 'releases.hashicorp.com';
export const OPENTOFU = 'get.opentofu.org';

const HASHICORP_PREFIX = `${HASHICORP}/hashicorp/`;
const PRODUCT = /^[a-z0-9](?:[a-z0-9-]{0,62}[a-z0-9])?$/;

/**
 * A command-line program that its publisher releases as archives with a signed SHA256SUMS: `tofu`, `terraform`, or another
 * product of HashiCorp. Its address has the form of a provider's, such as `releases.hashicorp.com/hashicorp/packer`.
 */
export class Cli {
  static readonly TOFU = new Cli(OPENTOFU, 'opentofu', 'tofu');
  static readonly TERRAFORM = new Cli(HASHICORP, 'hashicorp', 'terraform');

  private constructor(
    readonly hostname: typeof HASHICORP | typeof OPENTOFU,
    readonly namespace: string,
    readonly name: string,
  ) {}

  /** Returns `tofu`, or else the product of HashiCorp with this name, whether it is mirrored or not. @throws INVALID_ADDRESS */
  static named(name: string): Cli {
    const cli = Cli.at(name === Cli.TOFU.name ? `${Cli.TOFU}` : HASHICORP_PREFIX + name);
    if (cli) return cli;
    throw new LarderError('INVALID_ADDRESS', `${JSON.stringify(name.slice(0, 100))} is not the name of a CLI`, {
      hint: `write it as in the URLs of ${HASHICORP}, such as packer or terraform-ls`,
    });
  }

  /** Returns the CLI with an address; undefined for the address of anything else. @param address in its usual spelling */
  static at(address: string): Cli | undefined {
    if (!address.startsWith(HASHICORP_PREFIX)) return address === `${Cli.TOFU}` ? Cli.TOFU : undefined;
    const name = address.slice(HASHICORP_PREFIX.length);
    if (name === Cli.TERRAFORM.name) return Cli.TERRAFORM;
    return PRODUCT.test(name) ? new Cli(HASHICORP, 'hashicorp', name) : undefined;
  }

  /** The address without the hostname. */
  get path(): string {
    return `${this.namespace}/${this.name}`;
  }

  /** How the names of its archives begin. The version follows. */
  get archivePrefix(): string {
    return `${this.name}_`;
  }

  /** Returns the name of a version's SHA256SUMS. The names of its signatures begin with it. */
  checksumsName(version: string): string {
    return `${this.archivePrefix}${version}_SHA256SUMS`;
  }

  /** Returns the directory of a version in its publisher's URLs. */
  directoryOf(version: string): string {
    return this.hostname === OPENTOFU ? `v${version}` : version;
  }

  /**
   * Returns the newest version that satisfies all constraints. HashiCorp lists paid editions such as `1.15.0+ent` beside
   * `1.15.0`, so an edition is chosen only when a constraint names it.
   * @throws INVALID_ADDRESS
   */
  newestOf(versions: readonly Version[], constraints: readonly string[]): Version | undefined {
    const wanted = editionOf(constraints.join(','));
    const ofEdition = versions.filter((version) => editionOf(version) === wanted);
    return newestOf(ofEdition, constraints);
  }

  toString(): string {
    return `${this.hostname}/${this.path}`;
  }
}

/** The two CLIs that run `init`. */
export const CLIS = { terraform: Cli.TERRAFORM, tofu: Cli.TOFU };

/** Returns the name of a CLI's command: users also write `opentofu` for `tofu`. */
export function commandName(name: string): string {
  return name === 'opentofu' ? Cli.TOFU.name : name;
}

/** These names mean a CLI even where they could also name a provider, as in a warm list without sections. */
export const WELL_KNOWN_CLIS: readonly string[] = ['terraform', 'tofu', 'opentofu', 'packer', 'sentinel', 'tfpolicy'];

/** Returns the edition in a version or in constraints, such as `+ent` or `+ent.hsm`; empty for the usual one. */
export function editionOf(text: string): string {
  return /\+[\w.-]+/.exec(text)?.[0] ?? '';
}
