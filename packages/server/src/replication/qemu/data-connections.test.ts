import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { setTimeout } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { stallTimeoutMs } from '../../storage/streams/node-stream.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import {
  endRecord,
  type IncrementPart,
  isMark,
  maxRecordBytes,
  readSplitRecords,
  recordHead,
} from '../increment.ts';
import { DataConnections } from './data-connections.ts';
import { IncrementWriter } from './increment-writer.ts';

const { signal } = new AbortController();

async function connectedEnds(count: number) {
  const folder = mkdtempSync(join(tmpdir(), 'rydata-'));
  const path = join(folder, 'socket');
  const target = await DataConnections.accept(count, path, signal);
  const source = DataConnections.connect(count, async () => path);
  onTestFinished(async () => {
    await Promise.all([source.close(), target.close()]);
    rmSync(folder, { recursive: true });
  });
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
  return { source, target, writer, receive };
}

const comparable = (part: IncrementPart) =>
  isMark(part) ? part : { ...part, data: part.data?.toString('base64') };

test('delivers data, zeros and marks in their order', async () => {
  const { writer, receive } = await connectedEnds(2);
  const parts = Array.from({ length: 40 }, (_, offset): IncrementPart => {
    const length = offset % 5 === 0 ? maxRecordBytes : offset + 1;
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
  await expect(receive()).rejects.toThrow('The stream ended');
});

test('interrupts a transfer that the other node does not accept', async () => {
  const { source } = await connectedEnds(1);
  await source.transfer('send', Buffer.alloc(1));
  const blocked = expect(source.transfer('send', Buffer.alloc(32 * 1024 ** 2))).rejects.toThrow(
    'The stream ended',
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
  const waiting = expect(target.transfer('recv', Buffer.alloc(2))).rejects.toThrow();
  await setTimeout(20);
  main.destroy();
  await waiting;
});

test('gives up if the other node accepts no data for too long', async () => {
  const { source } = await connectedEnds(1);
  await source.transfer('send', Buffer.alloc(1));
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const stalled = expect(source.transfer('send', Buffer.alloc(32 * 1024 ** 2))).rejects.toThrow(
    'accepted no data',
  );
  await vi.advanceTimersByTimeAsync(0);
  await vi.advanceTimersByTimeAsync(stallTimeoutMs);
  await stalled;
});
