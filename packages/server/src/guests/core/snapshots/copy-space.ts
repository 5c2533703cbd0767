/** The space that snapshots need on storages where each of them is a copy of the volume. */
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { SnapshotCopies } from '../../../storage/core/driver.ts';
import { reserveOf } from '../../../storage/core/free-space-reserve.ts';
import { noSpace } from '../../../storage/images/image-names.ts';
import type { GuestDisk } from '../driver.ts';
import type { GuestServices } from '../guest-services.ts';
import { driverOf } from './operations.ts';

type Storages = Pick<GuestServices, 'storage'>;

export interface CopiedDisk extends GuestDisk, SnapshotCopies {
  /** Bytes that a new snapshot has to write. */
  readonly copyBytes: number;
}

/** Returns the disks whose snapshots are copies. */
export async function copiedDisks(services: Storages, disks: readonly GuestDisk[]): Promise<CopiedDisk[]> {
  const copied: CopiedDisk[] = [];
  for (const { key, volid } of disks) {
    const { driver, name } = await driverOf(services, volid);
    if (!driver.snapshotCopies) continue;
    const { format, used } = await driver.info(name);
    if (!driver.capabilities.copiedSnapshot?.includes(format)) continue;
    const copies = await driver.snapshotCopies(name);
    copied.push({ key, volid, ...copies, copyBytes: copies.usesReflinks ? 0 : used });
  }
  return copied;
}

export const bytesToCopy = (disks: readonly CopiedDisk[]): number =>
  disks.reduce((sum, { copyBytes }) => sum + copyBytes, 0);

export interface SpaceNeed {
  readonly storage: string;
  readonly bytes: number;
}

const snapshotNeeds = (disks: readonly CopiedDisk[]): SpaceNeed[] =>
  disks.map(({ volid, copyBytes }) => ({ storage: parseVolumeId(volid).storage, bytes: copyBytes }));

/**
 * Throws 'no-space' unless the copies for a new snapshot fit and leave the reserve free. `others` is what the caller
 * writes while the snapshot exists.
 */
export async function assertSpaceForSnapshot(
  services: Storages,
  disks: readonly CopiedDisk[],
  others: readonly SpaceNeed[] = [],
): Promise<void> {
  for (const [storage, bytes] of byStorage(snapshotNeeds(disks))) {
    const { total } = await (await services.storage.driver(storage)).status();
    const reserve = reserveOf({ blocks: total, bsize: 1 });
    await assertAvailable(services, storage, bytes + reserve + (byStorage(others).get(storage) ?? 0));
  }
}

/** Throws 'no-space' unless the copies that a rollback makes of `snapshot` fit next to the present state. */
export async function assertSpaceForRollback(
  services: Storages,
  disks: readonly GuestDisk[],
  snapshot: string,
): Promise<void> {
  const copied = (await copiedDisks(services, disks)).filter(({ usesReflinks }) => !usesReflinks);
  const needs = snapshotNeeds(copied.map((disk) => ({ ...disk, copyBytes: disk.bytes[snapshot] ?? 0 })));
  for (const [storage, bytes] of byStorage(needs)) await assertAvailable(services, storage, bytes);
}

function byStorage(needs: readonly SpaceNeed[]): Map<string, number> {
  const sums = new Map<string, number>();
  for (const { storage, bytes } of needs) if (bytes > 0) sums.set(storage, (sums.get(storage) ?? 0) + bytes);
  return sums;
}

async function assertAvailable(
  { storage: storages }: Storages,
  storage: string,
  bytes: number,
): Promise<void> {
  const available = await storages.availableBytes(storage, bytes);
  if (bytes > available) throw noSpace('the copy', storage, bytes, available);
}

/** On thick storage, a snapshot allocates a new layer of the disk's size, for which the trash must give way. */
export async function makeRoomForLayers(
  { storage }: Pick<GuestServices, 'storage'>,
  disks: readonly GuestDisk[],
): Promise<void> {
  const needed = new Map<string, number>();
  for (const { volid } of disks) {
    const id = parseVolumeId(volid).storage;
    if ((await storage.driver(id)).capabilities.thin) continue;
    // The metadata of qcow2 and the rounding to extents take less than the addition.
    needed.set(id, (needed.get(id) ?? 0) + (await storage.info(volid)).size * 1.01 + 8 * 1024 ** 2);
  }
  for (const [id, bytes] of needed) await storage.makeRoom(id, bytes);
}
