import type { Router } from 'express';
import { Provider } from '../../address/address.ts';
import { type Archive, identifyProgram, type Program, parseProgram } from '../../address/archive.ts';
import { CLIS, Cli } from '../../address/cli.ts';
import { HeadStarts } from '../../cache/head-starts.ts';
import { LarderError } from '../../common/errors.ts';
import { type Access, clientOf } from '../../http/access.ts';
import { type Door, urlsOfService } from '../../http/door.ts';
import { openForRequest } from '../../http/open.ts';
import type { Route } from '../../http/route.ts';
import { transferPartsOf } from '../../http/transfer.ts';
import { withCooldown } from '../../mirror/cooldown-check.ts';
import type { View } from '../../mirror/view.ts';
import { type Client, OPERATOR } from '../../policy/identity/client.ts';
import { listClis } from '../../settings/clis.ts';
import { type StoredFile, StoredFiles } from '../../storage/stored-files.ts';
import { connectionSteps } from '../../upstream/doctor/connection-steps.ts';
import type { Examination, Outcome, Step } from '../../upstream/doctor/examination.ts';
import {
  type Damage,
  type DoctorParts,
  type Expected,
  type Kind,
  prepareRepair,
  type SharedParts,
  type Versioned,
} from '../kind.ts';
import { cliReleases } from './cli-protocol.ts';
import { CliPublisher } from './cli-publisher.ts';
import { ownProviderLayout, parseArchivePath, providerLayout } from './layout.ts';
import { legacyNames } from './legacy-names.ts';
import { MIRROR_AT_ROOT } from './mirror-at-root.ts';
import { MirroredProvider, type ProviderParts } from './mirrored-provider.ts';
import { networkMirror } from './network-mirror-protocol.ts';
import { ociRegistry, sendToOci } from './oci-protocol.ts';
import { ProviderAtRegistry } from './origin.ts';
import { publishRoutes } from './own/publish-routes.ts';
import { createPublishedOrigin, PublishedProvider, RESTORE_HINT } from './own/published-provider.ts';
import { OwnProviderFiles } from './own/stored.ts';
import { archivesInCatalog, listProviderWarnings } from './own/warnings.ts';
import type { OpenProvider } from './params.ts';
import { providerRegistry } from './registry-protocol.ts';
import { setupProviders } from './setup-protocol.ts';
import { providerTransferRoutes } from './transfer-routes.ts';
import { providerUploadRoutes } from './upload-routes.ts';

/** Prefetched releases are kept this long, because `init` reads dozens of lists before its first release. */
const NEXT_RELEASES = { holdMs: 20_000, limit: 64 };
/** The User-Agent of an inner mirror that would hand a private provider to its anonymous clients. */
const LARDER_BEFORE_06 = /^Larder\/0\.[0-5]\./;
const HASH_FILE = /^(?:h1:\S{44}|zh:\S{64})$/;

/** Providers, and the CLIs, whose releases have the same form. */
export class Providers implements Kind {
  static readonly layout = providerLayout;
  static readonly ownLayout = ownProviderLayout;

  /** Checks the publishers of the CLIs. Registries have modules too, so `doctor` checks them itself. */
  static examinations({ config, upstreamClient, upstreams }: DoctorParts): Examination[] {
    const mirrored = listClis(config.clis);
    return Object.values(CLIS)
      .filter((main) => mirrored.includes(main))
      .map((main) => {
        const upstream = upstreams.get(main.hostname);
        const list = async (cli: Cli): Outcome => {
          const { versions } = await new CliPublisher(upstreamClient, upstream, cli).versions();
          return `${versions.length} of ${cli.name} are listed`;
        };
        const { fileHost } = new CliPublisher(upstreamClient, upstream, main);
        const steps: Step[] = [...connectionSteps(upstreamClient, upstream, fileHost), ['releases', () => list(main)]];
        const products = mirrored.filter((cli) => cli.hostname === main.hostname && cli !== main);
        const targets = products.map((cli): Step => [`releases of ${cli.name}`, () => list(cli)]);
        return withCooldown({ subject: main.hostname, steps, targets }, config, upstreamClient, upstream);
      });
  }

  readonly doors: readonly Door[];
  readonly stored: StoredFiles;
  readonly ownStored: StoredFiles;
  readonly versioned: Versioned<MirroredProvider> = {
    identify: (text) => (text.split('/').length === 3 ? `${parseProgram(text)}` : undefined),
    open: (address, view) => this.open(parseProgram(address), view),
  };
  private readonly parts: SharedParts & ProviderParts;
  /** The CLIs that have routes. `terraform` and `tofu` always do, so that clients learn when they are not mirrored. */
  private readonly clis: readonly Cli[];

