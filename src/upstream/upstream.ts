/** The configuration of a registry, or of another host that the mirror sends requests to. */
export interface Upstream {
  /** With the port unless it is 443. */
  readonly hostname: string;
  /** For a git host: its name, which `status` shows separately from a registry of the same name. */
  readonly gitHost?: string;
  /** The bearer token for this host and port alone. */
  readonly token: () => Promise<string | undefined>;
  /** Calls `send`, and calls it again if the host has refused a token that is very new or can be renewed. */
  readonly retryRefusedToken?: <T>(send: () => Promise<T>, signal: AbortSignal) => Promise<T>;
  /** Names the credential that `token` comes from, where a host may get several. Each has pauses of its own. */
  readonly credentialName?: string;
  /** If set, a rate-limit response to this request does not pause other requests to the host. */
  readonly startsNoPause?: boolean;
  /** Set if no download depends on the request. Its outcome raises no alarm, and starts neither probes nor a pause. */
  readonly isOptional?: boolean | undefined;
  /** Whether a request for this URL is repeated without the token when an IP allow list has refused the token. */
  readonly isPublic?: (url: URL) => boolean;
  /** Returns the Authorization header for archives, SHA256SUMS and signatures at `HOST` or `HOST:PORT`. */
  readonly archiveLogin?: (host: string) => Promise<string | undefined>;
  /** For a host that is not a registry: the setting that gives it credentials. Error hints name it. */
  readonly loginSetting?: string;
  /** For a host that is not a registry: the Accept header. */
  readonly accept?: string;
  /** The URL that is requested to find out whether the host has recovered, if its other URLs are rate-limited. */
  readonly probeUrl?: URL | undefined;
  /** Whether its documents are cached. Their requests then go on after the client's deadline. */
  readonly isCached?: boolean;
  /** Whether the token is the client's own, so that the registry decides what the client may have. */
  readonly forwardsToken: boolean;
  /** @throws UPSTREAM_UNREACHABLE */
  readonly certificates: () => Certificates;
  /** Whether it may be at a private address. */
  readonly privateNetwork: boolean;
  /** `require` refuses releases without a signature, `ignore` checks none. */
  readonly signatures: 'require' | 'verify' | 'ignore';
  /** The replacement URL, which gets the requests instead of `hostname`. It has no trailing slash. */
  readonly url?: string | undefined;
  /** Replaces the discovery document, as a `host` block does for the CLIs. */
  readonly services?: Readonly<Record<string, unknown>> | undefined;
  /** False if the mirror does not request the release dates of versions from this registry. */
  readonly dates?: boolean | undefined;
  /** For the publisher of a CLI: the file with its public key. */
  readonly key?: string | undefined;
}

/** In PEM format. */
export interface Certificates {
  /** Trusted in addition to the public authorities. */
  readonly ca: string | undefined;
  /** The client certificate that the mirror presents. */
  readonly cert: string | undefined;
  readonly key: string | undefined;
}

/** Returns the replacement URL of an upstream, or else the root of its host. */
export function rootUrlOf({ hostname, url = `https://${hostname}` }: Upstream): URL {
  return new URL(url);
}

/** Whether a file is on the registry's own host, and so may get the registry's token. @param api a URL of its API */
export function isOwnFile(upstream: Upstream, api: URL, file: URL): boolean {
  return [rootUrlOf(upstream).host, api.host].includes(file.host);
}
