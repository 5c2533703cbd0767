/** Types, errors and blob formats that the parts of the test backup server (server-testbed.ts) share. */
import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { decompress } from '../../../../host/native/zstd.ts';

export const mib = 1024 ** 2;
export const chunkSize = 4 * mib;

export interface Snapshot {
  readonly type: string;
  readonly id: string;
  readonly time: number;
  readonly files: Map<string, Buffer>;
  finished: boolean;
  /** True while a session writes the snapshot. */
  locked?: boolean;
  protected: boolean;
}

export interface Session {
  call(name: string, values: URLSearchParams, body: Buffer | Record<string, unknown>): Promise<unknown>;
  /** Called when the connection closes. */
  end(): void;
}

export class HttpError extends Error {
  constructor(
    readonly status: number,
    text: string,
  ) {
    super(text);
  }
}

export const assertRequest: (condition: unknown, text: string, status?: number) => asserts condition = (
  condition,
  text,
  status = 400,
) => {
  if (!condition) throw new HttpError(status, text);
};
export const sha256 = (...parts: readonly Buffer[]): Buffer => {
  const hash = createHash('sha256');
  for (const part of parts) hash.update(part);
  return hash.digest();
};

export function* digestsOf(file: Buffer, name: string): Generator<string> {
  const step = name.endsWith('.fidx') ? 32 : name.endsWith('.didx') ? 40 : 0;
  if (step > 0)
    for (let place = 4096 + step; place <= file.length; place += step)
      yield file.toString('hex', place - 32, place);
}

export const isEncrypted = (blob: Buffer): boolean =>
  ['7b6785be222d4cf0', 'e6591bbf0bbfd80b'].includes(blob.toString('hex', 0, 8));

export function checkedBlob(blob: Buffer): Buffer {
  const begin = isEncrypted(blob) ? 44 : 12;
  assertRequest(
    blob.length >= begin && crc32(blob.subarray(begin)) === blob.readUInt32LE(8),
    'wrong CRC of a blob',
  );
  assertRequest(blob.length <= 16 * mib + 44, 'a blob is too large');
  return blob;
}

export async function contentOf(blob: Buffer | undefined): Promise<Buffer> {
  assertRequest(blob, 'a file is missing');
  const isCompressed = blob.toString('hex', 0, 8) === '31b958426fb6a37f';
  return isCompressed ? decompress(blob.subarray(12)) : blob.subarray(12);
}

/** The fingerprint of each snapshot's encryption key, which a real server stores in the manifest. */
export const keys = new WeakMap<Snapshot, string | undefined>();
