/** Stands in for a container engine, on a machine of the tests. The machine's Debian and Node.js are the base image. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CHECKOUT, type Machine } from './machine.ts';
import { ROOT } from './manual.ts';

export interface Image {
  env: Record<string, string>;
  workingDir: string;
  /** `UID:GID`. */
  user: string;
  entrypoint: string[];
  command: string[];
  healthcheck: string[];
}

export interface ContainerOptions {
  env: Record<string, string>;
  workingDir?: string | undefined;
  isReadOnly: boolean;
  /** Directories of the machine. */
  mounts: { source: string; target: string; isReadOnly: boolean }[];
}

const quote = (word: string) => `'${word.replaceAll("'", `'\\''`)}'`;

/** Carries out the instructions of the Dockerfile on the machine. */
export async function buildImage(machine: Machine): Promise<Image> {
  const image: Image = { env: {}, workingDir: '/', user: '0:0', entrypoint: [], command: [], healthcheck: [] };
  const run = (script: string) => machine.run(script, { network: 'outside', cwd: image.workingDir });
  const dockerfile = readFileSync(join(ROOT, 'Dockerfile'), 'utf8').replaceAll('\\\n', '');
  for (const [, instruction, rest = ''] of dockerfile.matchAll(/^([A-Z]+) (.*)/gm)) {
    const words = rest.split(' ');
    if (instruction === 'FROM' && image.workingDir !== '/') {
      await run(`mkdir /build && mv ${image.workingDir} /build`);
      image.workingDir = '/';
    } else if (instruction === 'WORKDIR') {
      await run(`mkdir -p ${rest}`);
      image.workingDir = rest;
    } else if (instruction === 'COPY') {
      const [from, paths] = words[0] === '--from=build' ? ['/build', words.slice(1)] : [CHECKOUT, words];
      const target = paths.pop();
      const copy = `if [ -d $path ]; then cp -a $path/. ${target}; else cp -a $path ${target}; fi`;
      await run(
        `mkdir -p ${target}; for path in ${paths.map((path) => `${from}/${path}`).join(' ')}; do ${copy}; done`,
      );
    } else if (instruction === 'RUN') await run(rest.replace(/^--mount=\S+/, ''));
    else if (instruction === 'ENV') Object.assign(image.env, Object.fromEntries(words.map((word) => word.split('='))));
    else if (instruction === 'USER') image.user = rest;
    else if (instruction === 'ENTRYPOINT') image.entrypoint = JSON.parse(rest);
    else if (instruction === 'CMD') image.command = JSON.parse(rest);
    else if (instruction === 'HEALTHCHECK') image.healthcheck = JSON.parse(rest.replace(/^CMD/, ''));
    else if (!['FROM', 'ARG', 'VOLUME', 'EXPOSE'].includes(`${instruction}`))
      throw new Error(`unknown: ${instruction}`);
  }
  return image;
}

/** Starts the image with its user, without capabilities, and with these variables and mounts. It shares the machine's network. */
export function startContainer(machine: Machine, image: Image, options: ContainerOptions) {
  const [uid, gid] = image.user.split(':');
  const env = { PATH: '/usr/local/bin:/usr/bin:/bin', HOME: '/home/node', ...image.env, ...options.env };
  const variables = Object.entries(env).map(([name, value]) => quote(`${name}=${value}`));
  const scriptFor = (command: string[]) => {
    const steps = [
      ...options.mounts.map(
        ({ source, target, isReadOnly }) =>
          `mkdir -p ${target} && mount --bind -o ${isReadOnly ? 'ro' : 'rw'} ${source} ${target}`,
      ),
      ...(options.isReadOnly ? ['mount -o remount,bind,ro /'] : []),
      `cd ${options.workingDir ?? image.workingDir}`,
      `exec setpriv --reuid ${uid} --regid ${gid} --clear-groups --no-new-privs --bounding-set -all \
        env -i ${variables.join(' ')} ${command.map(quote).join(' ')}`,
    ];
    return `exec unshare --mount --pid --fork --mount-proc sh -ec ${quote(steps.join('\n'))}`;
  };
  const pidFile = `/run/container-${crypto.randomUUID()}`;
  const { exited, output } = machine.start(
    `echo $$ >${pidFile}; ${scriptFor([...image.entrypoint, ...image.command])}`,
  );
  return {
    output,
    /** Runs a command as `docker exec` does. */
    exec: (...command: string[]) => machine.run(scriptFor(command)),
    /** Resolves to the exit code. */
    stop: () => machine.run(`pid=$(cat ${pidFile}); kill $(cat /proc/$pid/task/$pid/children)`).then(() => exited),
  };
}
