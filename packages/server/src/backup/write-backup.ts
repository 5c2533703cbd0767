/** Writes a guest's backup either as an archive or as a deduplicated backup in a datastore. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { formatVolumeId, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { readGuest } from '../guests/core/guest-store.ts';
import { disksInBackup, type ReadVmOptions, readVm } from '../guests/qemu/point-in-time/read-vm.ts';
import { errorCode } from '../host/files.ts';
import { withDiskPriority } from '../host/process/ionice.ts';
import { backupFolder } from '../storage/backup-folder.ts';
import type { Datastore, NewBackup } from '../storage/datastore/datastore.ts';
import { stagingPath } from '../storage/uploads/staging.ts';
import { stagedFileUndo } from '../storage/uploads/undos.ts';
import type { TaskContext } from '../tasks/task.ts';
import { RateLimit, type ReadLimits } from '../util/rate-limit.ts';
import { readableSize } from '../util/readable-size.ts';
import { CompressedFile, compressionSuffixes, storageFull } from './compress.ts';
import { archiveContainer } from './container/archive-container.ts';
import { storeContainer } from './container/store-container.ts';
import type { BackupSettings } from './options.ts';
import { markedBackups } from './prune.ts';
import type { BackupGuest } from './run.ts';
import { archiveVm } from './vm/archive-vm.ts';
import { lastDisks, storeVm } from './vm/store-vm.ts';

export interface GuestBackupRequest {
  readonly guest: BackupGuest;
  readonly settings: BackupSettings;
  readonly begin: Date;
  /** True if the guest was shut down for this backup and must be restarted. */
  readonly restart: boolean;
}

/** Writes the backup as an archive and returns its volume ID. The caller must hold the guest lock. */
export async function writeArchive(
  services: GuestServices,
  request: GuestBackupRequest,
  task: TaskContext,
): Promise<string> {
  const { type, vmid } = request.guest;
  const { storage, compression, threads, ionice, mode, exclude, tmpdir: scratch } = request.settings;
  const kind = type === 'qemu' ? 'vma' : 'tar';
  const time = timeName(await timeAfterLast(services, request));
  const file = `vzdump-${type}-${vmid}-${time}.${kind}${compressionSuffixes[compression]}`;
  const folder = await archiveFolder(services, storage);
  const staged = stagingPath(folder, '.dat');
  task.undo(stagedFileUndo, { path: staged });
  task.log(msg('backup.archiveStarts')`creating vzdump archive '${folder}/${file}'`);
  const output = await CompressedFile.create(staged, { compression, threads, ionice });
  try {
    const pace = readLimitsOf(request.settings);
    await withDiskPriority(ionice, { children: type === 'lxc' }, () =>
      type === 'lxc'
        ? archiveContainer(services, vmid, output, { mode, limit: pace.limit, exclude, scratch }, task)
        : readVm(services, vmid, readOptions(services, request), task, (content) =>
            archiveVm(vmid, content, output, pace, task),
          ),
    );
    task.log(msg('backup.archiveSize')`archive file size: ${readableSize(await output.finish())}`);
  } finally {
    await output.close();
  }
  return services.storage.adopt(storage, 'backup', file, staged, task);
}

/**
 * Returns a timestamp later than that of the last backup. If the clock was set back, retention would
 * otherwise remove the new backup immediately.
 */
async function timeAfterLast({ storage }: GuestServices, request: GuestBackupRequest): Promise<Date> {
  const [last] = await markedBackups(storage, request.settings.storage, {}, request.guest);
  return new Date(Math.max(request.begin.getTime(), ((last?.ctime ?? 0) + 1) * 1000));
}

/**
 * Returns the directory for the archive. The task writes there directly, even on network storage, because the
 * driver's process is only meant for short calls.
 */
async function archiveFolder({ storage }: GuestServices, id: string): Promise<string> {
  const driver = await storage.driver(id);
  const folder = (await driver.stagingFolder('backup')) ?? backupFolder(driver);
  if (folder !== undefined) return folder;
  throw new RyokanError('unsupported', msg('backup.noFiles')`Storage '${id}' cannot hold backup files`);
}

