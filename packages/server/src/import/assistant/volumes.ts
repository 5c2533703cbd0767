/** Creates the volumes of an imported guest and fills them from a source. */
import { open } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { digestArchive, digestTree } from '../../backup/container/tree-digest.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { formatSize } from '../../guests/core/config/disk-size.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { idRanges } from '../../guests/lxc/ids.ts';
import { unpackTemplate } from '../../guests/lxc/template/unpack.ts';
import { flushVolumes, withVolume } from '../../guests/lxc/volumes/task-mount.ts';
import { parseVolume } from '../../guests/lxc/volumes/volume-value.ts';
import { prepareVolume } from '../../guests/lxc/volumes/volumes.ts';
import { prepareDrive } from '../../guests/qemu/disks.ts';
import { qemuDriver } from '../../guests/qemu/driver.ts';
import { dropPageCache } from '../../host/native/page-cache.ts';
import { withImage } from '../../storage/images/image-server.ts';
import { withNewImage } from '../../storage/images/image-writer.ts';
import { readsAsZeros } from '../../storage/images/new-image.ts';
import { preferredFormat } from '../../storage/images/preferred-format.ts';
import { stagedFileUndo } from '../../storage/uploads/undos.ts';
import { mustWaitFor } from '../../storage/waiting-for-space.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { readableSize } from '../../util/readable-size.ts';
import { type CopyOptions, copyContent, digestContent } from './disk-stream.ts';
import type { DiskReader, SourceView } from './source.ts';
import type { MappedVolume, Translation } from './translate.ts';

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
        msg(
          'assistant.wrongSize',
        )`${key}: the disk has ${reader.size} bytes, but the source lists it with ${size}. Correct its size at the source.`,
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
    format: key === 'tpmstate0' ? 'raw' : preferredFormat(capabilities, undefined),
    size: Math.ceil(bytes / 512) * 512,
    onStaged: (path) => task.undo(stagedFileUndo, { path }),
    onPlaced: (placed) => task.undo('volume.remove', { volid: placed }),
  });
  task.log(msg('assistant.copyingDisk')`${key}: copying ${readableSize(bytes)} to '${volid}'`);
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
  await withNewImage(image, isZeroed, serveOptions(destination, volid), async (disk) => {
    // The space that the storage has added may hold the data of a previous owner.
    if (!isZeroed && padding > 0) await disk.writeZeroes(reader.size, padding);
    await copyContent(reader, disk, { ...options, isZeroed, signal: destination.task.signal });
  });
}

/** Reads a copy back from its storage, and compares it with the data received and optionally with the source. */
export async function isCopyIntact(
  destination: Destination,
  volid: string,
  reader: DiskReader,
  check: { readonly crc: number | undefined; readonly asksSource: boolean; onProgress(offset: number): void },
): Promise<boolean> {
  const image = await destination.services.storage.imageSource(volid);
  if (['file', 'host_device'].includes(image.source.driver)) {
    const file = await open(String(image.source.filename), 'r');
    await dropPageCache(file).finally(() => file.close());
  }
  const expected = check.asksSource ? reader.checksum?.() : undefined;
  expected?.catch(() => {});
  const { crc, sha256 } = await withImage(image, serveOptions(destination, volid), (disk) =>
    digestContent(disk, reader.size, {
      withSha256: expected !== undefined,
      signal: destination.task.signal,
      onProgress: check.onProgress,
    }),
  );
  return crc === check.crc && sha256 === (await expected);
}

export const mismatchError = (key: string): RyokanError =>
  new RyokanError(
    'failed',
    msg(
      'assistant.mismatch',
    )`${key}: the copy differs from the source and was discarded. Check that nothing writes to the disk at the source and that the storage here is healthy, and resume the import.`,
  );

async function* copiedTo(
  write: (bytes: Buffer) => Promise<void>,
  content: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer> {
  for await (const bytes of content) {
    await write(bytes);
    yield bytes;
  }
}

/** Copies and verifies a container volume, and returns its config value. */
export async function copyFiles(
  { services, task, vmid, guest: { config } }: Destination,
  { key, storage }: MappedVolume,
  view: SourceView,
  onProgress: (bytes: number) => void,
): Promise<string> {
  const content = view.readFiles?.(key);
  if (!content) throw new Error('the source lists a container, but cannot read files');
  const owner = { services, vmid, ids: idRanges({ unprivileged: config.unprivileged === '1' }) };
  const text = await prepareVolume(owner, key, config[key] ?? '', task);
  const volume = { key, value: parseVolume(key, text) };
  let position = 0;
  const options = {
    keepsDev: key !== 'rootfs',
    onBytes(count: number) {
      position += count;
      onProgress(position);
    },
  };
  const received = await withVolume(owner, volume, task, async (root) => {
    const digest = await digestArchive(options, (write) =>
      unpackTemplate({
        archive: key,
        content: copiedTo(write, content),
        isBackup: true,
        keepsDev: options.keepsDev,
        root,
        ids: owner.ids,
        scratch: services.paths.run,
        signal: task.signal,
        mustWait: mustWaitFor(services.storage, [storage]),
        log: task.log,
        onIgnoredError: task.warn,
      }),
    ).catch((cause: unknown) => {
      throw unpackFailure(key, cause);
    });
    await flushVolumes(root);
    return digest;
  });
  task.log(msg('assistant.verifying')`${key}: verifying the copy`);
  position = 0;
  // The second mount keeps the file system of an image from serving the files from its cache.
  const stored = await withVolume(owner, volume, task, (root) =>
    digestTree({ root, ids: owner.ids }, options, task.signal),
  );
  if (stored !== received) throw mismatchError(key);
  return text;
}

/** Replaces the advice that applies only to the restore of a backup. */
function unpackFailure(key: string, cause: unknown): unknown {
  if (!(cause instanceof RyokanError)) return cause;
  if (cause.code === 'no-space')
    return new RyokanError(
      'no-space',
      msg(
        'assistant.filesTooLarge',
      )`${key}: the files do not fit on the new volume. Enlarge the volume at the source or free up space here, and resume the import.`,
      { cause },
    );
  if (cause.text?.id !== 'backup.notUnpackable') return cause;
  const [, problem = ''] = cause.text.values;
  return new RyokanError(
    'failed',
    msg('assistant.notUnpackable')`${key}: the files from the source cannot be unpacked: ${problem}`,
    { cause },
  );
}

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
