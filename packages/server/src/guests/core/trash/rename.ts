/** Renames the volumes of the trash, and settles an entry whose task has ended in between. */

import { dirname, resolve } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { type ImageName, parseVolumeId, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { findVolumeUsers } from '../../../storage/deletion/volume-users.ts';
import { forgetBase } from '../../../storage/images/backing-chain.ts';
import { readImageHeader } from '../../../storage/images/image-header.ts';
import { relinkImage } from '../../../storage/images/qemu-img.ts';
import {
  entryRemoval,
  entryWrite,
  type TrashEntry,
  type TrashedVolume,
} from '../../../storage/trash/entries.ts';
import { entryEnd } from '../../../storage/trash/held.ts';
import { findVolume, withEntryLock } from '../../../storage/trash/trash.ts';
import type { GuestServices } from '../guest-services.ts';

type Services = Pick<GuestServices, 'store' | 'storage' | 'settings'>;

/** Undo step for a task that moves the volumes of an entry. Arguments: `{ id }`. */
export const settleEntryUndo = 'trash.settle';

export function imageOf(volid: string): ImageName {
  const image = parseVolumeName(parseVolumeId(volid).name);
  if (image.kind !== 'image') throw new Error(`'${volid}' is not an image`);
  return image;
}

/** Returns the new ID, which for a linked clone includes its base. */
export async function renameTrashed(
  services: Services,
  volume: TrashedVolume,
  from: string,
  to: string,
): Promise<string> {
  const { vmid, file, folder } = imageOf(to);
  // A guest of another host would otherwise lose its disk. An undo must never be refused.
  const onlyIfClosed = from === volume.from && volume.to === undefined;
  const rename = (withSnapshots: boolean) =>
    services.storage.rename(from, vmid, { name: file, withSnapshots, onlyIfClosed });
  // A rename with snapshots costs four commits, and a folder tells at no cost that an image has some.
  const renamed = await rename(!folder).catch((error: unknown) => {
    if (folder && error instanceof RyokanError && error.code === 'state') return rename(true);
    throw error;
  });
  await relinkClones(services, volume, to);
  return renamed;
}

/**
 * In a folder, a linked clone names its base by path, and a later template could take that path. Other storages
 * follow the rename themselves. Idempotent.
 */
async function relinkClones(
  { storage }: Services,
  { clones = [] }: TrashedVolume,
  base: string,
): Promise<void> {
  const { folder, vmid, file, format } = imageOf(base);
  if (!folder) return;
  for (const clone of clones) {
    if (!(await findVolume(storage, clone))) continue;
    const { storage: id, name } = parseVolumeId(clone);
    // The layers of snapshots lie between the clone and its base.
    for (let layer = (await storage.driver(id)).path(name); ;) {
      const backing = (await readImageHeader(layer, 'qcow2'))?.backingFile;
      if (backing === undefined) break;
      await forgetBase(layer);
      if (/(?:^|\/)base-[^/]+$/.test(backing)) {
        await relinkImage(layer, `../${vmid}/${file}`, format);
        break;
      }
      layer = resolve(dirname(layer), backing);
    }
  }
}

/** Reverts the unfinished step of an entry. Idempotent. */
export const settleEntry = (services: Services, id: string): Promise<void> =>
  withEntryLock(services, id, async (entry) => {
    if (!entry?.unfinished || entry.unfinished.step === 'discard') return;
    const revert = { removal: revertRemoval, copy: revertCopy, restore: revertRestore }[
      entry.unfinished.step
    ];
    const write = await revert(services, entry);
    await services.store.commit([], [write], { author: 'undo' });
  });

async function revertRemoval(services: Services, entry: TrashEntry) {
  for (const volume of entry.volumes) await renameBack(services, volume, volume.volid, volume.from);
  return entryRemoval(entry);
}

/** The originals are unchanged as long as the copies are unfinished. */
async function revertCopy({ storage }: Services, entry: TrashEntry) {
  for (const { volid } of entry.volumes)
    if ((await findVolume(storage, volid))?.setAside?.trash) await storage.remove(volid, 'requested');
  return entryEnd(entry);
}

async function revertRestore(services: Services, entry: TrashEntry) {
  const moved: TrashedVolume[] = [];
  for (const volume of entry.volumes)
    if (!(await findVolume(services.storage, volume.volid))) moved.push(volume);
  // The restore has stored the config, so only the removal of the entry is missing.
  const isUsed = (volid: string) => findVolumeUsers(services, volid).some((user) => user.isSameVolume);
  if (moved.some(({ to }) => to !== undefined && isUsed(to))) return entryEnd(entry);
  for (const volume of entry.volumes)
    if (volume.to !== undefined) await renameBack(services, volume, volume.to, volume.volid);
  const volumes = entry.volumes.map(({ to: _to, ...volume }) => volume);
  return entryWrite({ ...entry, volumes, unfinished: undefined });
}

async function renameBack(
  services: Services,
  volume: TrashedVolume,
  from: string,
  to: string,
): Promise<void> {
  if (await findVolume(services.storage, to)) await relinkClones(services, volume, to);
  else if (await findVolume(services.storage, from)) await renameTrashed(services, volume, from, to);
}
