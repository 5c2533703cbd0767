/** Turns a tar file into a deduplicated container backup, for tests. */
import { createReadStream } from 'node:fs';
import type { StoredBackup } from '../../../../storage/datastore/datastore.ts';
import { FolderDatastore } from '../../../../storage/datastore/folder-datastore.ts';
import { StreamWriter } from '../../../../storage/datastore/stream.ts';
import { ByteReader } from '../../../../util/byte-reader.ts';
import { Catalog } from '../../pxar/catalog.ts';
import { writePxar } from '../../pxar/writer.ts';

export async function storeTar(
  folder: string,
  tar: string,
  format: 'pxar' | 'pxar without catalog' | 'tar stream',
): Promise<StoredBackup> {
  const datastore = new FolderDatastore(folder);
  const backup = await datastore.begin({ type: 'ct', vmid: 100, time: 1 });
  const begin = async (name: string) => {
    const index = await backup.beginIndex(name);
    const output = new StreamWriter(index);
    return { output, finish: () => output.finish().then(() => index.finish(output.index)) };
  };
  const files = await begin(format === 'tar stream' ? 'root.tar' : 'root.pxar');
  const names = format === 'pxar' ? await begin('catalog.pcat1') : undefined;
  if (format === 'tar stream')
    for await (const bytes of createReadStream(tar)) await files.output.write(bytes);
  else {
    const catalog = new Catalog(names?.output ?? { write: async () => {} });
    await catalog.begin('root.pxar.didx');
    await writePxar(new ByteReader(createReadStream(tar)), files.output, catalog);
  }
  await files.finish();
  await names?.finish();
  await backup.finish();
  return datastore.open(backup.name);
}
