/** Copies a large file of a guest to this node, for a sandboxed program that parses it. */
import { type FileHandle, mkdir, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { stagingPath } from '../../storage/sources/uploads/staging.ts';
import type { GuestFileSystem, InspectionContext } from './guest-files.ts';

const maxBytes = 512 * 1024 ** 2;

/** The copy is empty if the file is missing. */
export async function withExtractedFile<T>(
  files: GuestFileSystem,
  path: string,
  { scratch }: InspectionContext,
  work: (copy: string, file: FileHandle) => Promise<T>,
): Promise<T> {
  const folder = stagingPath(scratch);
  await mkdir(folder, { mode: 0o700 });
  try {
    const copy = join(folder, 'file');
    const file = await open(copy, 'w+');
    try {
      await files.copy(path, maxBytes, file.fd);
      return await work(copy, file);
    } finally {
      await file.close();
    }
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
