import { TOOL_HOST, ToolList } from '../../address/tool.ts';
import { type Config, readToken } from '../../settings/schema.ts';
import { GITHUB_API } from '../../upstream/credentials/github-credential.ts';
import type { UpstreamClient } from '../../upstream/http-client.ts';
import { readCertificates } from '../../upstream/network/trust.ts';
import type { Upstream } from '../../upstream/upstream.ts';

export const API_HOST = 'api.github.com';

type Answer = Awaited<ReturnType<UpstreamClient['call']>>;

/** The API and the file host of GitHub, or of another Larder that is configured in its place. */
export class GitHub {
  /** Without a slash at the end. */
  readonly apiUrl: string;
  /** `https://github.com`, or its equivalent at the other Larder. */
  readonly filesUrl: string;
  readonly isLarder: boolean;
  /** The name of the setting that the token comes from; undefined without a token. */
  readonly credential: string | undefined;
  /** The upstream for API requests. */
  readonly api: Upstream;
  /** The upstream for downloads of release files, also those that go through the API. */
  readonly files: Upstream;

  constructor(
    readonly client: UpstreamClient,
    tools: Config['tools'],
  ) {
    const { url, token, tokenFile, ca } = tools.github;
    this.isLarder = url !== undefined;
    this.apiUrl = url ? `${url}/tools/${API_HOST}` : GITHUB_API;
    this.filesUrl = url ? `${url}/tools/${TOOL_HOST}` : `https://${TOOL_HOST}`;

    // `tools.github` overrides the setting `github`, whose credential and CA are never used for another Larder.
    const own = githubUpstream(tools.github);
    const inherited = this.isLarder ? own : client.github.upstream;
    if (token || tokenFile) this.credential = 'tools.github.token';
    else if (!this.isLarder && client.github.isSet) this.credential = `${client.github}`;
    const list = new ToolList(tools);
    const common: Upstream = {
      ...(token || tokenFile ? own : inherited),
      isCached: true,
      certificates: (ca ? own : inherited).certificates,
      isPublic: ({ pathname }) => {
        const [, repository] = /^\/repos(\/[^/]+\/[^/]+)/.exec(pathname) ?? [];
        return repository !== undefined && !list.isPrivate(TOOL_HOST + repository);
      },
    };
    const probeUrl = url ? undefined : new URL(`${this.apiUrl}/rate_limit`);
    this.api = { ...common, accept: 'application/vnd.github+json', probeUrl };
    this.files = { ...common, accept: 'application/octet-stream' };
  }

  /** Whether GitHub's anonymous limit of 60 requests an hour applies. Even a 304 response counts against it. */
  get isRationed(): boolean {
    return !this.isLarder && !this.credential;
  }

  /** Calls the API. @param conditions the headers of a conditional request @throws what `UpstreamClient` throws */
  call(url: URL, conditions?: Record<string, string>): Promise<Answer> {
    return this.client.call(this.api, url, conditions);
  }
}

/** Returns the upstream for tools: GitHub, or another Larder that is configured in its place. */
export function githubUpstream(settings: Config['tools']['github']): Upstream {
  const { url, ca } = settings;
  return {
    hostname: TOOL_HOST,
    token: () => readToken(settings, TOOL_HOST),
    loginSetting: 'tools.github.token',
    forwardsToken: false,
    certificates: () => readCertificates('tools.github', { ca }),
    privateNetwork: url !== undefined, // an operator has configured the URL
    signatures: 'verify',
    url,
  };
}
