/** Creates the volumes of an imported guest and fills them from a source. */

import { open } from 'node:fs/promises';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../../guests/core/config/config-file.ts';
import { formatSize } from '../../../guests/core/config/disk-size.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { prepareDrive } from '../../../guests/qemu/disks.ts';
import { qemuDriver } from '../../../guests/qemu/driver.ts';
import { defaultTpmFormat } from '../../../guests/qemu/tpm-volume.ts';
import { dropPageCache } from '../../../host/native/page-cache.ts';
import { withImage } from '../../../storage/images/image-server.ts';
import { withNewImage } from '../../../storage/images/image-writer.ts';
import type { NbdClient } from '../../../storage/images/nbd/client.ts';
import { readsAsZeros } from '../../../storage/images/new-image.ts';
import { preferredFormat } from '../../../storage/images/preferred-format.ts';
import { stagedFileUndo } from '../../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { DiskReader, SourceView } from '../source.ts';
import type { MappedVolume, Translation } from '../translate.ts';
import { type CopyOptions, copyContent, digestContent } from './disk-stream.ts';

/** The guest that receives the volumes. Each new volume has an undo in `task`. */
export interface Destination {
  readonly services: GuestServices;
  readonly task: TaskContext;
  readonly vmid: number;
  readonly guest: Translation;
}

/** Storages round the size of a volume up, for example to an LVM extent. */
const maxRoundingBytes = 1024 ** 3;

export async function withDisk<T>(
  view: SourceView,
  { key, size }: MappedVolume,
  work: (reader: DiskReader) => Promise<T>,
): Promise<T> {
  const reader = await view.openDisk(key);
  try {
    if (!Number.isSafeInteger(reader.size) || reader.size <= 0 || reader.size > size + maxRoundingBytes)
      throw new RyokanError(
        'failed',
        msg`[assistant.wrongSize] ${key}: the disk has ${reader.size} bytes, but the source lists it with ${size}. Correct its size at the source`,
      );
    return await work(reader);
  } finally {
    await reader.close().catch(() => {});
  }
}

export async function allocateDisk(
  { services, task, vmid }: Destination,
  { key, storage }: MappedVolume,
  bytes: number,
): Promise<string> {
  const { capabilities } = await services.storage.driver(storage);
  const volid = await services.storage.allocate(storage, {
    vmid,
    format: key === 'tpmstate0' ? defaultTpmFormat(capabilities) : preferredFormat(capabilities, undefined),
    size: Math.ceil(bytes / 512) * 512,
    onStaged: (path) => task.undo(stagedFileUndo, { path }),
    onPlaced: (placed) => task.undo('volume.remove', { volid: placed }),
  });
  task.log(msg`[assistant.copyingDisk] ${key}: copying ${readableSize(bytes)} to '${volid}'`);
  return volid;
}

/** Returns the config value that attaches a copied disk. */
export async function diskValue(
  { services, guest }: Destination,
  key: string,
  volid: string,
): Promise<string> {
  const { size } = await services.storage.info(volid);
  return qemuDriver.config.withVolume(key, guest.config[key] ?? '', volid, formatSize(size));
}

const serveOptions = ({ services, task }: Destination, volid: string) => ({
  name: volid,
  run: services.paths.run,
  signal: task.signal,
  undo: task.undo.bind(task),
});

export async function fillDisk(
  destination: Destination,
  volid: string,
  reader: DiskReader,
  options: Pick<CopyOptions, 'from' | 'save' | 'onProgress'>,
): Promise<void> {
  const { storage } = destination.services;
  const image = await storage.imageSource(volid);
  const isZeroed = await readsAsZeros(storage, volid);
  const padding = (await storage.info(volid)).size - reader.size;
  const serving = { ...serveOptions(destination, volid), bypassesCache: true };
  await withNewImage(image, isZeroed, serving, async (disk) => {
    // The space that the storage has added may hold the data of a previous owner.
    if (!isZeroed && padding > 0) await disk.writeZeroes(reader.size, padding);
    await copyContent(reader, disk, { ...options, isZeroed, signal: destination.task.signal });
  });
}

/** Opens an existing copy. Without `writable`, the data comes from the storage instead of the page cache. */
export async function withCopy<T>(
  destination: Destination,
  volid: string,
  writable: boolean,
  work: (disk: NbdClient) => Promise<T>,
): Promise<T> {
  const image = await destination.services.storage.imageSource(volid);
  if (!writable && ['file', 'host_device'].includes(image.source.driver)) {
    const file = await open(String(image.source.filename), 'r');
    try {
      // The writes of a killed run or of a rehearsal may not have reached the disk yet.
      await file.sync();
      await dropPageCache(file);
    } finally {
      await file.close();
    }
  }
  return withImage(image, { ...serveOptions(destination, volid), writable }, work);
}

/** Reads a whole copy back from its storage. */
export const readBack = (
  destination: Destination,
  volid: string,
  size: number,
  onProgress: (offset: number) => void,
  signal = destination.task.signal,
): ReturnType<typeof digestContent> =>
  withCopy(destination, volid, false, (disk) => digestContent(disk, size, { signal, onProgress }));

export const mismatchError = (key: string): RyokanError =>
  new RyokanError(
    'failed',
    msg`[assistant.mismatch] ${key}: the copy differs from the source and was discarded. Check that nothing writes to the disk at the source and that the storage here is healthy, and resume the import`,
  );

/** Creates the EFI, TPM and cloud-init drives that have no data to copy. */
export async function createEmptyDrives({
  services,
  task,
  vmid,
  guest,
}: Destination): Promise<ConfigProperties> {
  const values: Record<string, string> = {};
  for (const key of guest.emptyDrives)
    values[key] = await prepareDrive(services, vmid, key, guest.config[key] ?? '', task);
  return values;
}
