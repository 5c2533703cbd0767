/** Writes the backup of a guest as an archive. */

import { basename, dirname, join } from 'node:path';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { parseVolumeId, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { withDiskPriority } from '../../../host/process/ionice.ts';
import type { StorageManager } from '../../../storage/core/manager.ts';
import { stagingPath } from '../../../storage/sources/uploads/staging.ts';
import { stagedFileUndo } from '../../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { CompressedFile, type CompressOptions, compressionSuffixes } from '../../core/compress.ts';
import type { BackupGuest } from '../../core/job-selection.ts';
import { writtenLine } from '../../core/monitored-lines.ts';
import type { BackupSettings } from '../../core/options.ts';
import { TargetSpace } from '../../core/space/target-space.ts';
import type { WriteRequest } from '../../core/strategy.ts';
import { recordWholeArchive } from '../../keep/archive-end.ts';
import type { BackupStorages } from '../../keep/prune.ts';
import { markedBackups } from '../../keep/prune.ts';
import { backupStrategies } from '../../strategies.ts';

/** A folder of archives, on a storage or outside of any. */
export interface ArchiveFolder {
  readonly storages: BackupStorages & Pick<StorageManager, 'adopt'>;
  /** The storage ID to pass to `storages`. */
  readonly storage: string;
  readonly path: string;
  /** True for the folder of `--dumpdir`. */
  readonly isUserFolder: boolean;
}

/** Returns the path that the archive of a backup gets. */
export async function archivePath(
  { storages, storage, path }: ArchiveFolder,
  { type, vmid }: BackupGuest,
  { compression }: BackupSettings,
  begin: Date,
): Promise<string> {
  const present = await markedBackups(storages, storage, {}, { type, vmid });
  const time = timeNameAfter(begin, present.find(({ mark }) => mark !== 'renamed')?.ctime ?? 0);
  const extension = `${backupStrategies[type].writer.archiveExtension}${compressionSuffixes[compression]}`;
  return join(path, `vzdump-${type}-${vmid}-${time}.${extension}`);
}

/** Returns the volume ID of the archive. */
export async function writeArchive(
  services: GuestServices,
  folder: ArchiveFolder,
  request: WriteRequest,
  task: TaskContext,
): Promise<string> {
  const { guest, settings, begin } = request;
  const { storages, storage, isUserFolder } = folder;
  const path = await archivePath(folder, { type: guest.driver.type, vmid: guest.vmid }, settings, begin);
  const staged = stagingPath(dirname(path), '.dat');
  task.undo(stagedFileUndo, { path: staged, ...(isUserFolder ? { isUserFolder: 1 } : {}) });
  task.log(msg`[backup.archiveStarts] creating vzdump archive '${path}'`);
  const space = new TargetSpace(
    services,
    isUserFolder ? folder.path : storage,
    dirname(path),
    settings.policyJob,
  );
  const output = await space.guard(0, () => CompressedFile.create(staged, compressOptions(request), space));
  const size = await fillArchive(services, request, output, task);
  task.log(msg`[backup.archiveSize] archive file size: ${readableSize(size)}`);
  const volid = await storages.adopt(storage, 'backup', basename(path), staged, task);
  const index = storages.backupIndex?.(storage);
  // Without the record, retention reads the archive.
  if (index) await recordWholeArchive({ path, name: parseVolumeId(volid).name, index }).catch(() => {});
  return volid;
}

export const compressOptions = ({ guest, settings }: WriteRequest): CompressOptions => ({
  ...settings,
  hasIndependentParts: backupStrategies[guest.driver.type].writer.archiveExtension === 'vma',
});

/** Fills and closes `output`, and returns its size. */
export async function fillArchive(
  services: GuestServices,
  request: WriteRequest,
  output: CompressedFile,
  task: TaskContext,
): Promise<number> {
  const { writer } = backupStrategies[request.guest.driver.type];
  const begin = performance.now();
  try {
    await withDiskPriority(request.settings.ionice, { children: writer.readsInChildProcesses }, () =>
      writer.writeArchive(services, request, output, task),
    );
    if (writer.archiveExtension === 'tar') task.log(writtenLine(output.taken, begin));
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

const padTwoDigits = (value: number): string => String(value).padStart(2, '0');

/** Formats a time as `2026_01_31-23_59_59` in the node's time zone. */
function timeName(time: Date): string {
  const date = [time.getFullYear(), padTwoDigits(time.getMonth() + 1), padTwoDigits(time.getDate())];
  return `${date.join('_')}-${[time.getHours(), time.getMinutes(), time.getSeconds()].map(padTwoDigits).join('_')}`;
}
