import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { writeFiles } from '../../../support/freeze.ts';
import { temporaryDirectory } from '../../../support/resources.ts';
import { zip } from '../../../support/zip.ts';
import { type Case, publishModule, type World } from '../case.ts';

const PLAIN = zip({ 'main.tf': '' });

function serve({ registry, host }: World, name: string, bytes: Buffer): string {
  return registry.serve(`https://${host}/${name}`, bytes);
}

/** Node.js writes headers as Latin-1, and registries write UTF-8. */
function asHeader(text: string): string {
  return Buffer.from(text).toString('latin1');
}

/** A case whose tar.gz a shell script writes. */
function byScript(name: string, script: string): Case {
  const run = (): Buffer => execFileSync('sh', ['-ec', `touch main.tf; ${script}`], { cwd: temporaryDirectory() });
  return { name, publish: (world) => publishModule(world, serve(world, 'net.tar.gz', run())) };
}

export const cases: Case[] = [
  {
    name: 'a module archive that needs a login',
    upstream: { credentials: { archiveHosts: [{ host: 'login.example.test', username: 'me', token: 'secret' }] } },
    publish(world) {
      world.registry.on('login.example.test/', ({ headers }, res, next) =>
        headers.authorization === `Basic ${btoa('me:secret')}` ? next() : res.writeHead(401).end(),
      );
      const netrc = writeFiles({ netrc: 'machine login.example.test login me password secret\n' });
      const archive = world.registry.serve('https://login.example.test/net.zip', PLAIN);
      return { ...publishModule(world, archive), env: { NETRC: join(netrc, 'netrc') } };
    },
  },
  {
    name: 'a password in the location',
    differs: 'has a password',
    reason: /location with a password/,
    publish: (world) => publishModule(world, serve(world, 'net.zip', PLAIN).replace('//', '//me:secret@')),
  },
  {
    name: 'a checksum in a file',
    differs: 'checksum=file:URL',
    reason: /with an unknown checksum/,
    publish(world) {
      const sums = serve(world, 'sums', Buffer.from(`${createHash('sha256').update(PLAIN).digest('hex')}  net.zip\n`));
      return publishModule(world, `${serve(world, 'net.zip', PLAIN)}?checksum=file:${sums}`);
    },
  },
  {
    ...byScript('a link in a tar', 'echo text >target; ln -s target link; tar -cz main.tf target link'),
    differs: 'has a link in a tar or zip',
    except: /\/link$/,
  },
  {
    name: 'a zip with an absolute name, and UTF-8 names that it does not declare',
    publish: (world) => publishModule(world, serve(world, 'net.zip', zip({ '/main.tf': '', 'größe.txt': 'a' }))),
  },
  byScript(
    'a file that replaces a link of its name',
    'ln -s main.tf a; tar -cf t main.tf a; rm a; echo a >a; tar -rf t a; gzip <t',
  ),
  byScript('names that are paths on Windows', String.raw`echo 1 >a:b.md; echo 2 >b.md; echo 3 >'\c'; tar -cz .`),
  byScript('a tar that gzip shrinks more than 1000 times', 'head -c 40000000 /dev/zero >z; tar -c main.tf z | gzip -9'),
  {
    name: 'a location with a space, an umlaut and a fragment',
    publish(world) {
      serve(world, encodeURI('mein größtes.zip'), PLAIN);
      return publishModule(world, asHeader(`https://${world.host}/mein größtes.zip#top`));
    },
  },
  ...['other/../net-1.0', 'größe mit space'].map((subdir) => ({
    name: `the directory ${subdir} of an archive`,
    publish(world: World) {
      const files = { 'net-1.0/main.tf': '# net', 'größe mit space/main.tf': '# space', 'other/main.tf': '' };
      return publishModule(world, asHeader(`${serve(world, 'net.zip', zip(files))}//${subdir}`));
    },
  })),
  {
    name: 'a page whose meta tag comes after 200 kB',
    publish(world) {
      const tag = `<meta name="terraform-get" content="${serve(world, 'net.zip', PLAIN)}">`;
      const page = Buffer.from(`<html><head><style>${' '.repeat(200_000)}</style>${tag}</head></html>`);
      return publishModule(world, serve(world, 'page', page));
    },
  },
  {
    name: 'padding behind a zip',
    publish: (world) => publishModule(world, serve(world, 'net.zip', Buffer.concat([PLAIN, Buffer.alloc(10_000)]))),
  },
  {
    ...byScript('70 MB of zeros behind a tar', '{ tar -c main.tf; head -c 70000000 /dev/zero; } | gzip -1'),
    differs: 'is past one of the',
    reason: /belong to no file/,
  },
  {
    ...byScript('text behind gzip', 'tar -cz main.tf; echo text'),
    differs: 'text behind the end of a `.tar.gz`',
    reason: /no archive, or a damaged one/,
  },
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
