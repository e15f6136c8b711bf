/** A real container engine for the tests: Debian's podman and buildah, and base images made of Debian's packages. */
import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, vi } from 'vitest';
import { createControlGroup, relayFromNetwork } from './machine.ts';
import { atEnd, start, temporaryDirectory } from './resources.ts';

/** Stands in for `node:24-bookworm-slim`. */
export const BASE_IMAGE = 'localhost/node-base';

interface RunOptions {
  /** `outside` is the network of the tests, where packages can be installed. The engine's own network leads nowhere. */
  network?: 'engine' | 'outside';
  env?: Record<string, string>;
  cwd?: string;
}

export type Engine = Awaited<ReturnType<typeof startEngine>>;

/**
 * Starts podman until the end of the test file. It has its own storage, processes, control group and network, so its
 * containers can use any port, and end with it. In its scripts, `docker` runs podman, and `docker compose` runs
 * Docker Compose against podman.
 */
export async function startEngine() {
  const directory = temporaryDirectory();
  const variables = configure(directory);
  const group = createControlGroup(basename(directory));
  const namespaces = ['--mount', '--pid', '--net', '--ipc', '--uts', '--fork', '--mount-proc', '--kill-child'];
  const script = join(import.meta.dirname, 'engine.sh');
  const service = start('unshare', [...namespaces, 'sh', script, directory, group], { env: variables });
  await vi.waitFor(() => expect(existsSync(join(directory, 'podman.sock')), service.output()).toBe(true), 60_000);
  const pid = readFileSync(`/proc/${service.child.pid}/task/${service.child.pid}/children`, 'utf8').trim();
  const ownNetwork = `/proc/${pid}/ns/net`;

  /** Starts a shell script, which ends at its first failure. */
  function startScript(script: string, { network = 'engine', env, cwd = directory }: RunOptions = {}) {
    const isOutside = network === 'outside';
    const enter = ['--target', pid, '--mount', '--pid', '--ipc', '--uts', ...(isOutside ? [] : ['--net'])];
    const started = start('nsenter', [...enter, 'bash', '-e', '-o', 'pipefail', '-c', `cd ${cwd}\n${script}`], {
      env: { ...(isOutside ? process.env : { HOME: directory }), ...variables, ...env },
      detached: true,
    });
    // nsenter passes no signal on, so its whole group is ended.
    const { child } = started;
    atEnd(
      () => child.pid && child.exitCode === null && child.signalCode === null && process.kill(-child.pid, 'SIGKILL'),
    );
    return started;
  }

  /** Runs a shell script, and returns what it prints. Rejects when it fails. */
  async function run(script: string, options?: RunOptions): Promise<string> {
    const { exited, output } = startScript(script, options);
    const exitCode = await exited;
    if (exitCode !== 0) throw new Error(`${script}\nhas exited with ${exitCode}:\n${output()}`);
    return output();
  }

  /** Gives a name and an address in the engine's network to a server. */
  async function addHost(name: string, address: string): Promise<void> {
    appendFileSync(join(directory, 'hosts'), `\n${address} ${name}\n`);
    await run(`ip address add ${address}/32 dev lo`);
  }

  return {
    start: startScript,
    run,
    addHost,
    /** Lets scripts and containers reach a server of the tests, which listens on the port `target` of 127.0.0.1. */
    async addServer(name: string, address: string, port: number, target: number): Promise<void> {
      await addHost(name, address);
      await relayFromNetwork(ownNetwork, address, port, target);
    },
    /** Returns a program for the tests that starts this program in the engine's network. */
    program(name: string): string {
      const path = join(temporaryDirectory(), name);
      writeFileSync(path, `#!/bin/sh\nexec nsenter --net=${ownNetwork} ${name} "$@"\n`, { mode: 0o755 });
      return path;
    },
  };
}

