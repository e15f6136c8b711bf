import { readFile } from 'node:fs/promises';
import type { AgentOptions, Agent as HttpAgent } from 'node:http';
import type { Agent as HttpsAgent } from 'node:https';
import { S3, type S3ClientConfig, type S3ServiceException } from '@aws-sdk/client-s3';
import { describeConnectionError, isUnknownAuthority } from '../common/connection-errors.ts';
import { hasCode, LarderError } from '../common/errors.ts';
import { decodeText } from '../common/text.ts';
import type { Config } from '../settings/schema.ts';

/** Is called for each new connection, with the name that is looked up for it. */
type OnConnect = (name: string) => void;

export type BucketSettings = Config['s3'] & {
  /** Creates HTTP agents that use the egress proxy and the trusted CAs. Without this, the SDK connects directly. */
  readonly createAgents?: (
    pool: AgentOptions,
    timeoutMs: number,
    onConnect?: OnConnect,
  ) => { httpAgent: HttpAgent; httpsAgent: HttpsAgent };
};

/** Each download needs its own connection. Idle connections never time out, so only a few are kept. */
const POOL = { keepAlive: true, maxSockets: Number.POSITIVE_INFINITY, maxFreeSockets: 32 };

// On Node.js 20, the SDK would otherwise print a plain-text deprecation warning into the log.
process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';

const CONNECT_MS = 1_500;
/** Shorter than CONNECT_MS, so that the error blames the proxy when the proxy does not respond. */
const PROXY_MS = CONNECT_MS - 100;
/** The timeout for large requests, such as one part of an upload. */
const SLOW_MS = 60_000;

/** Advice for the operator, by error code. */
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

/** Creates the S3 client. For settings that are not given, the SDK uses its usual sources, such as AWS_REGION. */
export function createBucketClient(settings: BucketSettings, maxAttempts: number, onConnect?: OnConnect): S3 {
  const { endpoint, pathStyle } = settings;
  const region = settings.region ?? (endpoint && findRegion());
  const credentials = credentialsOf(settings);
  const agents = settings.createAgents?.(POOL, PROXY_MS, onConnect) ?? { httpAgent: POOL, httpsAgent: POOL };
  const requestHandler = {
    connectionTimeout: CONNECT_MS,
    requestTimeout: SLOW_MS,
    throwOnRequestTimeout: true,
    ...agents,
  };
  // The SDK passes these settings to its credential providers. The STS provider uses the client's request handler, but
  // the SSO provider reads only `clientConfig`. The providers for instance and container metadata connect directly.
  const forCredentials = { clientConfig: { requestHandler } };
  return new S3({
    ...forCredentials,
    maxAttempts,
    ...(endpoint && { endpoint }),
    ...(region && { region }),
    ...(credentials && { credentials }),
    forcePathStyle: pathStyle ?? endpoint !== null,
    requestChecksumCalculation: 'WHEN_REQUIRED', // servers other than Amazon's may not support checksums
    responseChecksumValidation: 'WHEN_REQUIRED',
    // With this header, Node.js sends the request line before the agent can rewrite it for a proxy.
    expectContinueHeader: false,
    requestHandler,
  });
}

/** Returns the HTTP status of an error, or undefined if the bucket did not respond. */
export function statusOf(error: unknown): number | undefined {
  return (error as Partial<S3ServiceException>).$metadata?.httpStatusCode;
}

/**
 * Returns an error that names the bucket's error code. The bucket's message may contain account names, so it is kept
 * only as the cause, which goes to the log.
 */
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
  // The SDK calls some connection errors TimeoutError, although their own message is more precise.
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
    const text = await readFile(secretAccessKeyFile).then(decodeText, (cause) => {
      throw new LarderError('STORAGE', 's3.secretAccessKeyFile cannot be read', { cause });
    });
    // The SDK reloads credentials that expire within five minutes, so it reads the file again after a second.
    return { accessKeyId, secretAccessKey: text.trim(), expiration: new Date(Date.now() + 301_000) };
  };
}
