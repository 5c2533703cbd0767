/** The files of VMware VMs in a local directory, such as a mounted NFS datastore. */
import { constants } from 'node:fs';
import { type FileHandle, open, readlink, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { errorCode } from '../../../host/files.ts';
import { isWithin } from '../../core/config/relative-paths.ts';
import { missingFile, outsideSource, truncatedFile, type VmFiles } from './files.ts';

const chunkBytes = 1024 ** 2;
/** Linux's O_PATH, which Node.js does not export. It resolves a path without opening a device or FIFO. */
const pathOnly = 0o10000000;

/** Checks the file descriptor instead of the path, because the file server can swap a symbolic link at any time. */
async function openWithin(root: string, path: string): Promise<FileHandle> {
  const found = await open(join(root, path), pathOnly).catch((error: unknown) => {
    throw ['ENOENT', 'ENOTDIR'].includes(errorCode(error)) ? missingFile(join(root, path)) : error;
  });
  try {
    const link = `/proc/self/fd/${found.fd}`;
    if (!(await found.stat()).isFile() || !isWithin(await readlink(link), await realpath(root)))
      throw outsideSource(path);
    return await open(link, constants.O_RDONLY);
  } finally {
    await found.close();
  }
}

export function folderFiles(root: string, signal?: AbortSignal): VmFiles {
  async function* stream(path: string, offset: number, end: number): AsyncGenerator<Buffer> {
    const buffer = Buffer.allocUnsafe(Math.min(chunkBytes, end - offset));
    const handle = await openWithin(root, path);
    try {
      for (let position = offset; position < end;) {
        signal?.throwIfAborted();
        const { bytesRead } = await handle.read(buffer, 0, Math.min(buffer.length, end - position), position);
        if (bytesRead === 0) throw truncatedFile(path);
        position += bytesRead;
        yield buffer.subarray(0, bytesRead);
      }
    } finally {
      await handle.close();
    }
  }
  return {
    // Another datastore must be a subdirectory with its UUID as the name. Looking for the file elsewhere could find
    // the wrong disk, because VMware gives a VM's first disk on each datastore the same path.
    datastore: (uuidOrName) => uuidOrName,
    async open(path) {
      const handle = await openWithin(root, path);
      const { size, mtimeMs } = await handle.stat().finally(() => handle.close());
      return {
        path,
        size,
        modified: String(mtimeMs),
        stream: (offset, length) => stream(path, offset, offset + length),
      };
    },
  };
}
