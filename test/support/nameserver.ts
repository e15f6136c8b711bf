import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';

const HEADER_BYTES = 12;

/**
 * Starts a DNS server on port 53, which needs root or a network namespace.
 * @param resolve returns the IPv4 address of a name, `unknown` or `silent`
 */
export async function startNameserver(host: string, resolve: (name: string) => string): Promise<Socket> {
  const dns = createSocket('udp4').on('message', (query, { port, address }) => {
    const labels: string[] = [];
    let end = HEADER_BYTES;
    for (; query[end]; end += query[end] + 1) labels.push(`${query.subarray(end + 1, end + 1 + query[end])}`);
    const result = resolve(labels.join('.'));
    if (result === 'silent') return;
    const exists = result !== 'unknown';
    const hasRecord = exists && query.readUInt16BE(end + 1) === 1; // type A
    const header = [query[0], query[1], 0x81, exists ? 0x80 : 0x83, 0, 1, 0, hasRecord ? 1 : 0, 0, 0, 0, 0];
    const record = hasRecord
      ? [0xc0, HEADER_BYTES, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, ...result.split('.').map(Number)]
      : [];
    dns.send(Buffer.from([...header, ...query.subarray(HEADER_BYTES, end + 5), ...record]), port, address);
  });
  await once(dns.bind(53, host), 'listening');
  return dns;
}
