/** Holds the tar stream of a suspended container on the node, so that the container can resume before the upload. */
import { type FileHandle, open, rm } from 'node:fs/promises';
import { errorCode } from '../../../host/files.ts';
import { stagingPath } from '../../../storage/sources/uploads/staging.ts';
import type { ArchiveOutput } from '../archive-options.ts';
import { type ScratchFolder, usableBytes } from './scratch-space.ts';

/** The start of the stream stays in memory, so that a small backup needs no free space at all. */
export const spoolMemoryBytes = 64 * 1024 ** 2;
const pieceBytes = 1024 ** 2;

export class Spool implements ArchiveOutput {
  taken = 0;
  /** True once a write has failed for lack of space. */
  isFull = false;
  private readonly head: Buffer[] = [];
  private readonly files = new Map<string, { readonly handle: FileHandle; length: number }>();
  private folderIndex = 0;
  /** Bytes that may be written before the free space is checked again. */
  private allowance = 0;

  /** `folders` are filled one after another. */
  constructor(
    private readonly folders: readonly ScratchFolder[],
    private readonly memoryBytes = spoolMemoryBytes,
    private readonly makeUsable: (folder: ScratchFolder, bytes: number) => Promise<void> = async () => {},
  ) {}

  async write(bytes: Buffer): Promise<void> {
    this.taken += bytes.length;
    if (this.taken <= this.memoryBytes) return void this.head.push(Buffer.from(bytes));
    for (const folder of this.folders.slice(this.folderIndex)) {
      if (await this.append(folder, bytes)) return;
      this.folderIndex++;
      this.allowance = 0;
    }
    this.isFull = true;
    throw new Error('no space is left for the temporary archive');
  }

  async *read(): AsyncGenerator<Buffer> {
    yield* this.head.splice(0);
    for (const { handle, length } of this.files.values())
      for (let position = 0; position < length;) {
        const buffer = Buffer.allocUnsafe(Math.min(pieceBytes, length - position));
        const { bytesRead } = await handle.read({ buffer, position });
        if (bytesRead === 0) throw new Error('the temporary archive is truncated');
        position += bytesRead;
        yield buffer.subarray(0, bytesRead);
      }
  }

  async close(): Promise<void> {
    for (const { handle } of this.files.values()) await handle.close();
  }

  /** Returns false if the folder has no space. */
  private async append(folder: ScratchFolder, bytes: Buffer): Promise<boolean> {
    const { path, holdsBackup } = folder;
    if (this.allowance < bytes.length) {
      await this.makeUsable(folder, holdsBackup ? this.taken + 2 * bytes.length : bytes.length);
      const usable = await usableBytes(folder);
      const share = holdsBackup ? (usable - this.taken) / 2 : usable;
      this.allowance = Math.min(share, 16 * pieceBytes + bytes.length);
    }
    if (this.allowance < bytes.length) return false;
    try {
      const file = this.files.get(path) ?? (await this.create(path));
      await file.handle.writeFile(bytes);
      file.length += bytes.length;
      this.allowance -= bytes.length;
      return true;
    } catch (error) {
      if (['ENOSPC', 'EDQUOT'].includes(errorCode(error))) return false;
      throw error;
    }
  }

  /** The file is unlinked at once, so that it disappears even if the worker is killed. */
  private async create(folder: string) {
    const path = stagingPath(folder);
    const file = { handle: await open(path, 'wx+', 0o600), length: 0 };
    this.files.set(folder, file);
    await rm(path);
    return file;
  }
}
