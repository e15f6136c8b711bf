import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { inject } from 'vitest';
import { freePort, start, temporaryDirectory } from './resources.ts';

/** Starts nginx until the end of the test or the test file. @param http what is in its `http` block */
export async function startNginx(port: number, http: string): Promise<{ pid: number | undefined }> {
  const own = temporaryDirectory();
  const settings = [
    'daemon off',
    'master_process off',
    `pid ${own}/pid`,
    'error_log stderr',
    `events { worker_connections 4096; } http { access_log off; client_body_temp_path ${own}; ${http} }`,
  ];
  const config = join(own, 'nginx.conf');
  writeFileSync(config, settings.join(';\n'));
  const { child } = start('nginx', ['-p', own, '-c', config]);
  while (!(await isOpen(port))) await delay(20);
  return { pid: child.pid };
}

/** Serves a directory over HTTPS as any web server would, until the end of the test. */
export function serveDirectory(root: string) {
  return serveHttps(`root ${root}; types { application/json json; }`);
}

/** Repeats the first answer that a server gave for each URL, until the end of the test. */
export function serveCopyOf(url: string) {
  const cache = 'proxy_cache copy; proxy_cache_valid any 1d; proxy_ignore_headers Cache-Control;';
  return serveHttps(
    `location / { proxy_pass ${url}; proxy_set_header Host $http_host; ${cache} }`,
    'proxy_temp_path temporary; proxy_cache_path cache keys_zone=copy:1m;',
  );
}

/** @param server what is in its `server` block */
export async function serveHttps(server: string, http = '') {
  const port = await freePort();
  const identity = inject('identity');
  const { pid } = await startNginx(
    port,
    `${http} sendfile on;
      server { listen 127.0.0.1:${port} ssl; keepalive_requests 100000000; ssl_protocols TLSv1.3; ${server}
        ssl_certificate ${identity}/server.pem; ssl_certificate_key ${identity}/server.key; }`,
  );
  return { host: `localhost:${port}`, url: `https://localhost:${port}`, pid };
}

async function isOpen(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  const isOpen = await once(socket, 'connect').then(
    () => true,
    () => false,
  );
  socket.destroy();
  return isOpen;
}
