import type { IncomingMessage } from 'node:http';
import express, { Router } from 'express';
import { parseVersion } from '../../address/version.ts';
import { exportedVersionSchema } from '../../mirror/mirrored-module.ts';
import type { Mirror } from '../../operations/plan.ts';
import { releaseSchema } from '../../upstream/provider-registry.ts';
import { recordEvent } from '../access.ts';
import {
  archiveIn,
  bodyOf,
  type ModuleParams,
  moduleIn,
  type ProviderParams,
  providerIn,
  type WithFile,
  type WithVersion,
} from '../params.ts';

/**
 * Carries releases, archives and packages from one mirror to another. An archive is compared with its release, so that
 * one comes first.
 */
export function adminFiles({ openProvider, openModule }: Mirror): Router {
  const router = Router();
  const provider = '/providers/:hostname/:namespace/:type';
  const module = '/modules/:hostname/:namespace/:name/:system';
  const json = express.json({ limit: '8mb' });

  router.get<ProviderParams & WithVersion>(`${provider}/:version.release.json`, async (req, res) => {
    const { value } = await openProvider(providerIn(req.params)).release(parseVersion(req.params.version));
    res.json(value);
  });
  router.put<ProviderParams & WithVersion>(`${provider}/:version.release.json`, json, async (req, res) => {
    const opened = openProvider(providerIn(req.params));
    await opened.importRelease(parseVersion(req.params.version), bodyOf(req, releaseSchema));
    res.json({});
  });
  router.put<ProviderParams & WithFile>(`${provider}/:file`, async (req, res) => {
    const { provider, version, platform } = archiveIn(req.params);
    const archive = await openProvider(provider).findArchive(version, platform, uploadIn(req));
    await archive.store();
    recordEvent(res, 'changed');
    res.json({});
  });

  router.get<ModuleParams & WithVersion>(`${module}/:version.json`, async (req, res) => {
    res.json(await openModule(moduleIn(req.params)).locate(parseVersion(req.params.version)));
  });
  router.put<ModuleParams & WithVersion>(`${module}/:version.json`, json, async (req, res) => {
    const opened = openModule(moduleIn(req.params));
    await opened.importVersion(parseVersion(req.params.version), bodyOf(req, exportedVersionSchema));
    res.json({});
  });
  router.put<ModuleParams & { package: string }>(`${module}/:package.tar.gz`, async (req, res) => {
    const found = await openModule(moduleIn(req.params)).findPackage(req.params.package, uploadIn(req));
    await found.store();
    recordEvent(res, 'changed');
    res.json({});
  });

  return router;
}

function uploadIn(req: IncomingMessage) {
  return { body: req, offset: 0, size: Number(req.headers['content-length']) || undefined };
}
