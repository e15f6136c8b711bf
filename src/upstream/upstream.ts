/** A registry that may be asked, as configured. */
export interface Upstream {
  /** With the port unless it is 443. */
  readonly hostname: string;
  /** Of a git host: its name, which `status` shows apart from a registry of the same name. */
  readonly gitHost?: string;
  /** The bearer token for this host and port alone. */
  readonly token: () => Promise<string | undefined>;
  /** Calls `send`, and calls it again if the host has refused a token that is very new or can be renewed. */
  readonly retryRefusedToken?: <T>(send: () => Promise<T>, signal: AbortSignal) => Promise<T>;
  /** Names the credential that `token` comes from, where a host may get several. Each has pauses of its own. */
  readonly credentialName?: string;
  /** Set for a request that is only made to pass a client's request on. Its response pauses nobody. */
  readonly startsNoPause?: boolean;
  /** Whether a URL is asked for again without the token when an IP allow list has refused that. */
  readonly isPublic?: (url: URL) => boolean;
  /** Returns the Authorization header for archives, SHA256SUMS and signatures at `HOST` or `HOST:PORT`. */
  readonly archiveLogin?: (host: string) => Promise<string | undefined>;
  /** Of a host that is no registry: the setting that gives it credentials, for errors. */
  readonly loginSetting?: string;
  /** Of a host that is no registry: the Accept header. */
  readonly accept?: string;
  /** Is asked in place of a document to find out whether the host is back, because other requests are rationed. */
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
  /** Who is asked instead, without a slash at the end. */
  readonly url?: string | undefined;
  /** Stands for the discovery document, as a `host` block does for the CLIs. */
  readonly services?: Readonly<Record<string, unknown>> | undefined;
  /** False when it is not asked when its versions were published. */
  readonly dates?: boolean | undefined;
  /** Of a CLI's publisher: the file with its public key. */
  readonly key?: string | undefined;
}

/** In PEM format. */
export interface Certificates {
  /** Trusted in addition to the public authorities. */
  readonly ca: string | undefined;
  /** The client's own. */
  readonly cert: string | undefined;
  readonly key: string | undefined;
}

/** Returns whether a file may get the registry's token when the registry asks for that. @param api a URL of its API */
export function isOwnFile({ hostname, url = `https://${hostname}` }: Upstream, api: URL, file: URL): boolean {
  return [new URL(url).host, api.host].includes(file.host);
}