/** Writes the engine's configuration, and returns the variables that select it. It needs no systemd. */
function configure(directory: string): Record<string, string> {
  const write = (name: string, text: string) => {
    writeFileSync(join(directory, name), `${text}\n`, { mode: 0o755 });
    return join(directory, name);
  };
  for (const name of ['bin', 'tmp']) mkdirSync(join(directory, name));
  write('bin/docker', '#!/bin/sh\nif [ "$1" = compose ]; then shift; exec docker-compose "$@"; fi\nexec podman "$@"');
  return {
    PATH: `${directory}/bin:${process.env['PATH']}`,
    TMPDIR: join(directory, 'tmp'),
    DOCKER_HOST: `unix://${directory}/podman.sock`,
    BUILDAH_ISOLATION: 'chroot', // a build then uses the network of its caller
    DISABLE_HC_SYSTEMD: 'true',
    CONTAINERS_STORAGE_CONF: write(
      'storage.conf',
      `[storage]
      driver = "overlay"
      graphroot = "/var/lib/containers/storage"
      runroot = "/run/containers/storage"`,
    ),
    CONTAINERS_CONF: write(
      'containers.conf',
      `[containers]
      http_proxy = false # like Docker, pass no proxy variables unless the command names them
      pids_limit = 0 # the engine's control group may have no controllers
      cgroups = "no-conmon"
      log_driver = "k8s-file"
      [engine]
      runtime = "runc"
      cgroup_manager = "cgroupfs"
      events_logger = "file"
      lock_type = "file"
      image_copy_tmp_dir = "${directory}/tmp"
      [network]
      network_backend = "netavark"
      network_config_dir = "${directory}/networks"`,
    ),
  };
}

/** Makes BASE_IMAGE from this machine's Debian sources, Node.js and npm. The same files also stand in for `redis:7`. */
export async function makeBaseImages(engine: Engine): Promise<void> {
  const read = (program: string, ...args: string[]) => execFileSync(program, args, { encoding: 'utf8' }).trim();
  const format = 'deb $(REPO_URI) $(RELEASE) $(COMPONENT)';
  const sources = read('apt-get', 'indextargets', '--format', format, 'Origin: Debian', 'Identifier: Packages');
  if (!sources) throw new Error('apt knows no source of Debian packages. Use Debian, and run apt-get update.');
  const options = read('apt-config', 'dump').match(/^Acquire::(?:Check-|Retries|https?::Proxy).*/gim) ?? [];
  const cwd = temporaryDirectory();
  writeFileSync(join(cwd, 'sources.list'), `${sources}\n`);
  writeFileSync(join(cwd, 'apt.conf'), ['Acquire::Retries "3";', ...options, ''].join('\n'));

  await engine.run(
    `. /etc/os-release
    container=$(buildah from scratch)
    root=$(buildah mount "$container")
    mmdebstrap --mode root --variant apt --include redis-server --aptopt "$PWD/apt.conf" --dpkgopt force-unsafe-io \
      --dpkgopt 'path-exclude=/usr/share/doc/*' --dpkgopt 'path-exclude=/usr/share/locale/*' \
      "$VERSION_CODENAME" "$root" - <sources.list
    cp ${process.execPath} "$root/usr/local/bin/node"
    cp -aL "$(dirname "$(realpath "$(command -v npm)")")/.." "$root/usr/local/lib/npm"
    ln -s ../lib/npm/bin/npm-cli.js "$root/usr/local/bin/npm"
    chroot "$root" useradd --uid 1000 --create-home node
    buildah config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$container"
    buildah commit --quiet --rm --format docker "$container" ${BASE_IMAGE}

    # Like the official image, this one accepts connections from other containers.
    container=$(buildah from --pull-never ${BASE_IMAGE})
    buildah config --entrypoint '["sh", "-c", "exec \\"$@\\" --protected-mode no", "sh"]' "$container"
    buildah commit --quiet --rm --format docker "$container" docker.io/library/redis:7`,
    { network: 'outside', cwd },
  );
}
