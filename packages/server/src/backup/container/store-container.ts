/**
 * Backs up a container to a datastore. The backup contains the config, the files as a chunked pxar archive,
 * and the catalog that Proxmox Backup Server uses to browse them.
 */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { loadLocalGuest } from '../../guests/guest.ts';
import type { NewBackup, StoredBackup } from '../../storage/datastore/datastore.ts';
import { StreamWriter } from '../../storage/datastore/stream.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { deduplicatedLine } from '../core/monitored-lines.ts';
import { addStandbyBlobs } from '../core/standby-blobs.ts';
import { archiveContainer } from './archive-container.ts';
import type { ArchiveContainerOptions } from './archive-options.ts';
import { containerDocuments } from './archived-config.ts';
import { idMappingOf } from './changes/id-mapping.ts';
import { journalName } from './changes/journal.ts';
import { ContainerChanges, lastArchiveIn } from './changes/last-archive.ts';
import { Catalog } from './pxar/catalog.ts';
import { writePxar } from './pxar/writer.ts';
import { TarPipe } from './tar-pipe.ts';

const rootArchive = 'root.pxar';

export interface StoreContainerOptions
  extends Omit<ArchiveContainerOptions, 'asTree' | 'choose' | 'confirmChoice' | 'isShort'> {
  /** Previous backup of the container. Files that have not changed since then are not read again. */
  readonly last: StoredBackup | undefined;
}

export async function storeContainer(
  services: GuestServices,
  backup: NewBackup,
  { last, ...options }: StoreContainerOptions,
  task: TaskContext,
): Promise<void> {
  const { vmid } = backup;
  const begin = performance.now();
  for (const { name, text } of containerDocuments(services, vmid, options.omitted, options.origin))
    await backup.addBlob(name === 'pct.fw' ? 'fw.conf' : name, Buffer.from(text));
  await addStandbyBlobs(services.store, backup);
  const onUnreadable = (error: unknown, file: 'journal' | 'archive') =>
    task.warn(
      file === 'archive'
        ? msg`[backup.lastArchiveUnreadable] some unchanged files are read again, because a part of the last backup is unusable. Verify that backup. The cause: ${textOf(error)}`
        : msg`[backup.journalUnreadable] all files are read, because the change journal of the last backup is unusable. Verify that backup. The cause: ${textOf(error)}`,
    );
  const idMapping = idMappingOf(loadLocalGuest(services, 'lxc', vmid).config.properties, vmid);
  // This may move chunks to quarantine, so it must come before the chunks of the last backup are taken as present.
  const usable = last && (await lastArchiveIn(last, rootArchive, options.exclude, onUnreadable, idMapping));
  // Fetching the previous indexes lets the server reuse the chunks of the last backup.
  const all = [rootArchive, 'catalog.pcat1', journalName];
  const present = await Promise.all(
    all.map((name) => backup.previous(`${name}.didx`).catch(() => undefined)),
  );
  const [archive, catalogIndex, journalIndex] = [
    await backup.beginIndex(rootArchive),
    await backup.beginIndex('catalog.pcat1'),
    await backup.beginIndex(journalName),
  ];
  const [files, names, journal] = [
    new StreamWriter(archive),
    new StreamWriter(catalogIndex),
    new StreamWriter(journalIndex),
  ];
  const writers = [files, names, journal];
  const catalog = new Catalog(names);
  await catalog.begin(`${rootArchive}.didx`);
  // Change detection reads the previous archive and its journal, so both must be intact.
  const known = present[0] && present[2] ? usable : undefined;
  const changes = new ContainerChanges(known, options.exclude, files, journal, idMapping);
  // Reading a file again prolongs a suspension and takes temporary space. So even the smallest unchanged part comes
  // from the last backup, unless its chunks would have to be downloaded.
  const isLocal = await last?.isLocal?.();
  const choose = (root: string, folder: string, isSuspended: boolean) =>
    changes.find(root, folder, task.signal, isSuspended && isLocal ? 0 : undefined);
  const tar = new TarPipe((bytes) => writePxar(bytes, files, catalog, changes));
  try {
    await archiveContainer(
      services,
      vmid,
      tar,
      {
        ...options,
        asTree: true,
        choose,
        confirmChoice: () => changes.confirm(task.signal),
        isShort: known !== undefined,
      },
      task,
    );
    await tar.finish();
    await changes.finish();
    await Promise.all(writers.map((writer) => writer.finish()));
  } finally {
    await tar.close();
    await Promise.all(writers.map((writer) => writer.close()));
    await changes.close();
  }
  await archive.finish(files.index);
  await catalogIndex.finish(names.index);
  await journalIndex.finish(journal.index);
  if (changes.excluded > 0)
    task.log(msg`[backup.pxarExcluded] .pxarexclude has excluded ${changes.excluded} files or directories`);
  if (changes.unchanged > 0)
    task.log(
      msg`[backup.filesUnchanged] ${readableSize(changes.unchanged)} have not changed since the last backup, and were not read`,
    );
  task.log(
    msg`[backup.filesStored] files: ${readableSize(files.taken)}, ${readableSize(files.stored + names.stored)} stored`,
  );
  const read = Math.max(0, files.taken - changes.unchanged);
  task.log(deduplicatedLine(rootArchive, { read, total: files.taken, stored: files.stored }, begin));
}
