/**
 * A node that leaves and its cluster forget each other's guests, but still reach the same shared storages. Each side
 * sets the other's volumes aside, so that a guest with a reused VMID does not take them for its unreferenced disks.
 */
import { tryParseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Write } from '../../config-store/store.ts';
import { salvageConfigFile } from '../../guests/core/config/config-file.ts';
import { parseGuestPath } from '../../guests/core/guest-store.ts';
import { describeGuest } from '../../guests/core/set-aside.ts';
import { isShared } from '../../storage/core/config/storage-config.ts';
import { SetAsideRecords } from '../../storage/deletion/set-aside-records.ts';
import { configLines, type VolumeUserServices } from '../../storage/deletion/volume-users.ts';

type GuestFilter = (guest: {
  readonly vmid: number;
  readonly node: string;
  readonly path: string;
}) => boolean;

/** Yields the images on shared storages that the guests refer to, also in snapshots and in damaged configs. */
function* sharedVolumes({ store, storage, settings }: VolumeUserServices, isWanted: GuestFilter) {
  const shared = storage.configs().filter(isShared);
  const recordsByStorage = new Map(
    shared.map((config) => [config.storage, new SetAsideRecords(store, settings.node, config)]),
  );
  for (const guest of configLines(store)) {
    if (!isWanted(guest)) continue;
    for (const volid of guest.line.split(/[\s,="']+/)) {
      const [id = '', name = ''] = volid.split(/:(.*)/);
      const records = recordsByStorage.get(id);
      if (records && tryParseVolumeName(name)?.kind === 'image') yield { guest, volid, name, records };
    }
  }
}

/** Returns the records that set aside the volumes of the guests that this side is about to forget. */
export function separationWrites(services: VolumeUserServices, isForgotten: GuestFilter): Write[] {
  const time = Math.floor(Date.now() / 1000);
  const writes = new Map<string, Write>();
  for (const { guest, volid, records } of sharedVolumes(services, isForgotten)) {
    const reason = msg`[storage.setAsideSeparated] guest ${guest.vmid} of node '${guest.node}' may still use it; that node is no longer in a cluster with this one`;
    const type = parseGuestPath(guest.path)?.type ?? 'qemu';
    const owner = describeGuest(type, salvageConfigFile(guest.text).file.properties);
    const write = records.writeFor(volid, {
      reason,
      time,
      isSeparated: true,
      ...(owner && { guest: owner }),
    });
    writes.set(write.path, write);
  }
  return [...writes.values()];
}

/** Drops those records for the guests of a node that has joined again, or that has not left after all. */
export async function endSeparation(services: VolumeUserServices, node: string): Promise<void> {
  for (const { name, records } of sharedVolumes(services, (guest) => guest.node === node))
    if (records.find(name)?.isSeparated) await records.drop(name);
}
