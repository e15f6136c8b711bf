import { Writable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { BulkTransfers } from '../../src/common/bulk-transfers.ts';

const range = (length: number, first = 0) => Array.from({ length }, (_, index) => first + index);

async function* chunks(count: number) {
  for (const _ of range(count)) yield Buffer.alloc(1);
}

/** Starts 20 downloads, and lets them write their first chunks. */
async function startRush() {
  const transfers = new BulkTransfers();
  const written: unknown[] = [];
  const download = (name: unknown, count: number) => {
    const write = (_chunk, _encoding, done) => {
      written.push(name);
      done();
    };
    return transfers.send(chunks(count), new Writable({ write }));
  };
  /** Returns who has written until the end of the next turn of the event loop. */
  const turn = () => nextTurn().then(() => written.splice(0));
  for (const name of range(20)) void download(name, 10);
  expect(await turn()).toEqual([...range(20), ...range(8)]);
  expect(await turn()).toEqual(range(8, 8));
  expect(await turn()).toEqual([...range(4, 16), ...range(4)]);
  return { transfers, download, turn };
}

test('downloads write eight chunks in a turn, first come first served', async () => {
  const { turn } = await startRush();
  expect([await turn(), await turn(), await turn()]).toEqual([range(8, 4), range(8, 12), range(8)]);
});

test('a new connection and a small response go first', async () => {
  const { transfers, download, turn } = await startRush();
  transfers.noteConnection();
  void download('small', 1);
  expect([await turn(), await turn()]).toEqual([['small'], range(8, 4)]);
});

test('a stream of connections does not stop the downloads', async () => {
  const { transfers, turn } = await startRush();
  const written = [];
  for (const _ of range(34)) {
    transfers.noteConnection();
    written.push(...(await turn()));
  }
  expect(written).toEqual(range(16, 4));
});

test('a download from an upstream waits for new connections, but not for the queue', async () => {
  const { transfers, download, turn } = await startRush();
  const arrive = () => void transfers.yieldToConnections().then(() => download('arrived', 1));
  transfers.noteConnection();
  await turn();
  transfers.noteConnection();
  arrive();
  expect(await turn()).toEqual([]);
  expect(await turn()).toContain('arrived');
});

test('clients that read nothing hold up nobody, and chunks are smaller until they have left', async () => {
  const { transfers, turn } = await startRush();
  const stalled = range(200).map(() => new Writable({ write() {} }));
  const outcomes = Promise.allSettled(stalled.map((client) => transfers.send(chunks(10), client)));
  expect([await turn(), await turn()]).toEqual([range(8, 4), range(8, 12)]);
  expect(transfers.chunkBytes).toBeLessThan(256 * 1024);

  for (const client of stalled) client.destroy();
  expect((await outcomes).map(({ status }) => status)).not.toContain('fulfilled');
  expect(transfers.chunkBytes).toBeUndefined();
});

test('a transfer ends when its client disconnects while it is in the queue', async () => {
  const { transfers, turn } = await startRush();
  const write = vi.fn((_chunk, _encoding, done) => done());
  const client = new Writable({ write });
  const sending = transfers.send(chunks(10), client);
  await turn();
  client.destroy();
  await expect(sending).rejects.toThrow();
  expect(write).toHaveBeenCalledOnce();
});

test('nothing is read for a client that has already left', async () => {
  const read = vi.fn(() => chunks(1));
  const sending = new BulkTransfers().send({ [Symbol.asyncIterator]: read }, new Writable().destroy());
  await expect(sending).rejects.toThrow('the client has disconnected');
  expect(read).not.toHaveBeenCalled();
});
