/** Deletes the trash in a volume group, pool or file system that is about to be destroyed, and whose storage definition is gone. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { msg } from '@ryokan/api/text.ts';
import { uniquePartOf } from '../deletion/set-aside-records.ts';
import { configLines } from '../deletion/volume-users.ts';
import { entriesByVmid } from '../hardware/disks/stored-data.ts';
import { lvm, lvmReport } from '../tools/lvm.ts';
import { zfs, zfsRows } from '../tools/zfs.ts';
import { describeEntry, type TrashEntry, trashEntries } from './entries.ts';
import { deleteEntry, storageOf, type TrashLog, type TrashServices } from './trash.ts';

export interface VolumePool {
  /** Returns everything that keeps the pool from being destroyed. */
  list(): Promise<string[]>;
  remove(name: string): Promise<unknown>;
}

export const logicalVolumesOf = (group: string, thinPool?: string): VolumePool => ({
  list: async () =>
    (await lvmReport('lvs', ['lv_name', 'pool_lv'], group))
      .filter((row) => thinPool === undefined || row.pool_lv === thinPool)
      .map((row) => row.lv_name),
  remove: (name) => lvm('lvremove', ['--force', `${group}/${name}`]),
});

export const datasetsOf = (pool: string): VolumePool => ({
  list: async () =>
    (await zfsRows('zfs', ['name', 'type'], ['-r', '-t', 'filesystem,volume', pool]))
      .filter(({ name, type }) => type === 'volume' || /\/(?:subvol|basevol)-\d+-[^/]+$/.test(name))
      .map(({ name }) => name),
  remove: (name) => zfs('zfs', ['destroy', '-r', name]),
});

/** The snapshots and layers of an image are files that have its name as a part of theirs. */
export const imagesBelow = (point: string): VolumePool => ({
  list: async () => entriesByVmid(join(point, 'images')),
  remove: (path) => rm(path, { recursive: true, force: true }),
});

/** Returns the volumes of the pool by entry, or nothing if the pool also has volumes outside the trash. */
export async function abandonedVolumes(
  { store, settings, storage }: TrashServices,
  pool: VolumePool,
): Promise<Map<TrashEntry, string[]>> {
  const defined = new Set(storage.configs().map((config) => config.storage));
  const trashed = trashEntries(store, settings.node)
    .filter(({ expires, unfinished }) => expires !== undefined && !unfinished)
    .flatMap((entry) =>
      entry.volumes.map((volume) => ({
        entry,
        part: uniquePartOf(volume.volid),
        isAbandoned: !defined.has(storageOf(volume)),
      })),
    );
  const found = new Map<TrashEntry, string[]>();
  if (!trashed.some(({ isAbandoned }) => isAbandoned)) return found;
  // A volume that the user has attached to a guest has left the trash.
  const attached = new Set([...configLines(store)].map(({ line }) => uniquePartOf(line)));
  for (const name of await pool.list()) {
    const part = uniquePartOf(name);
    const volume = trashed.find((candidate) => candidate.part === part);
    if (part === undefined || !volume || attached.has(part)) return new Map();
    if (volume.isAbandoned) found.set(volume.entry, [...(found.get(volume.entry) ?? []), name]);
  }
  return found;
}

export async function deleteAbandoned(
  services: TrashServices,
  pool: VolumePool,
  task: { readonly user: string; readonly log: TrashLog },
): Promise<void> {
  // A linked clone must go before its base, and has entered the trash before it.
  const found = [...(await abandonedVolumes(services, pool))].sort(([a], [b]) => a.timeMs - b.timeMs);
  for (const [entry, names] of found) {
    for (const name of names) await pool.remove(name);
    await deleteEntry(services, entry.id, task.user);
    task.log(msg`[trash.deleted] deleted from the trash: ${describeEntry(entry)}`);
  }
}
