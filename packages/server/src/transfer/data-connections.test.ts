import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect, Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { setTimeout } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { ByteReader } from '../util/byte-reader.ts';
import { RateLimit } from '../util/rate-limit.ts';
import { DataConnections } from './data-connections.ts';
import {
  endRecord,
  type IncrementPart,
  isMark,
  maxLargeRecordBytes,
  readSplitRecords,
  recordHead,
} from './increment/format.ts';
import { IncrementWriter } from './increment/writer.ts';

const { signal } = new AbortController();

async function connectedEnds(count: number) {
  const { connections: target, address } = await DataConnections.accept(count, '127.0.0.1');
  const source = DataConnections.connect(address);
  onTestFinished(async () => void (await Promise.all([source.close(), target.close()])));
  const main = new PassThrough();
  const writer = new IncrementWriter(
    main,
    new ByteReader(new PassThrough()),
    new RateLimit(undefined),
    signal,
    source,
  );
  const receive = async () => {
    const parts: IncrementPart[] = [];
    for await (const part of readSplitRecords(new ByteReader(main), target)) parts.push(part);
    return parts;
  };
  return { address, source, target, writer, receive };
}

const comparable = (part: IncrementPart) =>
  isMark(part) ? part : { ...part, data: part.data && createHash('sha256').update(part.data).digest('hex') };

test('delivers data, zeros and marks in their order', async () => {
  const { writer, receive } = await connectedEnds(2);
  const parts = Array.from({ length: 40 }, (_, offset): IncrementPart => {
    const length = offset % 5 === 0 ? maxLargeRecordBytes : offset + 1;
    if (offset === 20) return { snapshot: { name: 'first', time: 1, disks: [] }, sizes: [1] };
    return { disk: 0, offset, length, ...(offset % 7 === 0 ? {} : { data: randomBytes(length) }) };
  });
  const received = receive();
  for (const part of parts) await writer.add(part);
  await writer.end();
  expect((await received).map(comparable)).toEqual(parts.map(comparable));
});

test('rejects an increment whose data ends early, although its headers are complete', async () => {
  const { source, writer, receive } = await connectedEnds(2);
  await source.transfer('send', Buffer.alloc(5));
  await writer.write(
    Buffer.concat([recordHead({ disk: 0, offset: 0, length: 6, data: Buffer.alloc(6) }), endRecord()]),
  );
  await source.close();
  await expect(receive()).rejects.toThrow('the stream ended');
});

test('interrupts a transfer that the other node does not accept', async () => {
  const { source } = await connectedEnds(1);
  await source.transfer('send', Buffer.alloc(1));
  const blocked = expect(source.transfer('send', Buffer.alloc(32 * 1024 ** 2))).rejects.toThrow(
    'the stream ended',
  );
  await setTimeout(20);
  await source.close();
  await blocked;
});

test('fails a waiting receiver when the main connection closes', async () => {
  const { source, target } = await connectedEnds(1);
  const main = new Socket();
  target.closeWith(main);
  await source.transfer('send', Buffer.alloc(1));
  const waiting = expect(target.transfer('receive', Buffer.alloc(2))).rejects.toThrow();
  await setTimeout(20);
  main.destroy();
  await waiting;
});

test('accepts no data from a peer without the key, and still waits for the source', async () => {
  const { address, source, target } = await connectedEnds(1);
  const silent = connect(address).on('error', () => {});
  onTestFinished(() => void silent.destroy());
  await once(silent, 'connect');
  const stranger = DataConnections.connect({ ...address, key: randomBytes(32).toString('hex') });
  await expect(stranger.transfer('send', Buffer.from('bad'))).rejects.toThrow('TLS handshake');
  await stranger.close();
  const received = Buffer.alloc(3);
  await Promise.all([source.transfer('send', Buffer.from('yes')), target.transfer('receive', received)]);
  expect(received.toString()).toBe('yes');
});

test('names the address if the target does not listen', async () => {
  const { address, source, target } = await connectedEnds(1);
  await target.close();
  await expect(source.transfer('send', Buffer.alloc(1))).rejects.toThrow(
    `does not respond on port ${address.port}`,
  );
});

test('sends the all-zero blocks of allocated ranges as holes', async () => {
  const { writer, receive } = await connectedEnds(2);
  const block = 64 * 1024;
  const image = Buffer.alloc(maxLargeRecordBytes + 3 * block + 512);
  for (const at of [block - 1, 5 * block, 6 * block, image.length - 1]) image[at] = 1;
  const disk = {
    size: image.length,
    extents: async (_offset: number, length: number) => [{ length, zero: false }],
    read: async (offset: number, target: Buffer) => void image.copy(target, 0, offset),
  };
  const received = receive();
  const bytes = await writer.sendDisk({ number: 0, disk, mode: 'all', changes: undefined, onProgress() {} });
  await writer.end();
  const copy = Buffer.alloc(image.length, 0xff);
  for (const part of await received)
    if (!isMark(part)) copy.fill(part.data ?? 0, part.offset, part.offset + part.length);
  expect(bytes).toBe(3 * block + 512);
  expect(copy.equals(image)).toBe(true);
});

test('merges a long run of zeros into few records, which cannot fill the connection while the target zeroes', async () => {
  const { writer, receive } = await connectedEnds(1);
  const size = 5 * maxLargeRecordBytes;
  const disk = {
    size,
    extents: async (_offset: number, length: number) => [{ length, zero: false }],
    read: async (_offset: number, target: Buffer) => void target.fill(0),
  };
  const received = receive();
  await writer.sendDisk({ number: 0, disk, mode: 'all', changes: undefined, onProgress() {} });
  await writer.end();
  expect(await received).toEqual([{ disk: 0, offset: 0, length: size }]);
});
