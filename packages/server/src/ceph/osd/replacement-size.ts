/** Checks that the new disk of a replacement can hold the data that CRUSH will assign to it. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readNodeDisks } from '../../storage/hardware/disks/read.ts';
import type { CephServices } from '../ceph-services.ts';
import { cephQuery } from '../command.ts';
import { expectedBytes } from '../status/forecast.ts';
import { layoutOf } from '../status/layout.ts';
import { readSnapshot } from '../status/snapshot.ts';
import { resolveDevice } from './request.ts';
import type { OsdMetadata } from './tree.ts';

/**
 * Accepts the disk if its usage cannot be estimated, because a damaged cluster must remain repairable. A disk that is
 * too small stalls the recovery, but loses no data.
 */
export async function assertDiskLargeEnough(
  services: CephServices,
  oldId: number,
  device: string,
): Promise<void> {
  const usage = await estimateUsage(services, oldId, device).catch(() => undefined);
  if (!usage || usage.ratio < usage.maxRatio) return;
  throw new RyokanError(
    'no-space',
    msg`[ceph.osdNewDiskTooSmall] ${device} is too small to replace osd.${oldId}: it would be about ${Math.round(usage.ratio * 100)} % full, and recovery stops at ${Math.round(usage.maxRatio * 100)} %. Use a larger disk, or add it with 'pveceph osd create' and keep the old OSD`,
  );
}

/** Returns undefined if the usage is unknown or the new disk is at least as large as the old one. */
async function estimateUsage({ settings }: CephServices, id: number, device: string) {
  const old = await cephQuery<OsdMetadata>(['osd', 'metadata', String(id)]);
  if (!old.bluestore_bdev_size) return undefined;
  const path = await resolveDevice(device);
  const sizeBytes = (await readNodeDisks(settings)).find((disk) => disk.path === path)?.size;
  if (!sizeBytes || sizeBytes >= Number(old.bluestore_bdev_size)) return undefined;
  const layout = layoutOf(await readSnapshot());
  if (!layout) return undefined;
  // The new OSD takes the place of the old one in the CRUSH tree. Its weight is its size in TiB.
  const successor = {
    id,
    host: settings.node,
    weight: sizeBytes / 2 ** 40,
    sizeBytes,
    usedBytes: 0,
    isUp: true,
  };
  const others = layout.osds.filter((osd) => osd.id !== id && osd.weight > 0);
  const bytes = expectedBytes(layout, [...others, successor]).get(id) ?? 0;
  return { ratio: bytes / sizeBytes, maxRatio: layout.backfillFullRatio };
}
