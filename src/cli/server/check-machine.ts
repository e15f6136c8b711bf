/** What `serve --check` can tell about this machine without writing or listening. A start finds the same by trying. */

import { accessSync, constants, existsSync, readFileSync, statSync } from 'node:fs';
import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import ipaddr from 'ipaddr.js';
import type { Reports } from '../../settings/load.ts';
import type { Config } from '../../settings/schema.ts';
import { ID_FILE } from '../../storage/state-store.ts';

/** The server may run as another user or on another machine, so whatever depends on that is only a warning. */
export function checkMachine(config: Config, reports: Reports): void {
  checkData(resolve(config.data), reports);
  checkStoreId(config, reports);
  if (config.log.audit) checkAuditLog(resolve(config.log.audit), reports);
  if (isForeignAddress(config.listen.host))
    reports.warn(['listen', 'host'], 'this machine does not have this address; write one that it has, or 0.0.0.0');
}

function checkData(data: string, { fail, warn }: Reports): void {
  let existing = data;
  while (!existsSync(existing) && existing !== dirname(existing)) existing = dirname(existing);
  if (!statSync(existing).isDirectory()) fail(['data'], `${existing} is a file; name a directory`);
  else if (!isWritable(existing))
    warn(['data'], `this user may not write to ${existing}; make sure that the server's user can write to ${data}`);
}

function checkStoreId({ storeId, data, s3 }: Config, { fail, skip }: Reports): void {
  if (!storeId) return;
  const path = ['storeId'];
  const directory = resolve(data);
  const fix = 'bring back the mount of that store, or correct storeId';
  if (s3.bucket) skip(path, 'the check does not contact the bucket; larder doctor does');
  else if (!existsSync(directory)) skip(path, `${directory} does not exist here`);
  else {
    try {
      if (readFileSync(join(directory, ID_FILE), 'utf8').trim() !== storeId)
        fail(path, `the store in ${directory} has another ID; ${fix}`);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'ENOENT') fail(path, `${directory} holds no store; ${fix}`);
      else skip(path, `${join(directory, ID_FILE)} cannot be read: ${code}`);
    }
  }
}

function checkAuditLog(file: string, { warn }: Reports): void {
  const path = ['log', 'audit'];
  if (!existsSync(dirname(file))) warn(path, `${dirname(file)} does not exist here; create it, or nothing is recorded`);
  else if (existsSync(file) && statSync(file).isDirectory()) warn(path, `${file} is a directory; name a file in it`);
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

function isForeignAddress(host: string): boolean {
  if (!isIP(host) || !ipaddr.isValid(host)) return false;
  const wanted = ipaddr.process(host.replace(/%.*/, ''));
  if (['unspecified', 'loopback'].includes(wanted.range())) return false;
  const own = Object.values(networkInterfaces()).flatMap((infos = []) => infos);
  return !own.some(({ address }) => ipaddr.process(address).toString() === wanted.toString());
}
