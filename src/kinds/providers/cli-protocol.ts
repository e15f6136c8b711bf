import { type Request, type Response, Router } from 'express';
import { archiveName, parseArchiveName } from '../../address/archive.ts';
import type { Cli } from '../../address/cli.ts';
import { type Build, formatOf } from '../../address/format.ts';
import { compareVersions, parseVersion, type Version } from '../../address/version.ts';
import { LarderError } from '../../common/errors.ts';
import type { Access } from '../../http/access.ts';
import type { WithFile, WithVersion } from '../../http/open.ts';
import { sendArtifact, sendJson } from '../../http/send.ts';
import type { OpenProvider } from './params.ts';

/**
 * The releases of a CLI for version managers, in the layouts of releases.hashicorp.com and of OpenTofu's mirrors.
 * @see https://github.com/opentofu/tofudl/blob/main/MIRROR-SPECIFICATION.md
 */
export function cliReleases(cli: Cli, open: OpenProvider, access: Access): Router {
  const router = Router();
  const nameOf = (version: Version, build: Build) => archiveName({ program: cli, version, build });
  const sumsOf = (version: Version) => cli.checksumsName(version);
  /** Lists the newest version first. */
  const list = async (res: Response) => {
    const { value, stale } = await (await open(res, cli)).offer();
    return { versions: [...value.versions].sort((a, b) => compareVersions(b.version, a.version)), stale };
  };
  const describe = (req: Request, version: Version, archives: readonly Build[]) => {
    const release = { name: cli.name, version };
    const signatures = ['.72D7468F.sig', '.sig'].map((suffix) => sumsOf(version) + suffix);
    const builds = archives.map((build) => {
      // The format stays in `arch`, so that a client which selects by `os` and `arch` finds only the zip.
      const [os, arch] = build.split('_');
      const filename = nameOf(version, build);
      return { ...release, os, arch, filename, url: `${access.origin(req)}/${cli.name}/${version}/${filename}` };
    });
    return {
      ...release,
      shasums: sumsOf(version),
      shasums_signature: signatures[1],
      shasums_signatures: signatures,
      builds,
    };
  };

  router.get('/', async (_req, res) => {
    const { versions } = await list(res);
    // tfswitch expects one version on each line, before a quotation mark.
    res.send(versions.map(({ version }) => `<a href="${version}/">${cli.name}_${version}</a><br>\n`).join(''));
  });

  router.get('/index.json', async (req, res) => {
    const { versions, stale } = await list(res);
    const entries = versions.map(({ version, platforms }) => [version, describe(req, version, platforms)]);
    sendJson(req, res, { name: cli.name, versions: Object.fromEntries(entries) }, stale);
  });

  router.get('/api.json', async (req, res) => {
    const { versions, stale } = await list(res);
    const entries = versions.map(({ version, platforms }) => {
      const sums = ['', '.gpgsig', '.sig', '.pem'].map((suffix) => sumsOf(version) + suffix);
      return { id: version, files: [...platforms.map((build) => nameOf(version, build)), ...sums] };
    });
    sendJson(req, res, { versions: entries }, stale);
  });

  router.get<WithVersion>('/:version/index.json', async (req, res) => {
    const version = parseVersion(req.params.version);
    const { value, stale } = await (await open(res, cli)).hashes(version);
    sendJson(req, res, describe(req, version, Object.keys(value)), stale);
  });

  router.get<WithVersion & WithFile>('/:version/:file', async (req, res) => {
    const { file } = req.params;
    const version = parseVersion(req.params.version.replace(/^v/, ''));
    const mirrored = await open(res, cli);
    const archive = parseArchiveName(cli, file);
    if (archive?.version === version) {
      const download = await mirrored.findArchive(version, archive.build);
      return sendArtifact(req, res, download, formatOf(archive.build).mediaType);
    }
    const { shasums, signatures } = (await mirrored.release(version)).value;
    if (file === sumsOf(version)) return void res.type('text/plain').send(shasums);
    const signature = file.startsWith(sumsOf(version)) && signatures?.[file.slice(sumsOf(version).length)];
    if (!signature) throw new LarderError('NOT_FOUND', `${file} does not belong to ${cli} ${version}`);
    res.type('application/octet-stream').send(Buffer.from(signature, 'base64'));
  });

  return router;
}
