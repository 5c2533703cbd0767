/** Tests reads from qemu-nbd and from a server that breaks the protocol. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, open, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { withImage } from '../image-server.ts';
import { NbdClient } from './client.ts';

const mib = 1024 ** 2;

async function newFolder() {
  const folder = await mkdtemp('/var/tmp/ryokan-nbd-');
  onTestFinished(() => rm(folder, { recursive: true }));
  return folder;
}

test('reads data and holes concurrently into buffers that held other data', async () => {
  const folder = await newFolder();
  const filename = join(folder, 'disk');
  const content = Buffer.alloc(13 * mib);
  const file = await open(filename, 'w');
  await file.truncate(content.length);
  for (const offset of [0, 3 * mib - 100, 12 * mib]) {
    randomBytes(mib).copy(content, offset);
    await file.write(content, offset, mib, offset);
  }
  await file.close();
  const options = { name: 'disk', run: folder, signal: new AbortController().signal, undo() {} };
  await withImage({ source: { driver: 'file', filename }, format: 'raw' }, options, async (disk) => {
    const reads = Array.from({ length: 12 }, async (_, number) => {
      const target = Buffer.alloc(mib + 1000 * number, 7);
      await disk.read(number * mib + number, target);
      return target.equals(content.subarray(number * mib + number).subarray(0, target.length));
    });
    expect(await Promise.all(reads)).not.toContain(false);
    await expect(disk.read(content.length - 512, Buffer.alloc(mib))).rejects.toThrow(
      /past EOF|Invalid argument/,
    );
    await expect(disk.read(0, Buffer.alloc(mib))).resolves.toBeUndefined();
  });
});

function chunk(type: number, ...payload: Buffer[]) {
  const head = Buffer.from('668e33ef00010000000000000000000100000000', 'hex');
  head.writeUInt16BE(type, 6);
  head.writeUInt32BE(Buffer.concat(payload).length, 16);
  return Buffer.concat([head, ...payload]);
}
const hex = (text: string) => Buffer.from(text, 'hex');
const at = (offset: number) => hex(offset.toString(16).padStart(16, '0'));

const optionAck = hex('0003e889045565a9000000000000000100000000');

/** Returns a client whose server accepts its three options, and then sends `reply` to the first request. */
async function clientOf(reply: Buffer | undefined, onRequest = () => {}) {
  const path = join(await newFolder(), 'socket');
  const server = createServer((socket) => {
    socket.on('error', () => {});
    socket.write(
      Buffer.concat([Buffer.from('NBDMAGICIHAVEOPT'), hex('0003'), optionAck, optionAck, optionAck]),
    );
    socket.on('data', (data: Buffer) => {
      if (!data.includes(hex('2560951300000000'))) return;
      if (reply) socket.end(reply);
      else onRequest();
    });
  }).listen(path);
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return NbdClient.connect(path);
}

test.each([
  ['data before the range', chunk(1, at(999), Buffer.alloc(8)), /does not fit/],
  ['data beyond the range', chunk(1, at(1004), Buffer.alloc(8)), /does not fit/],
  ['a hole beyond the range', chunk(2, at(1000), hex('ffffffff')), /does not fit/],
  ['too little data', chunk(1, at(1000), Buffer.alloc(7)), /does not fit/],
  ['an unknown reply', Buffer.alloc(20), /protocol/],
  ['a truncated reply', chunk(1, at(1000), Buffer.alloc(8)).subarray(0, -1), /closed the connection/],
  ['an error number', chunk(0x8001, hex('000000010000')), /^Operation not permitted$/],
  ['an error message', chunk(0x8001, hex('000000050003'), Buffer.from('bad')), /^bad$/],
])('fails on %s without writing outside of the target', async (_name, reply, message) => {
  const memory = Buffer.alloc(24, 7);
  await expect((await clientOf(reply)).read(1000, memory.subarray(8, 16))).rejects.toThrow(message);
  expect([...memory.subarray(0, 8), ...memory.subarray(16)]).toEqual(Array(16).fill(7));
});

test('ends a read from a hung server when it is closed', async () => {
  const client: NbdClient = await clientOf(undefined, () => client.close());
  await expect(client.read(0, Buffer.alloc(8))).rejects.toThrow('closed the connection');
});

test('rejects a connection to a missing socket', async () => {
  await expect(NbdClient.connect(join(await newFolder(), 'none'))).rejects.toMatchObject({ code: 'ENOENT' });
});
