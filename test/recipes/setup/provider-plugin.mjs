// A provider without resources, which is enough for `plan`. The CLI needs TF_DISABLE_PLUGIN_TLS to talk to it.
// With HOLD_PLAN, it creates that file and does not respond until the file is gone.
import { existsSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http2';
import { setTimeout as delay } from 'node:timers/promises';

const EMPTY_SCHEMA = [0x0a, 0x02, 0x12, 0x00];
const { HOLD_PLAN } = process.env;

if (HOLD_PLAN && !existsSync(`${HOLD_PLAN}.done`)) {
  writeFileSync(`${HOLD_PLAN}.done`, '');
  writeFileSync(HOLD_PLAN, '');
}
const server = createServer().on('stream', async (stream, { ':path': method }) => {
  if (method.endsWith('/Shutdown')) process.exit();
  stream.on('error', () => {}).resume();
  while (HOLD_PLAN && existsSync(HOLD_PLAN)) await delay(50);
  const message = method.endsWith('/GetSchema') ? EMPTY_SCHEMA : [];
  stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
  stream.end(Buffer.from([0, 0, 0, 0, message.length, ...message]));
});
server.listen(0, '127.0.0.1', () => process.stdout.write(`1|5|tcp|127.0.0.1:${server.address().port}|grpc\n`));
setTimeout(() => process.exit(1), 120_000);