  constructor(parts: SharedParts) {
    this.parts = { ...parts, nextReleases: new HeadStarts(NEXT_RELEASES) };
    this.stored = new StoredFiles(providerLayout, parts.catalog);
    this.ownStored = new OwnProviderFiles(parts.catalog, parts.ownNamespaces.providers);
    this.clis = [...new Set([...Object.values(CLIS), ...listClis(parts.config.clis)])];
    this.doors = [
      { label: 'clis', urls: new RegExp(`^/(?:opentofu|${this.clis.map(({ name }) => name).join('|')})/`) },
      { label: 'oci', urls: /^\/v2\/(?:$|providers(?:\/[^/]+){3}\/(?:tags|manifests|blobs)\/)/, sendError: sendToOci },
      { label: 'mirror', urls: /^(?:\/get\/[^/]+)?\/providers\// },
      { label: 'mirror', urls: MIRROR_AT_ROOT },
      { label: 'registry', urls: urlsOfService('providers') },
    ];
  }

  /** @throws NOT_ALLOWED when its registry is not mirrored, or another refusal of the policy */
  open(address: Program, view: View): MirroredProvider {
    const { parts } = this;
    const program = identifyProgram(address); // a list of providers may name a CLI by its address
    const { providers } = parts.ownNamespaces;
    const name = `${program}`;
    if (program instanceof Provider && providers.isPublishedHere(name)) return this.openPublished(program, view);
    const layout = providers.find(name) || providers.isPrivate(name) ? ownProviderLayout : providerLayout;
    const upstream = { ...parts.upstreams.get(program.hostname, view.client?.token), isOptional: view.isOptional };
    const origin =
      program instanceof Cli
        ? new CliPublisher(parts.upstreamClient, upstream, program)
        : new ProviderAtRegistry(parts, upstream, program);
    return new MirroredProvider(parts, view, layout, origin, program);
  }

  private openPublished(provider: Provider, view: View): PublishedProvider {
    return new PublishedProvider(this.parts, view, ownProviderLayout, createPublishedOrigin(provider), provider);
  }

  protocols(access: Access): Record<string, Router> {
    const { views, files, policy } = this.parts;
    const openFor = (client: Client, program: Program): MirroredProvider => this.open(program, views.for(client));
    const open: OpenProvider = (res, program) => {
      const provider = openFor(clientOf(res), program);
      if (provider.isPrivate && LARDER_BEFORE_06.test(res.req.get('user-agent') ?? ''))
        throw new LarderError('FORBIDDEN', 'Larder before 0.6 cannot keep a provider private', { hint: 'upgrade it' });
      return openForRequest(res, provider);
    };
    return {
      '/providers/:hostname/:namespace/:type': networkMirror(open, access),
      '/registry/:hostname/v1/providers/-/:type': legacyNames(this.parts, open, openFor),
      '/registry/:hostname/v1/providers/:namespace/:type': providerRegistry(open, access),
      ...Object.fromEntries(this.clis.map((cli) => [`/${cli.name}`, cliReleases(cli, open, access)])),
      '/opentofu/opentofu/releases/download': cliReleases(CLIS.tofu, open, access),
      '/setup/providers': setupProviders(this.parts, openFor),
      '/v2': ociRegistry(open, files, policy),
    };
  }

  adminRoutes(): Route[] {
    const parts = transferPartsOf(this.parts, (program: Program, view) => this.open(program, view));
    const { ownNamespaces, views } = this.parts;
    return [
      ...providerTransferRoutes(parts, ownNamespaces.providers),
      ...providerUploadRoutes(parts),
      ...publishRoutes(this.parts, (provider) => this.openPublished(provider, views.for(OPERATOR))),
    ];
  }

  /** The hash file has the `h1:` hash, so the SHA-256 comes from the release. */
  async readExpected(file: StoredFile, hashFile: string | undefined, actual: string): Promise<Expected> {
    const { mirrored, version, build } = this.openStored(file);
    const sha256 = await mirrored.findExpectedSha256(version, build, actual);
    return { sha256, isHashValid: HASH_FILE.test(hashFile?.trim() ?? '') };
  }

  async repair(file: StoredFile, damage: Damage): Promise<void> {
    const { mirrored, version, build } = this.openStored(file);
    if (damage === 'damaged' && mirrored instanceof PublishedProvider)
      throw new LarderError('INTEGRITY', 'no registry has it, so it stays as it is', { hint: RESTORE_HINT });
    await prepareRepair(this.parts, file, damage);
    await (await mirrored.findArchive(version, build)).store();
  }

  async listWarnings(): Promise<string[]> {
    const { config, ownNamespaces, catalog, stateStore } = this.parts;
    if (stateStore.failure) return []; // `status` reports that, and must not wait for the store
    return listProviderWarnings(config, ownNamespaces.providers, await archivesInCatalog(catalog));
  }

  private openStored({ path }: StoredFile): Archive & { mirrored: MirroredProvider } {
    const archive = parseArchivePath(path);
    if (!archive) throw new LarderError('INVALID_ADDRESS', `${path} is no archive of a provider`);
    return { ...archive, mirrored: this.open(archive.program, this.parts.views.forMaintenance()) };
  }
}
