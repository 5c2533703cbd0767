/** Reads the archive of a deduplicated container backup. */
import type { StoredBackup } from '../../storage/datastore/datastore.ts';
import { DynamicIndex } from '../../storage/datastore/index-file.ts';
import { StoredStream } from '../../storage/datastore/stored-stream.ts';
import { readStream } from '../../storage/datastore/stream.ts';
import { pxarAsTar } from './pxar/reader.ts';

/** Returns the files of a deduplicated backup as a tar stream. */
export async function* storedFiles(backup: StoredBackup): AsyncGenerator<Buffer> {
  const has = (name: string) => backup.files.some(({ filename }) => filename === name);
  const index = async (name: string) => DynamicIndex.decode(await backup.index(name));
  const stream = async (name: string) => new StoredStream(backup, await index(name));
  // Backups from earlier versions contain a tar archive instead of pxar.
  if (has('root.tar.didx')) yield* readStream(backup, await index('root.tar.didx'));
  else if (has('root.mpxar.didx'))
    yield* pxarAsTar(await stream('root.mpxar.didx'), await stream('root.ppxar.didx'));
  else yield* pxarAsTar(await stream('root.pxar.didx'));
}
