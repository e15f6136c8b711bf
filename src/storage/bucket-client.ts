import { readFile } from 'node:fs/promises';
import type { AgentOptions, Agent as HttpAgent } from 'node:http';
import type { Agent as HttpsAgent } from 'node:https';
import { S3, type S3ClientConfig, type S3ServiceException } from '@aws-sdk/client-s3';
import { describeConnectionError, isUnknownAuthority } from '../connection-errors.ts';
import { hasCode, LarderError } from '../errors.ts';
import type { Config } from '../settings/schema.ts';

export type BucketSettings = Config['s3'] & {
  /** Creates the agents that follow the egress proxy and the trusted authorities. Without it, the SDK connects directly. */
  readonly createAgents?: (pool: AgentOptions, timeoutMs: number) => { httpAgent: HttpAgent; httpsAgent: HttpsAgent };
};

/** Each client that reads an archive has a connection. Few stay open afterwards, because nothing ends an idle one. */
const POOL = { keepAlive: true, maxSockets: Number.POSITIVE_INFINITY, maxFreeSockets: 32 };

// On Node.js 20, the SDK would write lines of text about its future versions into the log.
process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';

const CONNECT_MS = 1_500;
/** Shorter, so that the error names a proxy that is silent. */
const PROXY_MS = CONNECT_MS - 100;
/** For large requests, such as a part of an upload. */
const SLOW_MS = 60_000;

/** By the code of the error. */
const HINTS: Record<string, string> = {
  AccessDenied: 'allow s3:ListBucket, s3:GetObject, s3:PutObject, s3:DeleteObject and s3:AbortMultipartUpload',
  AuthorizationHeaderMalformed: 'check s3.region or AWS_REGION',
  NoSuchBucket: 'create the bucket, or correct s3.bucket',
  PermanentRedirect: 'check s3.region or AWS_REGION',
  'status 404': 'this is no answer of S3; check s3.endpoint, and the gateway or proxy before the bucket',
};
const AUTHORITY_HINT = 'name the CA of the bucket, or of your proxy, in NODE_EXTRA_CA_CERTS';
const GENERAL_HINT = 'check s3 in the configuration, and the credentials for it';
const NETWORK_HINT = 'check that the bucket is up, and the network on the way to it, s3.endpoint included';
const NO_ANSWER = /^(?:no answer within|its answer stalled|E(?:CONN\w+|TIMEDOUT|\w+UNREACH|NOTFOUND|AI_AGAIN|PIPE)$)/;

/** Creates the client. What the settings leave out, the SDK finds by itself. */
export function createBucketClient(settings: BucketSettings, maxAttempts: number): S3 {
  const { endpoint, pathStyle } = settings;
  const region = settings.region ?? (endpoint && findRegion());
  const credentials = credentialsOf(settings);
  const agents = settings.createAgents?.(POOL, PROXY_MS) ?? { httpAgent: POOL, httpsAgent: POOL };
  const requestHandler = {
    connectionTimeout: CONNECT_MS,
    requestTimeout: SLOW_MS,
    throwOnRequestTimeout: true,
    ...agents,
  };
  // The SDK hands these settings to its providers of credentials. That for STS takes the request handler of the client,
  // that for SSO only this one, and those for the metadata of an instance or container connect directly.
  const forCredentials = { clientConfig: { requestHandler } };
  return new S3({
    ...forCredentials,
    maxAttempts,
    ...(endpoint && { endpoint }),
    ...(region && { region }),
    ...(credentials && { credentials }),
    forcePathStyle: pathStyle ?? endpoint !== null,
    requestChecksumCalculation: 'WHEN_REQUIRED', // others than Amazon may not know them
    responseChecksumValidation: 'WHEN_REQUIRED',
    expectContinueHeader: false, // with it, Node.js writes the request line before an agent can address it to a proxy
    requestHandler,
  });
}

/** Returns the HTTP status of an error; undefined when the bucket did not answer. */
export function statusOf(error: unknown): number | undefined {
  return (error as Partial<S3ServiceException>).$metadata?.httpStatusCode;
}

/** Returns an error with the bucket's own code. Its message may name accounts, so it is only the cause, for the log. */
export function bucketError(bucket: string, cause: unknown): LarderError {
  if (hasCode(cause, 'UPSTREAM_UNREACHABLE'))
    return new LarderError('STORAGE', `the bucket ${bucket} failed: ${cause.message}`, { cause, hint: cause.hint });
  if (cause instanceof LarderError) return cause;
  const { Code, code, name, message } = cause as Error & { Code?: string; code?: string };
  const status = statusOf(cause);
  const reason = Code ?? code ?? (status ? `status ${status}` : message);
  const isDown = NO_ANSWER.test(reason) || name === 'TimeoutError' || (status ?? 0) >= 500;
  const otherHint = isUnknownAuthority(reason) ? AUTHORITY_HINT : GENERAL_HINT;
  const hint = HINTS[reason] ?? (isDown ? NETWORK_HINT : otherHint);
  // The SDK also names an error TimeoutError whose own message says more.
  const said = (code && !Code && describeConnectionError(cause)) || reason;
  return new LarderError('STORAGE', `the bucket ${bucket} failed: ${said}`, { cause, hint });
}

/** Returns the region for a server other than Amazon's. Most of them ignore it, but the SDK needs one. */
function findRegion(): string {
  return process.env['AWS_REGION'] || process.env['AWS_DEFAULT_REGION'] || 'us-east-1';
}

function credentialsOf({
  accessKeyId,
  secretAccessKey,
  secretAccessKeyFile,
}: Config['s3']): S3ClientConfig['credentials'] {
  if (!accessKeyId) return undefined;
  if (!secretAccessKeyFile) return { accessKeyId, secretAccessKey: secretAccessKey ?? '' };
  return async () => {
    const text = await readFile(secretAccessKeyFile, 'utf8').catch((cause) => {
      throw new LarderError('STORAGE', 's3.secretAccessKeyFile cannot be read', { cause });
    });
    // The SDK asks again for keys that expire within five minutes.
    return { accessKeyId, secretAccessKey: text.trim(), expiration: new Date(Date.now() + 301_000) };
  };
}
