/** Reads the archive of a deduplicated container backup. */
import type { DeferredFile } from '../../guests/lxc/template/deferred-files.ts';
import type { StoredBackup } from '../../storage/datastore/datastore.ts';
import { DynamicIndex } from '../../storage/datastore/index-file.ts';
import { StoredStream } from '../../storage/datastore/stored-stream.ts';
import { readStream } from '../../storage/datastore/stream.ts';
import { deferLargeFiles } from './pxar/large-files.ts';
import { filesAsTar, readPxar } from './pxar/reader.ts';

const readIndex = async (backup: StoredBackup, name: string) => DynamicIndex.decode(await backup.index(name));

/** Returns undefined for a backup from an earlier version, which contains a tar archive instead of pxar. */
export async function openPxar(
  backup: StoredBackup,
): Promise<[archive: StoredStream, contents?: StoredStream] | undefined> {
  const has = (name: string) => backup.files.some(({ filename }) => filename === name);
  const stream = async (name: string) => new StoredStream(backup, await readIndex(backup, name));
  if (has('root.tar.didx')) return undefined;
  if (has('root.mpxar.didx')) return [await stream('root.mpxar.didx'), await stream('root.ppxar.didx')];
  return [await stream('root.pxar.didx')];
}

/**
 * Returns the files of a deduplicated backup as a tar stream. See `filesAsTar` for `findsAllHoles`. With `deferred`, large files
 * have no data in the stream, and are added to that list as the stream is read.
 */
export async function* storedFiles(
  backup: StoredBackup,
  { findsAllHoles = true, deferred }: { findsAllHoles?: boolean; deferred?: DeferredFile[] | undefined } = {},
): AsyncGenerator<Buffer> {
  const pxar = await openPxar(backup);
  if (!pxar) return yield* readStream(backup, await readIndex(backup, 'root.tar.didx'));
  const files = readPxar(...pxar);
  yield* filesAsTar(deferred ? deferLargeFiles(files, deferred) : files, findsAllHoles);
}
