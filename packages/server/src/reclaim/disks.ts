/** Finds the disks of a storage that this cluster has released, and those that it has no record of. */

import { textOf } from '@ryokan/api/errors.ts';
import type { ReclaimableItem, ReclaimReport, SnapshotSize } from '@ryokan/api/methods/storage/reclaim.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { parseGuestPath } from '../guests/core/guest-store.ts';
import { listAllDisks, listKeptVolumes } from '../guests/recover-volume.ts';
import type { Volume } from '../storage/core/manager.ts';
import { mayReadVolume, type VolumeCaller } from '../storage/core/volume-access.ts';
import { type DiskActivity, isRecentWrite, readDiskActivity } from '../storage/deletion/disk-activity.ts';
import { mayBelongToOriginal } from '../storage/deletion/guest-volumes.ts';
import { isLeftoverId, isRecentOnShared, listKeptLeftovers } from '../storage/deletion/kept-leftovers.ts';
import { indexLocalHolders } from '../storage/deletion/local-holders.ts';
import type { OrphanServices } from '../storage/deletion/orphans.ts';
import { indexVolumeUsers, isAttached } from '../storage/deletion/volume-users.ts';
import { mapConcurrent } from '../util/map-concurrent.ts';
import { readableTime } from '../util/readable-time.ts';
import { mergeReports } from './report.ts';
import { guestsWithSections } from './snapshots.ts';

const maxConcurrentChecks = 4;

export async function reclaimableDisks(
  services: GuestServices & OrphanServices,
  caller: VolumeCaller,
  storage: string,
): Promise<ReclaimReport> {
  const listed = await listAllDisks(services, storage);
  const volumes = listed.filter(({ setAside }) => !setAside?.trash);
  // A linked clone needs its base even if no config names the clone.
  const bases = new Set(volumes.flatMap(({ parent }) => parent ?? []));
  const removable = volumes.filter(
    (volume) =>
      mayReadVolume(caller, { ...volume, storage }) &&
      caller.can(`/vms/${volume.vmid}`, ['VM.Config.Disk']) &&
      caller.can(`/storage/${storage}`, ['Datastore.AllocateSpace']),
  );
  const candidates = [
    ...unusedDisks(services, storage, removable),
    ...(caller.can(`/storage/${storage}`, ['Datastore.Allocate'])
      ? await setAsideDisks(services, storage, listed)
      : []),
  ].filter(({ name }) => !bases.has(name));
  const copies = await copySizes(services, storage, volumes, ({ volid }) =>
    candidates.some(({ name }) => name === volid),
  );
  const withCopies = candidates.map((item) => {
    const own = copies.filter(({ volid }) => volid === item.name);
    return { ...item, used: own.reduce((sum, { used }) => sum + used, item.used ?? 0) };
  });
  return mergeReports(candidates.length > 0 ? await checkActivity(services, withCopies) : []);
}

/** Returns the sizes of the copied snapshots of the guests whose snapshots the caller may see. */
export async function snapshotSizes(
  services: GuestServices,
  caller: VolumeCaller,
  storage: string,
): Promise<SnapshotSize[]> {
  if (!(await services.storage.driver(storage)).capabilities.copiedSnapshot?.length) return [];
  const vmids = new Set(
    guestsWithSections(services.store)
      .filter(({ type, file }) => type === 'lxc' && Object.keys(file.snapshots).length > 0)
      .flatMap(({ vmid }) => (caller.can(`/vms/${vmid}`, ['VM.Audit']) ? [vmid] : [])),
  );
  if (vmids.size === 0) return [];
  const volumes = await services.storage.list(storage, { content: 'rootdir' });
  return copySizes(services, storage, volumes, ({ vmid }) => vmid !== undefined && vmids.has(vmid));
}

/** The snapshots of a raw image in a folder are separate files, which its listed size omits. */
async function copySizes(
  services: GuestServices,
  storage: string,
  volumes: readonly Volume[],
  isWanted: (volume: Volume) => boolean,
): Promise<SnapshotSize[]> {
  const driver = await services.storage.driver(storage);
  const sizes: SnapshotSize[] = [];
  for (const { volid, name, format } of volumes.filter(isWanted)) {
    if (!driver.capabilities.copiedSnapshot?.includes(format)) continue;
    // The volume may have been removed since the listing.
    const copies = await driver.snapshotCopies?.(name).catch(() => undefined);
    for (const [snapshot, used] of Object.entries(copies?.bytes ?? {})) sizes.push({ volid, snapshot, used });
  }
  return sizes;
}

