/** Writes a guest's backup either as an archive or as a deduplicated backup in a datastore. */

import { basename, dirname, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { formatVolumeId, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { GuestType } from '../../guests/core/guest-store.ts';
import { isNoSpace } from '../../host/files.ts';
import { reuseFreedMemory } from '../../host/native/allocator.ts';
import { withDiskPriority } from '../../host/process/ionice.ts';
import { backupFolder } from '../../storage/backup-folder.ts';
import type { Datastore, NewBackup, NewBackupRequest } from '../../storage/datastore/datastore.ts';
import { FailedVerifications } from '../../storage/datastore/failed-verifications.ts';
import { FolderDatastore } from '../../storage/datastore/folder-datastore.ts';
import { isServerFull } from '../../storage/datastore/pbs/api.ts';
import { stagingPath } from '../../storage/uploads/staging.ts';
import { stagedFileUndo } from '../../storage/uploads/undos.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { readableSize } from '../../util/readable-size.ts';
import { CompressedFile, type CompressOptions, compressionSuffixes } from '../core/compress.ts';
import type { BackupSettings } from '../core/options.ts';
import { storageFull, TargetSpace } from '../core/space/target-space.ts';
import type { WriteRequest } from '../core/strategy.ts';
import { markedBackups } from '../keep/prune.ts';
import { backupStrategies } from '../strategies.ts';
import { destinationOf } from './dump-folder.ts';

/** Returns the path that the archive of a backup gets. */
export async function archivePath(
  services: GuestServices,
  { type, vmid }: { readonly type: GuestType; readonly vmid: number },
  settings: BackupSettings,
  begin: Date,
): Promise<string> {
  const { storage, compression, dumpdir } = settings;
  const present = await markedBackups(destinationOf(services.storage, settings), storage, {}, { type, vmid });
  const time = timeNameAfter(begin, present.find(({ mark }) => mark !== 'renamed')?.ctime ?? 0);
  const extension = `${backupStrategies[type].writer.archiveExtension}${compressionSuffixes[compression]}`;
  return join(
    dumpdir ?? (await archiveFolder(services, storage)),
    `vzdump-${type}-${vmid}-${time}.${extension}`,
  );
}

/** Writes the backup as an archive and returns its volume ID. */
export async function writeArchive(
  services: GuestServices,
  request: WriteRequest,
  task: TaskContext,
): Promise<string> {
  const { guest, settings, begin } = request;
  const path = await archivePath(services, { type: guest.driver.type, vmid: guest.vmid }, settings, begin);
  const staged = stagingPath(dirname(path), '.dat');
  task.undo(stagedFileUndo, { path: staged, ...(settings.dumpdir === undefined ? {} : { isUserFolder: 1 }) });
  task.log(msg('backup.archiveStarts')`creating vzdump archive '${path}'`);
  const space = new TargetSpace(services, settings.dumpdir ?? settings.storage, dirname(path));
  const output = await space.guard(0, () => CompressedFile.create(staged, compressOptions(request), space));
  const size = await fillArchive(services, request, output, task);
  task.log(msg('backup.archiveSize')`archive file size: ${readableSize(size)}`);
  return destinationOf(services.storage, settings).adopt(
    settings.storage,
    'backup',
    basename(path),
    staged,
    task,
  );
}

/** Writes the backup as an archive to the FIFO behind `vzdump --stdout`. */
export async function sendArchive(
  services: GuestServices,
  pipe: string,
  request: WriteRequest,
  task: TaskContext,
): Promise<void> {
  task.log(msg('backup.sendsToStdout')`sending archive to stdout`);
  await fillArchive(services, request, await CompressedFile.toPipe(pipe, compressOptions(request)), task);
}

const compressOptions = ({ guest, settings }: WriteRequest): CompressOptions => ({
  ...settings,
  hasIndependentParts: backupStrategies[guest.driver.type].writer.archiveExtension === 'vma',
});

/** Fills and closes `output`, and returns its size. */
async function fillArchive(
  services: GuestServices,
  request: WriteRequest,
  output: CompressedFile,
  task: TaskContext,
): Promise<number> {
  const { writer } = backupStrategies[request.guest.driver.type];
  try {
    await withDiskPriority(request.settings.ionice, { children: writer.readsInChildProcesses }, () =>
      writer.writeArchive(services, request, output, task),
    );
    return await output.finish();
  } finally {
    await output.close();
  }
}

/**
 * Returns a time for an archive's name that reads as later than `lastSeconds`. Retention would otherwise remove the
 * new backup immediately if the clock was set back, or in the hour that repeats when daylight saving time ends.
 */
export function timeNameAfter(begin: Date, lastSeconds: number): string {
  for (let timeMs = Math.max(begin.getTime(), (lastSeconds + 1) * 1000); ; timeMs += 1000) {
    const name = timeName(new Date(timeMs));
    const parsed = parseVolumeName(`backup/vzdump-qemu-100-${name}.vma`);
    if (parsed.kind !== 'file' || (parsed.ctime ?? Number.POSITIVE_INFINITY) > lastSeconds) return name;
  }
}

/**
 * Returns the directory for the archive. The task writes there directly, even on network storage, because the
 * storage driver's helper process is only meant for short calls.
 */
async function archiveFolder({ storage }: GuestServices, id: string): Promise<string> {
  const driver = await storage.driver(id);
  const folder = (await driver.stagingFolder('backup')) ?? backupFolder(driver);
  if (folder !== undefined) return folder;
  throw new RyokanError('unsupported', msg('backup.noFiles')`Storage '${id}' cannot hold backup files`);
}

/** Undo step that removes an incomplete backup from a storage's datastore. Arguments: `{ storage, name }`. */
export const snapshotUndo = 'backup.snapshot';

/** Starts a backup or a copy in the datastore of `storage`, and registers its undo. */
export function beginSnapshot(
  services: GuestServices,
  storage: string,
  datastore: Datastore,
  request: NewBackupRequest,
  task: TaskContext,
): Promise<NewBackup> {
  const { store, settings, storage: storages } = services;
  const failed = new FailedVerifications({ store, node: settings.node }, storages.config(storage));
  const damaged = failed.sourcesOfDamage().map((name) => name.slice('backup/'.length));
  const space =
    datastore instanceof FolderDatastore ? new TargetSpace(services, storage, datastore.place) : undefined;
  return datastore
    .begin({ ...request, damaged, guard: space?.guard }, (name) => task.undo(snapshotUndo, { storage, name }))
    .catch((error: unknown) => {
      throw isServerFull(error) || isNoSpace(error) ? storageFull(storage, error) : error;
    });
}

/** Writes the backup to a datastore and returns its volume ID. */
export async function writeSnapshot(
  services: GuestServices,
  datastore: Datastore,
  request: WriteRequest,
  task: TaskContext,
): Promise<string> {
  const { vmid, driver } = request.guest;
  const { storage } = request.settings;
  const time = Math.floor(request.begin.getTime() / 1000);
  const { writer } = backupStrategies[driver.type];
  await reuseFreedMemory();
  const backup = await beginSnapshot(
    services,
    storage,
    datastore,
    { type: writer.datastoreType, vmid, time },
    task,
  );
  try {
    task.log(
      msg('backup.snapshotStarts')`creating deduplicated backup '${backup.name}' in '${datastore.place}'`,
    );
    await withDiskPriority(request.settings.ionice, { children: writer.readsInChildProcesses }, () =>
      writer.writeDeduplicated(services, request, { datastore, backup }, task),
    );
  } catch (error) {
    // A directory reports its own lack of space. Any other ENOSPC is about the temporary files of the backup.
    throw isServerFull(error) ? storageFull(storage, error) : error;
  } finally {
    backup.close();
  }
  return formatVolumeId(storage, `backup/${backup.name}`);
}

export const padTwoDigits = (value: number): string => String(value).padStart(2, '0');

/** Formats a time as `2026_01_31-23_59_59` in the node's time zone. */
export function timeName(time: Date): string {
  const date = [time.getFullYear(), padTwoDigits(time.getMonth() + 1), padTwoDigits(time.getDate())];
  return `${date.join('_')}-${[time.getHours(), time.getMinutes(), time.getSeconds()].map(padTwoDigits).join('_')}`;
}
