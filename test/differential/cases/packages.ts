import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { temporaryDirectory } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';
import { type Case, publishModule, type World } from '../case.ts';

const PLAIN = zip({ 'main.tf': '' });

function serve({ registry, host }: World, name: string, bytes: Buffer): string {
  return registry.serve(`https://${host}/${name}`, bytes);
}

/** A case whose tar.gz a shell script writes. */
function byScript(name: string, script: string): Case {
  const run = (): Buffer => execFileSync('sh', ['-ec', `touch main.tf; ${script}`], { cwd: temporaryDirectory() });
  return { name, publish: (world) => publishModule(world, serve(world, 'net.tar.gz', run())) };
}

export const cases: Case[] = [
  {
    name: 'a zip with an absolute name, and UTF-8 names that it does not declare',
    publish: (world) => publishModule(world, serve(world, 'net.zip', zip({ '/main.tf': '', 'größe.txt': 'a' }))),
  },
  byScript(
    'a file that replaces a link of its name',
    'ln -s main.tf a; tar -cf t main.tf a; rm a; echo a >a; tar -rf t a; gzip <t',
  ),
  byScript('a named pipe', 'mkfifo pipe; tar -cz main.tf pipe'),
  { ...byScript('a name with ..', 'tar -czP --transform s,^,../, main.tf'), direct: 'fails' },
  {
    name: 'a checksum without its type',
    publish: (world) =>
      publishModule(
        world,
        `${serve(world, 'net.zip', PLAIN)}?checksum=${createHash('sha1').update(PLAIN).digest('hex')}`,
      ),
  },
  { name: 'the prefix https::', publish: (world) => publishModule(world, `https::${serve(world, 'net.zip', PLAIN)}`) },
  {
    name: 'a page whose header names a directory of an archive',
    publish(world) {
      const archive = serve(world, 'net.zip', zip({ 'top/net/main.tf': '# net', 'top/other': '' }));
      world.registry.on(`${world.host}/page?terraform-get=1`, (_req, res) =>
        res.writeHead(204, { 'x-terraform-get': `${archive}//*/net` }).end(),
      );
      return publishModule(world, `https://${world.host}/page`);
    },
  },
  {
    name: 'a page whose meta tag names a repository',
    publish(world) {
      world.repositories.commit(`${world.host}/net.git`, { 'main.tf': '' });
      const tag = `<meta name="terraform-get" content="git::https://${world.host}/${world.host}/net.git">`;
      return publishModule(world, serve(world, 'page', Buffer.from(`<html><head>${tag}</head></html>`)));
    },
  },
];