async function checkActivity(
  services: GuestServices,
  candidates: readonly ReclaimableItem[],
): Promise<ReclaimReport[]> {
  const holdersOf = await indexLocalHolders();
  const reports: ReclaimReport[] = [];
  await mapConcurrent(candidates.length, maxConcurrentChecks, async (index) => {
    const item = candidates[index];
    if (!item) return;
    try {
      const activity = isLeftoverId(item.name)
        ? {}
        : await readDiskActivity(services.storage, item.name, holdersOf);
      const isInherited = item.kind !== 'unknown-disk' && (await mayBelongToOriginal(services, item.name));
      reports[index] = isInherited
        ? withheld(
            item,
            msg`[reclaim.inherited] This node was restored with restore-node, and the original node may still use the disk.`,
          )
        : classify(item, activity);
    } catch (error) {
      reports[index] = withheld(item, textOf(error));
    }
  });
  return reports;
}

const withheld = ({ node, name }: ReclaimableItem, reason: AnyText): ReclaimReport => ({
  items: [],
  unchecked: [{ node, name, ...withTexts({ reason }) }],
});

const inUse = (user: AnyText) => msg`[reclaim.inUse] It is in use by ${user}.`;

function classify(candidate: ReclaimableItem, { user, lockHolder, lastWrite }: DiskActivity): ReclaimReport {
  const item = lastWrite === undefined ? candidate : { ...candidate, 'last-write': lastWrite };
  if (item.kind !== 'unknown-disk')
    return user ? withheld(item, inUse(user)) : { items: [item], unchecked: [] };
  const holder = user ?? lockHolder;
  const written = isRecentWrite(lastWrite)
    ? msg`[reclaim.recentlyWritten] It was written at ${readableTime(lastWrite)}, so a running guest may be using it.`
    : undefined;
  const reason = holder ? inUse(holder) : written;
  return {
    items: [],
    unknown: [reason ? { ...item, active: 1, ...withTexts({ reason }) } : item],
    unchecked: [],
  };
}

function unusedDisks(
  services: GuestServices,
  storage: string,
  volumes: readonly Volume[],
): ReclaimableItem[] {
  if (volumes.length === 0) return [];
  // Few guests have an unused disk, and finding the users of all volumes would parse every config.
  const owners = new Set(
    services.store
      .list('nodes/')
      .flatMap(({ path, text }) => (/^unused\d+:/m.test(text) && parseGuestPath(path)?.vmid) || []),
  );
  if (owners.size === 0) return [];
  const usersOf = indexVolumeUsers(services, storage);
  return volumes
    .filter(({ vmid = 0 }) => owners.has(vmid))
    .flatMap(({ volid, vmid, used, ctime }): ReclaimableItem[] => {
      const users = usersOf(volid).filter(({ isSameVolume }) => isSameVolume);
      const isUnused = users.every(
        (user) =>
          user.vmid === vmid &&
          user.section === undefined &&
          !user.isClone &&
          !user.isUncertain &&
          !isAttached(user),
      );
      // Another storage may list the same volume. Only the ID in the config can be removed through the guest.
      const owner = users.find(({ key, text }) => text.includes(`${key}: ${storage}:`));
      if (!owner || !isUnused) return [];
      const reason = msg`[reclaim.unusedDisk] The guest keeps this disk as '${owner.key ?? ''}'. Backups do not include it.`;
      return [
        {
          kind: 'unused-disk',
          name: volid,
          node: owner.node,
          storage,
          vmid: owner.vmid,
          used,
          ...(ctime ? { time: ctime } : {}),
          ...withTexts({ reason }),
        },
      ];
    });
}

async function setAsideDisks(
  services: GuestServices & OrphanServices,
  storage: string,
  listed: readonly Volume[],
): Promise<ReclaimableItem[]> {
  const volumes = (await listKeptVolumes(services, storage, listed))
    // A guest on a node that has left the cluster may still be running on such a disk.
    .filter(({ setAside }) => !setAside.isSeparated)
    // The space of the trash already counts as free.
    .filter(({ setAside }) => setAside.trash?.expires === undefined)
    .map((volume) => ({ ...volume, ...volume.setAside }));
  const leftovers = (await listKeptLeftovers(services, storage)).filter(
    (leftover) => !isRecentOnShared(services, storage, leftover),
  );
  const unknown = msg`[reclaim.unknownDisk] This cluster has no record of the disk. It may belong to another host, or to a lost configuration.`;
  // Only the record of this cluster has a time. An orphan has none, nor has a disk that another cluster has set aside.
  return [...volumes, ...leftovers].map(({ volid, vmid, used, time, reason }) => ({
    kind: time === undefined ? 'unknown-disk' : 'set-aside',
    name: volid,
    node: services.settings.node,
    storage,
    used,
    ...(vmid === undefined ? {} : { vmid }),
    ...(time === undefined ? {} : { time }),
    ...withTexts({ reason: time === undefined ? unknown : reason }),
  }));
}
