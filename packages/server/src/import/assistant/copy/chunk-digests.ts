/** The content of a disk as one SHA-256 per chunk, which takes 8 MiB per TiB. */

import { createHash } from 'node:crypto';
import { mkdir, readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errorCode, writeFileAtomic } from '../../../host/files.ts';
import { sha256OnThread } from '../../../host/native/sha256.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { chunkBytes } from '../../../storage/copy/blocks/changed-chunks.ts';
import { isAllZeros } from '../../../storage/copy/blocks/compare.ts';

export const digestBytes = 32;
/** Represents a chunk of zeros, so that holes need no hashing. */
const zeroDigest = Buffer.alloc(digestBytes);

export const digestChunk = async (data: Buffer): Promise<Buffer> =>
  isAllZeros(data) ? zeroDigest : sha256OnThread(data);

export class ChunkDigests {
  readonly count: number;
  readonly bytes: Buffer;

  /** Without `initial`, the disk consists of zeros. */
  constructor(
    readonly size: number,
    initial?: Buffer,
  ) {
    this.count = Math.ceil(size / chunkBytes);
    this.bytes = Buffer.alloc(this.count * digestBytes);
    initial?.copy(this.bytes);
  }

  digest = (chunk: number): Buffer => this.bytes.subarray(chunk * digestBytes, (chunk + 1) * digestBytes);
  isZero = (chunk: number): boolean => this.digest(chunk).equals(zeroDigest);
  set = (chunk: number, digest: Buffer): void => void digest.copy(this.digest(chunk));
  lengthOf = (chunk: number): number => Math.min(chunkBytes, this.size - chunk * chunkBytes);
  /** Identifies the whole content. */
  fingerprint = (): string => createHash('sha256').update(this.bytes).digest('hex');
}

const folderOf = (paths: DataPaths, vmid: number): string =>
  join(paths.root, 'imports', 'digests', String(vmid));

export async function storeDigests(
  paths: DataPaths,
  vmid: number,
  key: string,
  { bytes }: ChunkDigests,
): Promise<void> {
  const path = join(folderOf(paths, vmid), key);
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await writeFileAtomic(path, bytes, { mode: 0o600 });
}

/** Returns undefined unless the stored digests have this fingerprint. */
export async function loadDigests(
  paths: DataPaths,
  vmid: number,
  key: string,
  { size, fingerprint }: { readonly size: number; readonly fingerprint: string },
): Promise<ChunkDigests | undefined> {
  const bytes = await readFile(join(folderOf(paths, vmid), key)).catch((error: unknown) => {
    if (errorCode(error) !== 'ENOENT') throw error;
  });
  const digests = bytes ? new ChunkDigests(size, bytes) : undefined;
  return digests?.fingerprint() === fingerprint ? digests : undefined;
}

export const removeDigests = (paths: DataPaths, vmid: number): Promise<void> =>
  rm(folderOf(paths, vmid), { recursive: true, force: true });
