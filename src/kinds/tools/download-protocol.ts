import { Router } from 'express';
import { type Platform, parsePlatform } from '../../address/address.ts';
import type { Version } from '../../address/version.ts';
import { hasCode, LarderError } from '../../common/errors.ts';
import type { Access } from '../../http/access.ts';
import { sendArtifact } from '../../http/send.ts';
import { downloadPath, type OpenTool, type ToolParams, toolIn, versionIn } from './params.ts';

const STALE = '110 - "Response is Stale"';

/** Serves release files in the layout of github.com, a version list for tenv, and a one-line lookup for scripts. */
export function releaseDownloads(open: OpenTool, access: Access): Router {
  const router = Router({ mergeParams: true });

  router.get<ToolParams>('/releases/download', async (req, res) => {
    const { value, stale } = await (await open(res, toolIn(req.params))).listReleases();
    // tenv reads the first number in each link as a version, so it cannot recognize a prerelease without a suffix.
    const links = value
      .filter(({ version, isPrerelease }) => !isPrerelease || version.includes('-'))
      .map(({ published: tag }) => `<a href="${tag}/">${tag}</a><br>\n`);
    if (stale) res.set('Warning', STALE);
    res.set('Cache-Control', 'no-cache').send(links.join(''));
  });

  router.get<ToolParams & { tag: string; file: string }>('/releases/download/:tag/:file', async (req, res) => {
    const tool = toolIn(req.params);
    const file = await (await open(res, tool)).findFile(versionIn(tool, req.params.tag), req.params.file);
    // A release may have a web page among its files, which must not run at the mirror's origin.
    res.set('X-Content-Type-Options', 'nosniff');
    // Checksums do not count as a download of the tool.
    if (file.content) return void res.type('bin').set('Cache-Control', 'no-cache').send(file.content);
    res.set('Larder-Verified-By', file.proof);
    await sendArtifact(req, res, file, 'application/octet-stream');
  });

  router.get<ToolParams & { file: string }>('/releases/latest/download/:file', async (req, res) => {
    const tool = toolIn(req.params);
    const { published: tag } = await (await open(res, tool)).findLatest();
    const path = downloadPath(tool, tag, encodeURIComponent(req.params.file));
    res.set('Cache-Control', 'no-cache').redirect(access.origin(req) + path);
  });

  router.get<ToolParams & { platform: string; wanted: string }>('/platforms/:platform/:wanted', async (req, res) => {
    const { wanted } = req.params;
    const [tool, platform] = [toolIn(req.params), parsePlatform(req.params.platform)];
    const mirrored = await open(res, tool);
    const [isOpenEnded, prefix] = /^(?:latest|v?(\d+(?:\.\d+)?))$/.exec(wanted) ?? [];
    const choose = async (built: Platform): Promise<{ version: Version; name: string }> => {
      const version = isOpenEnded ? (await mirrored.findLatest(prefix, built)).version : versionIn(tool, wanted);
      return { version, name: await mirrored.findProgram(version, built) };
    };
    const { version, name } = await choose(platform).catch((error) => {
      // Few tools are built for Windows on ARM, which also runs programs for amd64.
      if (platform !== 'windows_arm64' || !hasCode(error, 'NOT_FOUND', 'SEALED')) throw error;
      return choose('windows_amd64').catch(() => Promise.reject(error));
    });
    const file = await mirrored.findFile(version, name);
    // A file without a published checksum has a SHA-256 only when it has been fetched.
    if (!file.sha256) await file.store();
    const sha256 = file.sha256 ?? (await mirrored.findFile(version, name)).sha256;
    if (!sha256) throw new LarderError('STORAGE', `the SHA-256 of ${name} could not be recorded`);
    const { tag } = (await mirrored.release(version)).value;
    res.type('text').set({ 'Cache-Control': 'no-cache', 'Larder-Verified-By': file.proof });
    res.send(`${version} ${sha256} ${downloadPath(tool, tag, name)}\n`);
  });

  return router;
}
