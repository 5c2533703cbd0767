/** Finds the unused and set-aside disks of a storage. */
import type { ReclaimableItem } from '@ryokan/api/methods/storage/reclaim.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { inspectState } from '../backup/core/guest-state.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { listKeptVolumes } from '../guests/recover-volume.ts';
import { isRecentOnShared, listKeptLeftovers } from '../storage/deletion/kept-leftovers.ts';
import { indexVolumeUsers, isAttached } from '../storage/deletion/volume-users.ts';
import type { Volume } from '../storage/manager.ts';
import type { OrphanServices } from '../storage/orphans.ts';
import { mayReadVolume, type VolumeCaller } from '../storage/volume-access.ts';
import { readableTime } from '../util/readable-time.ts';

export async function reclaimableDisks(
  services: GuestServices & OrphanServices,
  caller: VolumeCaller,
  storage: string,
): Promise<ReclaimableItem[]> {
  const volumes = [
    ...(await services.storage.list(storage, { content: 'images' })),
    ...(await services.storage.list(storage, { content: 'rootdir' })),
  ];
  // A linked clone needs its base even if no config names the clone.
  const bases = new Set(volumes.flatMap(({ parent }) => parent ?? []));
  const removable = volumes.filter(
    (volume) =>
      mayReadVolume(caller, { ...volume, storage }) &&
      caller.can(`/vms/${volume.vmid}`, ['VM.Config.Disk']) &&
      caller.can(`/storage/${storage}`, ['Datastore.AllocateSpace']),
  );
  return [
    ...unusedDisks(services, storage, removable),
    ...(caller.can(`/storage/${storage}`, ['Datastore.Allocate'])
      ? await setAsideDisks(services, storage)
      : []),
  ].filter(({ name }) => !bases.has(name));
}

function unusedDisks(
  services: GuestServices,
  storage: string,
  volumes: readonly Volume[],
): ReclaimableItem[] {
  const usersOf = indexVolumeUsers(services, storage);
  return volumes.flatMap(({ volid, vmid, used, ctime }): ReclaimableItem[] => {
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
    const until = inspectState(services.store, owner.vmid).value?.replaced?.find(
      ({ volume }) => volume === volid,
    )?.until;
    const reason =
      until === undefined
        ? msg(
            'reclaim.unusedDisk',
          )`The guest keeps this disk as '${owner.key ?? ''}'. Backups do not include it.`
        : msg(
            'reclaim.replacedDisk',
          )`A restore has replaced this disk. It expires at ${readableTime(until)}.`;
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
): Promise<ReclaimableItem[]> {
  const volumes = (await listKeptVolumes(services, storage))
    // A guest on a node that has left the cluster may still be running on such a disk.
    .filter(({ setAside }) => !setAside.isSeparated)
    .map((volume) => ({ ...volume, ...volume.setAside }));
  const leftovers = (await listKeptLeftovers(services, storage)).filter(
    (leftover) => !isRecentOnShared(services, storage, leftover),
  );
  return [...volumes, ...leftovers].map(({ volid, vmid, used, time, reason }) => ({
    kind: 'set-aside',
    name: volid,
    node: services.settings.node,
    storage,
    used,
    ...(vmid === undefined ? {} : { vmid }),
    ...(time === undefined ? {} : { time }),
    ...withTexts({ reason }),
  }));
}
