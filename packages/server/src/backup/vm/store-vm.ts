/** Backs up a VM to a datastore, reading and storing only the changes since the last backup. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { msg } from '@ryokan/api/text.ts';
import type { VmContent } from '../../guests/qemu/point-in-time/read-vm.ts';
import { chunkConcurrency, type NewBackup } from '../../storage/datastore/datastore.ts';
import { FixedIndex } from '../../storage/datastore/index-file.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { ReadLimits } from '../../util/rate-limit.ts';
import { transferredLine } from '../core/monitored-lines.ts';
import type { DiskIndex } from './differential/known-disks.ts';
import { deviceOf } from './disk-map.ts';
import { forEachDisk } from './each-disk.ts';
import { storeDisk } from './store-disk.ts';
import type { VmaFile } from './vma/layout.ts';

export interface LastDisk {
  readonly index: FixedIndex;
  /** Hex-encoded UUID of the backup. */
  readonly uuid: string;
}

/** Returns the name of a disk's index in a backup. */
export const indexOf = (key: string): string => `${deviceOf(key)}.img`;

/**
 * Returns the disks of the VM's last backup, by key. A disk whose index cannot be fetched is omitted, so it
 * is read in full.
 */
export async function lastDisks(
  backup: NewBackup,
  keys: readonly string[],
): Promise<ReadonlyMap<string, LastDisk>> {
  const found = new Map<string, LastDisk>();
  for (const key of keys) {
    const last = await backup.previous(`${indexOf(key)}.fidx`).catch(() => undefined);
    if (last) found.set(key, { index: FixedIndex.decode(last.file), uuid: last.uuid });
  }
  return found;
}

export async function storeVm(
  content: VmContent,
  files: readonly VmaFile[],
  backup: NewBackup,
  last: ReadonlyMap<string, LastDisk>,
  pace: ReadLimits,
  task: TaskContext,
  onIndex?: (key: string, content: DiskIndex) => Promise<void>,
): Promise<void> {
  const { vmid } = backup;
  for (const { name, data } of files)
    await backup.addBlob(name === 'qemu-server.fw' ? 'fw.conf' : name, data);
  const { disks, open } = content;
  const begin = performance.now();
  let [done, readBytes] = [0, 0];
  const depth = await chunkConcurrency(backup, pace.workers);
  await forEachDisk(content, { ...pace, depth, signal: task.signal }, async (disk, _number, share) => {
    await open(disk, async (client, changes, direct) => {
      const index = last.get(disk.key)?.index;
      const base = changes && index ? { index, changes } : undefined;
      const onBytes = (bytes: number) => {
        done += bytes / client.size;
        task.progress(Math.min(1, done / disks.length), `VM ${vmid}`);
      };
      const target = await backup.beginIndex(indexOf(disk.key), client.size);
      const stored = await storeDisk(client, target, {
        ...(base ? { base } : {}),
        ...(direct ? { direct } : {}),
        ...share,
        onBytes,
      });
      await target.finish(stored.index);
      await onIndex?.(disk.key, { index: stored.index, key: target.key });
      const { read, written } = stored;
      readBytes += read;
      const how = base
        ? msg`[backup.changedData] changed since the last backup`
        : msg`[backup.usedData] with data`;
      task.log(
        msg`[backup.diskStored] ${disk.key}: ${readableSize(client.size)}, ${readableSize(read)} ${how}, ${readableSize(written)} stored`,
      );
    });
  });
  task.log(transferredLine(readBytes, begin));
}
