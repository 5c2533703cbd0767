/** Reads the archive of a deduplicated container backup. */
import type { DeferredFile } from '../../guests/lxc/template/deferred-files.ts';
import type { StoredBackup } from '../../storage/datastore/datastore.ts';
import { DynamicIndex } from '../../storage/datastore/index-file.ts';
import { StoredStream } from '../../storage/datastore/stored-stream.ts';
import { readStream } from '../../storage/datastore/stream.ts';
import { deferLargeFiles } from './pxar/large-files.ts';
import { filesAsTar, readPxar } from './pxar/reader.ts';

export type BackupStreams = Pick<StoredBackup, 'files' | 'index' | 'chunk' | 'zeros'>;

export const tarStreamFile = 'root.tar.didx';

const readIndex = async (backup: BackupStreams, name: string) =>
  DynamicIndex.decode(await backup.index(name));

export const openStream = async (backup: BackupStreams, name: string): Promise<StoredStream> =>
  new StoredStream(backup, await readIndex(backup, name));

export const hasTarStream = ({ files }: BackupStreams): boolean =>
  files.some(({ filename }) => filename === tarStreamFile);

/** Returns undefined for a backup from an earlier version, which contains a tar archive instead of pxar. */
export async function openPxar(
  backup: BackupStreams,
): Promise<[archive: StoredStream, contents?: StoredStream] | undefined> {
  const has = (name: string) => backup.files.some(({ filename }) => filename === name);
  const stream = (name: string) => openStream(backup, name);
  if (hasTarStream(backup)) return undefined;
  if (has('root.mpxar.didx')) return [await stream('root.mpxar.didx'), await stream('root.ppxar.didx')];
  return [await stream('root.pxar.didx')];
}

interface StoredFilesOptions {
  /** See `filesAsTar`. */
  readonly findsAllHoles?: boolean;
  /** If given, large files have no data in the stream, and are added to this list as the stream is read. */
  readonly deferred?: DeferredFile[] | undefined;
  /** Called with the fraction of the backup that has been read. The calls continue while `deferred` files are read. */
  readonly onProgress?: (fraction: number) => void;
}

/** Returns the files of a deduplicated backup as a tar stream. */
export async function* storedFiles(
  backup: StoredBackup,
  { findsAllHoles = true, deferred, onProgress }: StoredFilesOptions = {},
): AsyncGenerator<Buffer> {
  const pxar = await openPxar(backup);
  if (!pxar) {
    const index = await readIndex(backup, tarStreamFile);
    let doneBytes = 0;
    for await (const chunk of readStream(backup, index)) {
      yield chunk;
      doneBytes += chunk.length;
      onProgress?.(doneBytes / index.size);
    }
    return;
  }
  const [archive, contents] = pxar;
  if (onProgress) StoredStream.reportProgress(contents ? [archive, contents] : [archive], onProgress);
  const files = readPxar(archive, contents);
  yield* filesAsTar(deferred ? deferLargeFiles(backup.name, files, deferred) : files, findsAllHoles);
}
