/** Stream formats for volumes. The formats and their names match `pvesm export` in Proxmox VE. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ByteReader } from '../../../util/byte-reader.ts';

/**
 * The `+size` formats start with the volume size in 8 bytes, followed by the content:
 * - `raw`: the unmodified disk or file
 * - `qcow2`: the image file including its snapshots
 * - `tar`: the files of a subvolume
 *
 * `zfs` is the output of `zfs send`.
 */
export const streamFormats = ['raw+size', 'qcow2+size', 'tar+size', 'zfs'] as const;
export type StreamFormat = (typeof streamFormats)[number];

/** Selects which state of a volume is sent. */
export interface SentState {
  /** Snapshot to send. Defaults to the current state. */
  readonly snapshot?: string;
  /** Sends only the changes since this snapshot, which must exist on the receiving volume. */
  readonly base?: string;
  /** Includes the volume's snapshots, back to `base`. */
  readonly withSnapshots?: boolean;
}

/**
 * Consumes a chunk of a stream. Resolves when it is ready for more, after which the caller may reuse the
 * buffer.
 */
export type ByteSink = (bytes: Buffer) => Promise<void>;

export function sizeHeader(size: number): Buffer {
  const header = Buffer.alloc(8);
  header.writeBigUInt64LE(BigInt(size));
  return header;
}

/** Reads the volume size. Rejects with 'failed' if the header is truncated or the size is out of range. */
export async function readSizeHeader(input: ByteReader): Promise<number> {
  const header = await input.read(8);
  const size = header.length === 8 ? header.readBigUInt64LE() : -1n;
  if (size >= 0n && size <= BigInt(Number.MAX_SAFE_INTEGER)) return Number(size);
  throw new RyokanError(
    'failed',
    msg`[storage.streamHeader] the stream does not begin with the size of a volume. Check its format`,
  );
}

export const streamTooLongError = (): RyokanError =>
  new RyokanError(
    'failed',
    msg`[storage.streamTooLong] the stream is longer than the size at its beginning. Use a file from 'pvesm export', or import a plain disk image with 'qm disk import'`,
  );

export const streamTruncatedError = (): RyokanError =>
  new RyokanError('failed', msg`[storage.streamEnded] the stream ended before the volume was complete`);
