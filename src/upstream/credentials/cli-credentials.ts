import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { LRUCache } from 'lru-cache';
import * as z from 'zod';
import { parseHostname } from '../../address/address.ts';
import { homeOf } from '../../common/environment.ts';
import { LarderError } from '../../common/errors.ts';
import type { Logger } from '../../common/logger.ts';
import { upTo } from '../../common/remember.ts';
import { decodeText } from '../../common/text.ts';
import { type ConfigFile, lineOf } from '../../terraform/input.ts';

const HELPER_TIMEOUT_MS = 10_000;
const HELPER_TOKEN_MS = 60_000;

/** The schema of blocks by their label. HCL's native syntax gives a list for each label, and the last block wins. */
function blocks<Block extends z.ZodType>(block: Block) {
  return z
    .record(
      z.string(),
      z.preprocess((value) => [value].flat().at(-1), block),
    )
    .default({});
}

const credentials = z.object({
  token: z
    .string()
    .regex(/^(?!.*\$\{)[!-~]+$/)
    .optional(),
});
const cliConfig = z.object({
  credentials: blocks(credentials),
  credentials_helper: blocks(z.object({ args: z.array(z.string()).default([]) })),
});

interface Sources {
  readonly tokens: ReadonlyMap<string, string | undefined>;
  readonly helper: readonly [name: string, { args: string[] }] | undefined;
}

/** The tokens of registries in a configuration file of OpenTofu or Terraform, and from its credentials helper. */
export class CliCredentials {
  private text: string | undefined;
  private sources: Promise<Sources> = Promise.resolve({ tokens: new Map(), helper: undefined });
  private readonly fromHelper = new LRUCache<string, z.infer<typeof credentials>, NonNullable<Sources['helper']>>({
    ...upTo(1_000),
    ttl: HELPER_TOKEN_MS,
    ignoreFetchAbort: true,
    fetchMethod: (hostname, _old, { context: [name, { args }] }) => askHelper(name, args, hostname, this.variables),
  });

  constructor(
    private readonly file: string,
    private readonly toJson: (file: ConfigFile) => Promise<unknown>,
    private readonly variables: NodeJS.ProcessEnv,
    private readonly logger: Logger,
  ) {}

  /** Reads the file if it has changed. After an error, its previous tokens stay in use. @throws INVALID_REQUEST */
  async read(): Promise<void> {
    const text = decodeText(await readFile(this.file));
    if (text === this.text) return;
    const [previous, parsed] = [this.sources, this.parse(text)];
    this.text = text;
    this.sources = parsed.catch(() => previous);
    await parsed;
    this.fromHelper.clear();
  }

  /** @throws UPSTREAM_UNREACHABLE when the helper fails, which is not the same as having no token */
  async findToken(hostname: string): Promise<string | undefined> {
    await this.read().catch((error) =>
      this.logger.warn('upstreams.cliConfig cannot be used; its old tokens stay', { error }),
    );
    const { tokens, helper } = await this.sources;
    if (tokens.has(hostname) || !helper) return tokens.get(hostname);
    return (await this.fromHelper.fetch(hostname, { context: helper }))?.token;
  }

  private async parse(text: string): Promise<Sources> {
    try {
      const path = /^\s*\{/.test(text) ? 'cli.tfrc.json' : 'cli.tfrc';
      const parsed = cliConfig.parse(await this.toJson({ path, text }));
      const tokens = Object.entries(parsed.credentials).map(
        ([host, { token }]) => [parseHostname(host), token] as const,
      );
      return { tokens: new Map(tokens), helper: Object.entries(parsed.credentials_helper)[0] };
    } catch (error) {
      const line = lineOf(error); // the message is left out, because it may quote a token
      throw new LarderError(
        'INVALID_REQUEST',
        `${this.file}${line ? `:${line}` : ''}: this is no valid CLI configuration`,
        {
          hint: 'write blocks like credentials "HOST" { token = "TOKEN" }, without variables',
        },
      );
    }
  }
}

/** Runs a helper from where the CLIs look for it, or from PATH. It sees none of the mirror's secrets. */
async function askHelper(
  name: string,
  args: string[],
  hostname: string,
  variables: NodeJS.ProcessEnv,
): Promise<z.infer<typeof credentials>> {
  const program = `terraform-credentials-${name}`;
  const plugins = join(homeOf(variables), '.terraform.d/plugins');
  const platform = `${process.platform}_${process.arch.replace('x64', 'amd64')}`;
  const env = { HOME: homeOf(variables), PATH: [plugins, join(plugins, platform), variables['PATH']].join(delimiter) };
  try {
    const options = { env, timeout: HELPER_TIMEOUT_MS, killSignal: 'SIGKILL', maxBuffer: 65_536 } as const;
    const { stdout } = await promisify(execFile)(program, [...args, 'get', hostname], options);
    return credentials.parse(JSON.parse(stdout));
  } catch (error) {
    const { code, killed } = error as { code?: string | number; killed?: boolean };
    const failure = code ? `failed (${code})` : 'gave no valid answer';
    throw new LarderError('UPSTREAM_UNREACHABLE', `${program} ${killed ? 'took too long' : failure} for ${hostname}`, {
      hint: 'check the credentials_helper of upstreams.cliConfig',
    });
  }
}
