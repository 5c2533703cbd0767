/**
 * Checks the disks for a new OSD and creates its logical volumes. The names contain the UUID of the OSD, so that an
 * undo finds them before ceph-volume has tagged them. Unlike guest volumes, they are activated at boot.
 */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { assertDeviceNotAttached } from '../../../guests/core/config/attached-devices.ts';
import { run } from '../../../host/process/exec.ts';
import { type Disk, isOnDevice } from '../../../storage/hardware/disks/disk.ts';
import { readDisks, requireEmptyDisk } from '../../../storage/hardware/disks/read.ts';
import { lvm, lvmReport } from '../../../storage/tools/lvm.ts';
import { waitForUdev } from '../../../storage/tools/udev.ts';
import type { CephServices } from '../../ceph-services.ts';
import type { FastDevice, NewOsd, OsdRequest, VolumeType } from '../backend.ts';
import { resolveDevice } from '../request.ts';
import { appendPartition, derivedUuid, largestFreeBytes, readOwnPartitions } from './partitions.ts';
import { groupName, isCephGroup, readOsdVolumes, volumeName } from './volumes.ts';
import { zeroLabels } from './zero-labels.ts';

const mib = 1024 ** 2;
/** LVM's defaults for the size of an extent, and for the metadata at the start of a physical volume. */
const extentBytes = 4 * mib;
const metadataBytes = mib;
/** ceph-volume rejects smaller volumes for OSDs. */
const minOsdBytes = 5 * 1024 * mib;
/** Includes the space that LVM takes. */
export const minOsdDiskBytes = minOsdBytes + 2 * extentBytes;

/** The place of a database or log: an existing group, else a new partition, else a whole empty disk. */
interface FastPlace {
  readonly type: FastDevice['type'];
  readonly disk: string;
  readonly sizeBytes: number;
  readonly group?: string;
  readonly needsPartition?: true;
}

export interface Placement {
  readonly data: Disk;
  readonly fast: readonly FastPlace[];
}

const roundToExtents = (bytes: number): number => Math.ceil(bytes / extentBytes) * extentBytes;

/** Throws unless the disks are available and large enough, once the OSD `erasedUuid` has been erased. */
export async function planPlacement(
  services: CephServices,
  request: OsdRequest,
  erasedUuid?: string,
): Promise<Placement> {
  const device = await resolveDevice(request.device);
  await assertDeviceNotAttached(services, device);
  const data = await requireEmptyDisk(device);
  if (data.size / request.count < minOsdDiskBytes)
    throw new RyokanError(
      'state',
      msg`[ceph.osdDiskTooSmall] ${device} has ${readableSize(data.size)}, but each OSD needs more than ${readableSize(minOsdBytes)}`,
    );
  const fast: FastPlace[] = [];
  for (const { type, path, sizeBytes } of request.fastDevices) {
    const disk = await resolveDevice(path);
    // Without a volume of its own, the log is stored with the database, and the database with the data.
    if (disk === device || fast.some((other) => other.disk === disk)) continue;
    if (isOnDevice(disk, device) || isOnDevice(device, disk))
      throw new ParameterError({ [`${type}_dev`]: msg`[ceph.osdOverlap] overlaps with ${device}` });
    await assertDeviceNotAttached(services, disk);
    const wanted = roundToExtents(sizeBytes ?? data.size / (type === 'db' ? 10 : 100));
    fast.push(await placeOn({ type, disk, sizeBytes: wanted }, erasedUuid));
  }
  return { data, fast };
}

/** The sizes are exact, so that a new volume fits into the gap that an old one of the same size leaves. */
async function placeOn(place: FastPlace, erasedUuid: string | undefined): Promise<FastPlace> {
  const { disk, sizeBytes } = place;
  const assertFits = (freeBytes: number) => {
    if (freeBytes >= sizeBytes) return;
    throw new RyokanError(
      'no-space',
      msg`[ceph.osdFastDeviceFull] ${disk} has ${readableSize(Math.max(0, freeBytes))} of free space, but the new volume needs ${readableSize(sizeBytes)}. Choose a smaller size or another disk`,
    );
  };
  const rows = await lvmReport('pvs', ['pv_name', 'vg_name', 'pv_free']);
  const shared = rows.find((row) => row.pv_name === disk && isCephGroup(row.vg_name));
  if (shared) {
    const erased = (erasedUuid ? await readOsdVolumes() : []).filter(
      ({ osdUuid, device }) => osdUuid === erasedUuid && device === disk,
    );
    assertFits(erased.reduce((sum, volume) => sum + volume.sizeBytes, Number(shared.pv_free)));
    return { ...place, group: shared.vg_name };
  }
  const disks = await readDisks();
  if (disks.some(({ parent, gpt }) => parent === disk && gpt)) {
    const erased = (erasedUuid ? await readOwnPartitions(erasedUuid) : []).filter((own) => own.disk === disk);
    assertFits(Math.max(await largestFreeBytes(disk), ...erased.map((own) => own.sizeBytes)) - extentBytes);
    return { ...place, needsPartition: true };
  }
  assertFits((await requireEmptyDisk(disk)).size - metadataBytes);
  return place;
}

/** Returns the names of the groups that `allocateVolumes` may have created for this OSD. */
export const possibleGroups = (osdUuid: string): string[] =>
  [osdUuid, derivedUuid(osdUuid, 'db'), derivedUuid(osdUuid, 'wal')].map(groupName);

/** Returns the new volumes by type, each as `group/name`. */
export async function allocateVolumes(
  services: CephServices,
  request: OsdRequest,
  { uuid, firstUuid }: NewOsd,
): Promise<Map<VolumeType, string>> {
  const dataGroup = groupName(firstUuid);
  // Further OSDs on the same device have no fast devices, and find the group of the first one.
  const placement = uuid === firstUuid ? await planPlacement(services, request) : undefined;
  if (placement) await createGroup(dataGroup, placement.data.path);
  const [row] = await lvmReport('vgs', ['vg_extent_count', 'vg_extent_size'], dataGroup);
  const dataBytes = Math.floor(Number(row?.vg_extent_count) / request.count) * Number(row?.vg_extent_size);
  const volumes = new Map<VolumeType, string>();
  volumes.set('block', await createVolume(dataGroup, volumeName('block', uuid), dataBytes));
  for (const { type, disk, sizeBytes, needsPartition, ...place } of placement?.fast ?? []) {
    const newUuid = derivedUuid(uuid, type);
    const group = place.group ?? groupName(newUuid);
    const device = needsPartition ? await appendPartition(disk, sizeBytes + extentBytes, newUuid) : disk;
    if (!place.group) await createGroup(group, device);
    volumes.set(type, await createVolume(group, volumeName(type, uuid), sizeBytes, device));
  }
  return volumes;
}

async function createGroup(name: string, device: string): Promise<void> {
  // The device is unused but may have an empty partition table, which LVM refuses.
  await run('wipefs', ['--all', '--force', device]);
  await waitForUdev();
  await lvm('vgcreate', ['--yes', name, device]);
}

async function createVolume(
  group: string,
  name: string,
  sizeBytes: number,
  ...devices: readonly string[]
): Promise<string> {
  await lvm('lvcreate', ['--yes', '--size', `${sizeBytes}b`, '--name', name, group, ...devices]);
  await zeroLabels(`/dev/${group}/${name}`, sizeBytes);
  return `${group}/${name}`;
}
