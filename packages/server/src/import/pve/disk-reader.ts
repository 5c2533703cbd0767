/** A disk that reader-program.ts has opened. See disk-program.ts for the requests that compare it with a copy. */
import { createHash } from 'node:crypto';
import { Type } from '@ryokan/api/schema/types.ts';
import { chunkBytes } from '../../storage/copy/blocks/changed-chunks.ts';
import { digestBytes } from '../assistant/copy/chunk-digests.ts';
import type { ByteRange, DiskChanges, DiskReader } from '../assistant/source.ts';
import { blockHashBytes, patchBlockBytes } from './disk-program.ts';
import { protocolError, readExactly, readResponse, throwExitReason } from './responses.ts';
import type { SshCommand } from './ssh.ts';

const maxPieceBytes = 1024 ** 2;
const changesSchema = Type.Object({
  written: Type.Optional(Type.String()),
  freed: Type.Optional(Type.String()),
});

export interface OpenDisk extends Pick<DiskReader, 'size' | 'version'> {
  readonly command: SshCommand;
  /** Opens the disk again, after an unfinished response has made a command unusable. */
  reopen(): Promise<SshCommand>;
  /** Returns the name of the snapshot that has this version, if it can name the changes since. */
  snapshotOf(version: string): string | undefined;
}

/** Only `patch` may be called while another call is in progress, and only beside itself. */
export function diskReader({ size, version, command: first, reopen, snapshotOf }: OpenDisk): DiskReader {
  let current: Promise<SshCommand> | undefined = Promise.resolve(first);
  let lastPatch: Promise<unknown> = Promise.resolve();
  const connect = () => {
    current ??= reopen();
    return current;
  };
  const close = async () => {
    const closing = current;
    current = undefined;
    await (await closing?.catch(() => undefined))?.close();
  };
  async function* exchange<T>(respond: (command: SshCommand) => AsyncIterable<T>): AsyncGenerator<T> {
    let isComplete = false;
    try {
      yield* respond(await connect());
      isComplete = true;
    } finally {
      if (!isComplete) await close();
    }
  }
  return {
    size,
    version,
    close,
    read: (range) => exchange((command) => readFrames(command, range)),
    digests: () =>
      exchange(async function* (command) {
        command.write('digests\n');
        for (let offset = 0; offset < size; offset += chunkBytes)
          yield await readExactly(command, digestBytes);
      }),
    async patch(offset, data) {
      const command = await connect();
      command.write(`patch ${offset} ${blockHashes(data).toString('base64')}\n`);
      // The responses arrive in the order of the requests. After a failure, all later calls fail too.
      const done = lastPatch.then(() => applyPatch(command, data));
      lastPatch = done;
      return done;
    },
    async changesSince(earlier, wasZero) {
      const snapshot = snapshotOf(earlier);
      return snapshot === undefined ? undefined : readChanges(await connect(), snapshot, size, wasZero);
    },
  };
}

function* blocksOf(data: Buffer): Generator<Buffer> {
  for (let start = 0; start < data.length; start += patchBlockBytes)
    yield data.subarray(start, start + patchBlockBytes);
}

const blockHashes = (data: Buffer): Buffer =>
  Buffer.concat(
    [...blocksOf(data)].map((block) =>
      createHash('sha256').update(block).digest().subarray(0, blockHashBytes),
    ),
  );

async function applyPatch(command: SshCommand, data: Buffer): Promise<Buffer> {
  for (const block of blocksOf(data)) {
    const kind = (command.output.readIfBuffered(1) ?? (await readExactly(command, 1))).toString('latin1');
    if (kind === 'Z') block.fill(0);
    else if (kind === 'D') await fillExactly(command, block);
    else if (kind !== 'S') throw protocolError();
  }
  return readExactly(command, digestBytes);
}

/** Returns undefined if the storage cannot list the changes. Hashing the disk then finds them. */
async function readChanges(
  command: SshCommand,
  snapshot: string,
  size: number,
  wasZero: (chunk: number) => boolean,
): Promise<DiskChanges | undefined> {
  command.write(`changes ${snapshot}\n`);
  const response = await readResponse(changesSchema, command);
  if (response.written === undefined || response.freed === undefined) return undefined;
  const [written, freed] = [Buffer.from(response.written, 'base64'), Buffer.from(response.freed, 'base64')];
  const has = (bitmap: Buffer, chunk: number) => (((bitmap[chunk >> 3] ?? 0) >> (chunk & 7)) & 1) === 1;
  const chunks = new Set<number>();
  for (let chunk = 0; chunk * chunkBytes < size; chunk++)
    // ZFS reports everything after the last written block as freed.
    if (has(written, chunk) || (has(freed, chunk) && !wasZero(chunk))) chunks.add(chunk);
  return { chunks };
}

async function fillExactly(command: SshCommand, target: Buffer): Promise<void> {
  if ((await command.output.fill(target)) < target.length) await throwExitReason(command);
}

async function* readFrames(command: SshCommand, range: ByteRange): AsyncGenerator<Buffer | number> {
  if (range.length === 0) return;
  // ssh delivers small pieces, each of which would pass through every layer of the copy.
  const buffer = Buffer.allocUnsafeSlow(Math.min(range.length, maxPieceBytes));
  command.write(`read ${range.offset} ${range.length}\n`);
  for (let left = range.length; left > 0;) {
    const header = await readExactly(command, 9);
    const kind = header.toString('latin1', 0, 1);
    const length = Number(header.readBigUInt64BE(1));
    if (length === 0 || length > left || (kind !== 'D' && kind !== 'Z')) throw protocolError();
    left -= length;
    if (kind === 'Z') yield length;
    else
      for (let done = 0; done < length; done += buffer.length) {
        const piece = buffer.subarray(0, length - done);
        await fillExactly(command, piece);
        yield piece;
      }
  }
}