/** Undo step that removes an incomplete backup from a storage's datastore. Arguments: `{ storage, name }`. */
export const snapshotUndo = 'backup.snapshot';

/** Writes the backup to a datastore and returns its volume ID. The caller must hold the guest lock. */
export async function writeSnapshot(
  services: GuestServices,
  datastore: Datastore,
  request: GuestBackupRequest,
  task: TaskContext,
): Promise<string> {
  const { type, vmid } = request.guest;
  const { storage } = request.settings;
  const time = Math.floor(request.begin.getTime() / 1000);
  const kind = type === 'qemu' ? 'vm' : 'ct';
  const backup = await datastore.begin({ type: kind, vmid, time }, (name) =>
    task.undo(snapshotUndo, { storage, name }),
  );
  try {
    task.log(
      msg('backup.snapshotStarts')`creating deduplicated backup '${backup.name}' in '${datastore.place}'`,
    );
    await withDiskPriority(request.settings.ionice, { children: type === 'lxc' }, () =>
      fillBackup(services, datastore, backup, request, task),
    );
  } catch (error) {
    throw ['ENOSPC', 'EDQUOT'].includes(errorCode(error)) ? storageFull(error) : error;
  } finally {
    backup.close();
  }
  return formatVolumeId(storage, `backup/${backup.name}`);
}

async function fillBackup(
  services: GuestServices,
  datastore: Datastore,
  backup: NewBackup,
  request: GuestBackupRequest,
  task: TaskContext,
): Promise<void> {
  const { type, vmid } = request.guest;
  const { storage, mode, exclude, findsChanges, tmpdir: scratch } = request.settings;
  const pace = readLimitsOf(request.settings);
  if (type === 'lxc') {
    const { lastName } = backup;
    const last =
      findsChanges && lastName !== undefined
        ? await datastore.open(lastName).catch(() => undefined)
        : undefined;
    try {
      await storeContainer(services, backup, { mode, limit: pace.limit, exclude, scratch, last }, task);
    } finally {
      last?.close();
    }
    return backup.finish();
  }
  const { properties } = readGuest(services.store, 'qemu', services.settings.node, vmid).file;
  const keys = disksInBackup(properties).included.map(({ key }) => key);
  const last = await lastDisks(backup, keys);
  const since = new Map([...last].map(([key, { uuid }]) => [key, uuid]));
  const tracking = { storage, uuid: backup.uuid, since };
  await readVm(services, vmid, { ...readOptions(services, request), tracking }, task, async (content) => {
    await storeVm(content, backup, last, pace, task);
    await backup.finish();
  });
}

const readLimitsOf = ({ rate, workers }: BackupSettings): ReadLimits => ({
  limit: new RateLimit(rate),
  workers,
});

const readOptions = (
  services: GuestServices,
  { guest, settings, restart }: GuestBackupRequest,
): ReadVmOptions => ({
  mode: settings.mode,
  restart,
  ionice: settings.ionice,
  scratch: settings.scratch ?? scratchStorage(services, guest.vmid),
});

/**
 * Returns the default fleecing storage, which is that of the VM's first disk. The overwritten data needs the
 * same space on any storage.
 */
function scratchStorage(services: GuestServices, vmid: number): string {
  const { properties } = readGuest(services.store, 'qemu', services.settings.node, vmid).file;
  const first = disksInBackup(properties).included[0];
  return first ? parseVolumeId(first.volid).storage : 'local';
}

export const padTwoDigits = (value: number): string => String(value).padStart(2, '0');

/** Formats a time as `2026_01_31-23_59_59` in the node's time zone. */
export function timeName(time: Date): string {
  const date = [time.getFullYear(), padTwoDigits(time.getMonth() + 1), padTwoDigits(time.getDate())];
  return `${date.join('_')}-${[time.getHours(), time.getMinutes(), time.getSeconds()].map(padTwoDigits).join('_')}`;
}
