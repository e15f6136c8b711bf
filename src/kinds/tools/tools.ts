import type { Router } from 'express';
import { HASHICORP } from '../../address/cli.ts';
import { isToolAddress, TOOL_HOST, Tool, ToolList } from '../../address/tool.ts';
import type { Version } from '../../address/version.ts';
import { LarderError } from '../../common/errors.ts';
import { MISE_API } from '../../connect/mise.ts';
import { type Access, clientOf } from '../../http/access.ts';
import type { Door } from '../../http/door.ts';
import { openForRequest } from '../../http/open.ts';
import type { Route } from '../../http/route.ts';
import { transferPartsOf } from '../../http/transfer.ts';
import type { ReplacementUrl } from '../../mirror/outer-blocks.ts';
import type { View } from '../../mirror/view.ts';
import { listClis } from '../../settings/clis.ts';
import type { Config } from '../../settings/schema.ts';
import { splitPath } from '../../storage/listing.ts';
import { type StoredFile, StoredFiles } from '../../storage/stored-files.ts';
import { type Damage, type Expected, type Kind, prepareRepair, type SharedParts, type Versioned } from '../kind.ts';
import type { Providers } from '../providers/providers.ts';
import { productApi, releaseApi } from './api-protocol.ts';
import { releaseDownloads } from './download-protocol.ts';
import { API_HOST, GitHub, githubUpstream } from './github.ts';
import { examineGitHub } from './github-checks.ts';
import { parseAssetName, toolLayout } from './layout.ts';
import { MirroredTool, type ToolParts } from './mirrored-tool.ts';
import { ToolAtGitHub } from './origin.ts';
import type { OpenTool } from './params.ts';
import { setupTools } from './setup-protocol.ts';
import { toolTransferRoutes } from './transfer-routes.ts';

/** Multiplies `freshness.versions` if there is no token. By default a tool then uses 2 of the 60 hourly requests. */
const RATIONED_FRESHNESS = 6;

/** The release files of the GitHub repositories that an operator has listed. */
export class Tools implements Kind {
  static readonly layout = toolLayout;
  static readonly examinations = examineGitHub;
  static readonly ownsTarget = isToolAddress;

  /** `tools.github.url` always names another Larder, because nothing else can replace GitHub. */
  static listReplacementUrls({ tools: { github } }: Config): ReplacementUrl[] {
    const { url } = github;
    return url ? [{ hostname: TOOL_HOST, url, outer: { root: url, upstream: githubUpstream(github) } }] : [];
  }

  readonly doors: readonly Door[] = [{ label: 'tools', urls: /^(?:\/get\/[^/]+)?\/tools\// }];
  readonly stored: StoredFiles;
  readonly versioned: Versioned<MirroredTool> = {
    identify: (text) => (isToolAddress(text) ? `${Tool.parse(text)}` : undefined),
    open: (address, view) => this.open(Tool.parse(address), view),
  };
  private readonly github: GitHub;
  private readonly parts: SharedParts & ToolParts;

  /** @param providers has the CLIs, which the set-up scripts install together with tools */
  constructor(
    parts: SharedParts,
    private readonly providers: Providers,
  ) {
    const { tools, freshness } = parts.config;
    this.github = new GitHub(parts.upstreamClient, tools);
    const versions = freshness.versions * (this.github.isRationed ? RATIONED_FRESHNESS : 1);
    const refreshAfterMs = versions - freshness.versions;
    this.parts = { ...parts, tools: new ToolList(tools), freshness: { ...freshness, versions }, refreshAfterMs };
    this.stored = new StoredFiles(toolLayout, parts.catalog);
  }

  /** @throws NOT_ALLOWED when it is not listed, or another refusal of the policy */
  open(tool: Tool, view: View): MirroredTool {
    const { parts } = this;
    const origin = new ToolAtGitHub(this.github, tool, parts.tools.isPrivate(`${tool}`), parts.timing);
    return new MirroredTool(parts, view, toolLayout, origin, tool);
  }

  protocols(access: Access): Record<string, Router> {
    const open: OpenTool = (res, tool) => openForRequest(res, this.open(tool, this.parts.views.for(clientOf(res))));
    const products = listClis(this.parts.config.clis)
      .filter(({ hostname }) => hostname === HASHICORP)
      .map((cli) => [
        `${MISE_API}/products/${cli.name}`,
        productApi((res) => openForRequest(res, this.providers.open(cli, this.parts.views.for(clientOf(res))))),
      ]);
    return {
      [`/tools/${TOOL_HOST}/:owner/:name`]: releaseDownloads(open, access),
      [`/tools/${API_HOST}/repos/:owner/:name`]: releaseApi(open, access, 'mirror'),
      [`${MISE_API}/repos/:owner/:name`]: releaseApi(open, access, 'github'),
      ...Object.fromEntries(products),
      '/setup/tools': setupTools(this.parts, (client) => {
        const view = this.parts.views.for(client);
        return (program) => (program instanceof Tool ? this.open(program, view) : this.providers.open(program, view));
      }),
    };
  }

  adminRoutes(): Route[] {
    return toolTransferRoutes(transferPartsOf(this.parts, (tool: Tool, view) => this.open(tool, view)));
  }

  async readExpected(file: StoredFile, hashFile: string | undefined, actual: string): Promise<Expected> {
    const { mirrored, version, name } = this.openStored(file);
    const sha256 = await mirrored.findExpectedSha256(version, name, actual);
    return { sha256, isHashValid: sha256 !== undefined && hashFile?.trim() === sha256 };
  }

  async repair(file: StoredFile, damage: Damage): Promise<void> {
    const { mirrored, version, name } = this.openStored(file);
    await prepareRepair(this.parts, file, damage);
    mirrored.refuseIfUnlisted(version);
    await (await mirrored.findFile(version, name)).store();
  }

  private openStored({ path, contents }: StoredFile): { mirrored: MirroredTool; version: Version; name: string } {
    const asset = parseAssetName(splitPath(path)[1]);
    if (!asset) throw new LarderError('INVALID_ADDRESS', `${path} is not the path of a tool's release file`);
    const mirrored = this.open(Tool.parse(contents[0]?.address ?? ''), this.parts.views.forMaintenance());
    return { mirrored, version: asset.version, name: asset.file };
  }
}
