/** Upgrades the seal, pins, first-seen dates and the certificate authority. Keeps what 0.2 has set since. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import * as z from 'zod';
import { parsePatterns } from '../../address/pattern.ts';
import { explain, LarderError, unlessThrown } from '../../common/errors.ts';
import { parseDisposable } from '../../common/json.ts';
import type { Logger } from '../../common/logger.ts';
import { moduleLayout } from '../../kinds/modules/layout.ts';
import { providerLayout } from '../../kinds/providers/layout.ts';
import type { Files } from '../../storage/files.ts';
import type { Metadata } from './metadata.ts';

const sealSchema = z.object({ sealed: z.boolean(), revision: z.number(), changedAt: z.string(), by: z.string() });
const pinsSchema = z.array(z.string());
const datesSchema = z.record(z.string(), z.number());

/** Seals the store if 0.1 was sealed, unless somebody has changed the seal later. */
export async function upgradeSeal(files: Files, local: Files, metadata: Metadata): Promise<void> {
  const text = await local.readText('seal.json');
  const [latest] = [text, ...metadata.filter(([key]) => key === 'seal').map(([, json]) => json)]
    .flatMap((json) => parseDisposable(sealSchema, json) ?? [])
    .sort((a, b) => b.revision - a.revision || Number(b.sealed) - Number(a.sealed));
  const isSealed = latest?.sealed ?? text !== undefined; // a damaged file sealed 0.1, too
  if (!isSealed) return;
  const sealedAt = latest ? Date.parse(latest.changedAt) : 0;
  for await (const { path, modifiedAt } of files.walk('state')) {
    if (path === 'state/seal.json' && modifiedAt > sealedAt) return;
  }
  await files.writeText(
    'state/seal.json',
    JSON.stringify({ sealed: true, changedAt: latest?.changedAt, by: latest?.by }),
  );
}

/** @throws STORAGE when the pins are damaged, because what they protect would be evicted */
export async function upgradePins(files: Files): Promise<void> {
  const text = await files.readText('pins.json');
  if (text === undefined) return;
  const damaged = (path: string, reason = 'it is not a list of pins'): LarderError =>
    new LarderError('STORAGE', `${path} in the store is damaged: ${reason}`, { hint: 'correct it or remove it' });
  const old = parseDisposable(z.object({ pins: pinsSchema }), text)?.pins.map((pin) => pin.replace('@', ' '));
  const current = parseDisposable(pinsSchema, (await files.readText('state/pins.json')) ?? '[]');
  if (!old || !current) throw damaged(old ? 'state/pins.json' : 'pins.json');
  try {
    parsePatterns(old);
  } catch (error) {
    throw damaged('pins.json', explain(error));
  }
  await files.writeText('state/pins.json', JSON.stringify([...new Set([...old, ...current])]));
}

export async function upgradeFirstSeen(files: Files, metadata: Metadata): Promise<void> {
  for (const [key, json] of metadata) {
    const [, address] = /^first-seen:([^/.][^/]*(?:\/[^/.]+){2,3})$/.exec(key) ?? [];
    if (address === undefined) continue;
    const layout = address.split('/').length === 3 ? providerLayout : moduleLayout;
    await mergeFirstSeen(files, `${layout.directoryOf(address)}/first-seen.json`, json);
  }
}

/** Adds dates to the record at the path in lower case. The later date wins, so that no cooldown gets shorter. */
export async function mergeFirstSeen(files: Files, path: string, json: string | undefined): Promise<void> {
  const added = parseDisposable(datesSchema, json);
  if (!added || Object.keys(added).length === 0) return; // a record without dates counts as damaged
  const dates = parseDisposable(datesSchema, await files.readText(path.toLowerCase())) ?? {};
  for (const [version, date] of Object.entries(added)) dates[version] = Math.max(date, dates[version] ?? 0);
  await files.writeText(path.toLowerCase(), JSON.stringify(dates));
}

/** Keeps the authority that clients trust, unless 0.2 or another replica has stored one. */
export async function upgradeAuthority(files: Files, local: Files, logger: Logger): Promise<void> {
  const [key, certificate = ''] = await Promise.all([local.readText('tls/ca.key'), local.readText('tls/ca.pem')]);
  if (key === undefined) return;
  const pair = key + certificate;
  if (isPair(key, certificate)) {
    if ((await files.createText('state/authority.pem', pair)) === pair) return;
    await local.writeText('tls/ca-0.1.pem', certificate); // the start replaces ca.pem
  }
  logger.warn('the certificate authority of 0.1 is replaced by another one', {
    hint: 'give clients the new tls/ca.pem, or write tls/ca.key and the old ca.pem into state/authority.pem',
  });
}

function isPair(key: string, certificate: string): boolean {
  return unlessThrown(() => new X509Certificate(certificate).checkPrivateKey(createPrivateKey(key))) ?? false;
}
