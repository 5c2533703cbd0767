/** Keeps the data of large files out of the tar stream of a restore. See guests/lxc/template/deferred-files.ts. */

import type { DeferredFile } from '../../../guests/lxc/template/deferred-files.ts';
import { repeatedName } from '../../../guests/lxc/template/unpack-errors.ts';
import { splitAtZeros } from '../../../storage/copy/blocks/compare.ts';
import type { FileEntry } from '../../../util/tar-stream/file-entry.ts';
import { configFolder } from '../archived-config.ts';
import { holeBlockBytes, maxHeldBytes, type Payload } from './holes.ts';
import type { FoundFile } from './reader.ts';

/**
 * Yields the large files without their data, and adds them to `deferred`. Throws if a later entry would replace one of them,
 * because the data would then be written into the replacement. `name` is that of the backup.
 */
export async function* deferLargeFiles(
  name: string,
  files: AsyncIterable<FoundFile>,
  deferred: DeferredFile[],
): AsyncGenerator<FoundFile> {
  const deferredPaths = new Set<string>();
  for await (const file of files) {
    const { entry, payload } = file;
    if (deferredPaths.has(entry.path)) throw repeatedName(name, entry.path);
    if (payload && payload.length > maxHeldBytes && canDefer(entry)) {
      // The extended attributes point into a chunk, so the whole entry would keep megabytes in memory for each file.
      const { path, size, time } = entry;
      deferred.push({ entry: { path, size, time }, read: (write) => readData(payload, write) });
      deferredPaths.add(path);
      yield { entry };
    } else yield file;
  }
}

/** tar skips files at and below these paths. A write removes a file's capabilities, and can clear its setuid and setgid bits. */
const canDefer = ({ path, type, mode, xattrs }: FileEntry): boolean =>
  type === 'file' &&
  !['dev', configFolder].some((folder) => `${path}/`.startsWith(`${folder}/`)) &&
  !xattrs.has('security.capability') &&
  (mode & 0o6000) === 0;

function readData(
  { stream, offset, length }: Payload,
  write: Parameters<DeferredFile['read']>[0],
): Promise<void> {
  return stream.visitData(offset, length, async (position, piece) => {
    for (const block of splitAtZeros(position, piece, holeBlockBytes))
      if (block.data) await write(block.offset, block.data);
  });
}
