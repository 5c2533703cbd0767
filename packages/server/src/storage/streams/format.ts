/** How a volume travels as a stream of bytes. Formats and their names are those of `pvesm export` in Proxmox VE. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ByteReader } from '../../util/byte-reader.ts';

/**
 * `…+size`: the size of the volume in 8 bytes, then the content. `raw`: the disk, or the file, as it is; `qcow2`: the image file with
 * the snapshots in it; `tar`: the files of a subvolume; `zfs`: what `zfs send` writes.
 */
export const streamFormats = ['raw+size', 'qcow2+size', 'tar+size', 'zfs'] as const;
export type StreamFormat = (typeof streamFormats)[number];

/** What of a volume travels. */
export interface SentState {
  /** The state that this snapshot keeps; absent for the current one. */
  readonly snapshot?: string;
  /** Only what has changed since this snapshot, which the receiving volume has. */
  readonly base?: string;
  /** With the snapshots of the volume, back to `base`. */
  readonly withSnapshots?: boolean;
}

/** Takes a part of a stream; resolves when it wants more. The bytes may be overwritten then. */
export type ByteSink = (bytes: Buffer) => Promise<void>;

export function sizeHeader(size: number): Buffer {
  const header = Buffer.alloc(8);
  header.writeBigUInt64LE(BigInt(size));
  return header;
}

/** Rejects with 'failed' when the stream ends before, or names no size that a volume could have. */
export async function readSizeHeader(input: ByteReader): Promise<number> {
  const header = await input.read(8);
  const size = header.length === 8 ? header.readBigUInt64LE() : -1n;
  if (size >= 0n && size <= BigInt(Number.MAX_SAFE_INTEGER)) return Number(size);
  throw new RyokanError(
    'failed',
    msg('storage.streamHeader')`The stream does not begin with the size of a volume. Check its format.`,
  );
}

export const endedEarly = (): RyokanError =>
  new RyokanError('failed', msg('storage.streamEnded')`The stream ended before the volume was complete.`);
