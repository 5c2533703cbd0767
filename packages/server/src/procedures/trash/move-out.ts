/** Takes the volumes of an entry out of the trash, and adapts a saved config to their new IDs. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { formatImageName, formatVolumeId, withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { imageOf, renameTrashed, settleEntryUndo } from '../../guests/core/trash/rename.ts';
import { indexVolumeUsers } from '../../storage/deletion/volume-users.ts';
import { freeDiskNumber, imageExtension } from '../../storage/images/image-names.ts';
import {
  describeEntry,
  entryWrite,
  noEntry,
  type TrashEntry,
  type TrashedVolume,
  trashEntries,
} from '../../storage/trash/entries.ts';
import { entriesWith, findVolume, storageOf, withEntryLock } from '../../storage/trash/trash.ts';
import type { TaskContext } from '../../tasks/task.ts';

export type MovedVolume = TrashedVolume & { readonly to: string; readonly size: number };

/** Returns the volumes that are still in the trash. Throws if one cannot be used yet. */
export async function requireVolumes(services: GuestServices, entry: TrashEntry) {
  const present: (TrashedVolume & { readonly size: number })[] = [];
  for (const trashed of entry.volumes) {
    // Throws for a storage that has been removed, whose volumes are not lost.
    services.storage.config(storageOf(trashed));
    const volume = await findVolume(services.storage, trashed.volid);
    if (!volume?.setAside?.trash) continue;
    const [template] = volume.parent === undefined ? [] : entriesWith(services, [volume.parent]);
    if (template)
      throw new RyokanError(
        'state',
        msg`[trash.templateFirst] '${trashed.from}' is a linked clone, and its template is in the trash too. First restore entry ${template.id}: ${describeEntry(template)}`,
      );
    present.push({ ...trashed, size: volume.size });
  }
  if (present.length === 0 && entry.volumes.length > 0)
    throw new RyokanError(
      'state',
      msg`[trash.volumesGone] the disks of entry ${entry.id} have been recovered or deleted one by one, so it cannot be restored`,
    );
  return present;
}

/** Each volume gets its former name with the new VMID, or else the next free disk number. */
async function withTargets(
  services: GuestServices,
  volumes: Awaited<ReturnType<typeof requireVolumes>>,
  newOwner: number | undefined,
): Promise<MovedVolume[]> {
  const targets: MovedVolume[] = [];
  for (const volume of volumes) {
    const [storage, image] = [storageOf(volume), imageOf(volume.from)];
    const vmid = newOwner ?? image.vmid;
    const idOf = (file: string) => formatVolumeId(storage, formatImageName({ ...image, vmid, file }));
    const listed = await services.storage.list(storage, { vmid });
    const taken = [...listed.map(({ volid }) => withoutBase(volid)), ...targets.map(({ to }) => to)];
    const usersOf = indexVolumeUsers(services, storage);
    const isFree = (file: string) =>
      !taken.includes(idOf(file)) && !usersOf(idOf(file)).some((user) => user.isSameVolume);
    let file = image.file.replace(`-${image.vmid}-`, `-${vmid}-`);
    const prefix = /^(?:base|basevol|subvol)(?=-)/.exec(file)?.[0] ?? 'vm';
    for (const tried = taken.map((volid) => volid.replace(/^.*[:/]/, '')); !isFree(file);) {
      tried.push(file);
      file = `${prefix}-${vmid}-disk-${freeDiskNumber(vmid, tried)}${imageExtension(image.file)}`;
    }
    targets.push({ ...volume, to: idOf(file) });
  }
  return targets;
}

/**
 * Chooses the new IDs and marks the entry, so that nothing deletes it. Unless the caller removes the entry, the end
 * of the task returns the volumes to the trash.
 */
export function beginRestore(
  services: GuestServices,
  id: string,
  vmid: number | undefined,
  task: TaskContext,
): Promise<MovedVolume[]> {
  return withEntryLock(services, id, async (entry) => {
    if (!entry || entry.unfinished) throw noEntry(id);
    const moved = await withTargets(services, await requireVolumes(services, entry), vmid);
    const unfinished = { step: 'restore', node: services.settings.node, upid: task.upid } as const;
    const volumes = moved.map(({ size: _size, ...volume }) => volume);
    task.undo(settleEntryUndo, { id });
    await services.store.commit([], [entryWrite({ ...entry, volumes, unfinished })], { author: task.user });
    return moved;
  });
}

/** Returns the new ID of each volume by its former one. */
export async function moveOut(
  services: GuestServices,
  volumes: readonly MovedVolume[],
): Promise<Map<string, string>> {
  const names = new Map<string, string>();
  for (const volume of volumes)
    names.set(volume.from, await renameTrashed(services, volume, volume.volid, volume.to));
  return names;
}

const imageId = /(?<=^|[\s,="])[a-zA-Z][\w.-]*:(?:\d+\/|(?:vm|base|subvol|basevol)-\d+-)[^\s,="]+/g;
const isValueLine = (line: string): boolean => !/^(?:#|description:)/.test(line);

/** Returns the disk images that a config names, without the bases of linked clones. Damaged lines count too. */
export const imagesIn = (config: string): Set<string> =>
  new Set((config.split('\n').filter(isValueLine).join('\n').match(imageId) ?? []).map(withoutBase));

/** Replaces the images in `names`, and removes the lines that name one of `dropped`. */
export const withImages = (
  text: string,
  names: ReadonlyMap<string, string>,
  dropped: ReadonlySet<string> = new Set(),
): string =>
  text
    .split('\n')
    .filter((line) => ![...imagesIn(line)].some((volid) => dropped.has(volid)))
    .map((line) =>
      isValueLine(line) ? line.replace(imageId, (volid) => names.get(withoutBase(volid)) ?? volid) : line,
    )
    .join('\n');

/**
 * Returns the images of a saved config that must not be attached again: those that the trash has not kept, unless
 * they still exist and `mayUse` accepts them. Their names may belong to other data by now.
 */
export async function lostImages(
  services: GuestServices,
  config: string,
  moved: readonly Pick<MovedVolume, 'from'>[],
  mayUse: (volid: string) => boolean,
  task: Pick<TaskContext, 'warn'>,
): Promise<Set<string>> {
  const lost = new Set<string>();
  for (const volid of imagesIn(config)) {
    if (moved.some(({ from }) => from === volid)) continue;
    if (mayUse(volid) && (await findVolume(services.storage, volid))) continue;
    lost.add(volid);
    task.warn(
      msg`[trash.volumeLeftOut] '${volid}' was left out, because it is not in the trash, and is gone or may belong to another guest`,
    );
  }
  return lost;
}

/** Lets the guest's earlier states in the trash name its disks as they are called now that it is back. */
export async function followRenames(
  services: Pick<GuestServices, 'store' | 'settings'>,
  uid: string | undefined,
  names: ReadonlyMap<string, string>,
  author: string,
): Promise<void> {
  const { store, settings } = services;
  const states = trashEntries(store, settings.node).filter(
    ({ kind, guest }) => kind !== 'guest' && uid !== undefined && guest?.uid === uid,
  );
  for (const { id } of states)
    await withEntryLock(services, id, async (entry) => {
      if (entry?.config === undefined || entry.unfinished) return;
      // The entry finds its own data by these IDs.
      const own = new Set([...entry.volumes, ...(entry.held ?? [])].map(({ from }) => from));
      const others = [...names].filter(([from, to]) => !own.has(from) && !own.has(withoutBase(to)));
      const config = withImages(entry.config, new Map(others));
      if (config !== entry.config) await store.commit([], [entryWrite({ ...entry, config })], { author });
    });
}
