/**
 * Erases the volumes of an OSD. `ceph-volume lvm zap` is not used: it unmounts the folder of any OSD with the same
 * ID, misses untagged volumes, and gives up at a failed disk, which is the usual reason to destroy an OSD.
 */
import { rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readDirOrEmpty, readTextIfPresent } from '../../../host/files.ts';
import { readMounts } from '../../../host/mount-table.ts';
import { run } from '../../../host/process/exec.ts';
import { runTool } from '../../../host/process/tools.ts';
import { readSignatures } from '../../../storage/hardware/disks/read.ts';
import { lvm, lvmReport } from '../../../storage/tools/lvm.ts';
import { waitForUdev } from '../../../storage/tools/udev.ts';
import type { CephTask } from '../../ceph-services.ts';
import { localDaemons, usesSystemd } from '../../daemons/units.ts';
import { osdFolder } from '../osd-map.ts';
import { possibleGroups } from './allocate.ts';
import { derivedUuid, type Partition, readPartitions, removePartition } from './partitions.ts';
import { isCephGroup, type OsdVolume, readOsdVolumes } from './volumes.ts';
import { hasLabelOf, zeroLabels } from './zero-labels.ts';

type Log = Pick<CephTask, 'log' | 'warn'>;

/** Continues after a disk fails, so that the volumes on the other disks are freed, and then throws. */
export async function eraseVolumes(uuid: string, cleanup: boolean, task: Log): Promise<void> {
  const all = await readOsdVolumes();
  const volumes = all.filter(({ osdUuid }) => osdUuid === uuid);
  const fastUuids = volumes.flatMap((volume) => volume.fastUuids);
  await disableActivation(uuid);
  await removeFolders(uuid, all);
  await closeMappings(uuid, volumes, fastUuids);
  const failures: unknown[] = [];
  const attempt = (work: Promise<void>) => work.catch((error: unknown) => void failures.push(error));
  // ceph-volume can use a partition directly, which then has no tags of its own.
  const plain = (await readPartitions()).filter((partition) => fastUuids.includes(partition.uuid));
  for (const partition of plain) await attempt(erasePartition(partition, uuid, cleanup, task));
  for (const volume of volumes) await attempt(removeVolume(volume, task));
  if (cleanup) {
    await attempt(removeEmptyGroups([...volumes.map(({ group }) => group), ...possibleGroups(uuid)], task));
    await attempt(removePartitions([derivedUuid(uuid, 'db'), derivedUuid(uuid, 'wal')], task));
  }
  await waitForUdev();
  if (failures.length === 0) return;
  throw new RyokanError(
    'failed',
    msg`[ceph.osdNotErased] a disk of the OSD could not be erased: ${textOf(failures[0])}`,
    { cause: failures[0] },
  );
}

/** A unit whose volume is gone would retry for minutes at each boot. */
async function disableActivation(uuid: string): Promise<void> {
  if (!usesSystemd()) return;
  for (const unit of readDirOrEmpty('/etc/systemd/system/multi-user.target.wants'))
    if (unit.startsWith('ceph-volume@') && unit.includes(uuid)) await run('systemctl', ['disable', unit]);
}

/**
 * The folder of an OSD is a tmpfs with its key and links to its volumes. It has no `fsid` file if the OSD was never
 * formatted, and is empty if its disk was missing at boot.
 */
async function removeFolders(uuid: string, volumes: readonly OsdVolume[]): Promise<void> {
  for (const id of localDaemons('osd').map((daemon) => Number(daemon.id))) {
    const folder = osdFolder(id);
    const owners = volumes.filter(({ osdId }) => osdId === id).map(({ osdUuid }) => osdUuid);
    const fsid = readTextIfPresent(join(folder, 'fsid'))?.trim();
    const isOwn = fsid ? fsid === uuid : owners.length > 0 && owners.every((owner) => owner === uuid);
    // This fails, as intended, unless the folder is empty and not mounted.
    if (owners.length === 0) await rmdir(folder).catch(() => {});
    if (!isOwn) continue;
    if ((await readMounts()).some(({ point }) => point === folder)) await run('umount', [folder]);
    await rm(folder, { recursive: true, force: true });
  }
}

/** Closes the dm-crypt mappings, and the volumes of a disk that has disappeared, which LVM no longer lists. */
async function closeMappings(
  uuid: string,
  volumes: readonly OsdVolume[],
  fastUuids: readonly string[],
): Promise<void> {
  const mappings = readMappings();
  // In the name of a mapping, LVM doubles the hyphens.
  const isNamedAfterOsd = (name: string) => name.endsWith(uuid.replaceAll('-', '--'));
  const isListed = (name: string) =>
    volumes.some((volume) => name.endsWith(volume.name.replaceAll('-', '--')));
  const ofOsd = mappings.filter(({ name }) => isNamedAfterOsd(name));
  const uuids = [...volumes.map(({ volumeUuid }) => volumeUuid), ...fastUuids];
  const encrypted = mappings.filter(
    ({ name, device }) => uuids.includes(name) || ofOsd.some(({ holders }) => holders.includes(device)),
  );
  for (const { name } of [...encrypted, ...ofOsd.filter(({ name }) => !isListed(name))])
    await runTool('dmsetup', ['remove', '--retry', name], { timeout: 120_000 });
}

const readMappings = () =>
  readDirOrEmpty('/sys/block')
    .filter((device) => device.startsWith('dm-'))
    .map((device) => ({
      device,
      name: readTextIfPresent(`/sys/block/${device}/dm/name`)?.trim() ?? '',
      holders: readDirOrEmpty(`/sys/block/${device}/holders`),
    }));

async function removeVolume({ group, name, path, sizeBytes }: OsdVolume, task: Log): Promise<void> {
  const volume = `${group}/${name}`;
  // Deactivation fails while anything has the volume open. It therefore proves that no daemon uses it.
  await lvm('lvchange', ['--activate', 'n', volume]);
  await lvm('lvchange', ['--activate', 'y', volume]);
  await zeroLabels(path, sizeBytes);
  await waitForUdev();
  await lvm('lvremove', ['--yes', volume]);
  task.log(msg`[ceph.osdVolumeErased] erased ${path}`);
}

async function removeEmptyGroups(names: readonly string[], task: Log): Promise<void> {
  const rows = await lvmReport('pvs', ['pv_name', 'vg_name', 'lv_count']);
  const empty = rows.filter((row) => names.includes(row.vg_name) && row.lv_count === '0');
  for (const group of new Set(empty.map((row) => row.vg_name).filter(isCephGroup))) {
    await lvm('vgremove', [group]);
    await lvm(
      'pvremove',
      empty.filter((row) => row.vg_name === group).map((row) => row.pv_name),
    );
    task.log(msg`[disk.groupRemoved] removed volume group '${group}'`);
  }
}

async function removePartitions(uuids: readonly string[], task: Log): Promise<void> {
  const partitions = (await readPartitions()).filter(({ uuid }) => uuids.includes(uuid));
  if (partitions.length === 0) return;
  // Another OSD may have been given the free space in the group of such a partition.
  const inUse = (await lvmReport('pvs', ['pv_name'])).map((row) => row.pv_name);
  for (const partition of partitions.filter(({ path }) => !inUse.includes(path))) {
    if ((await readSignatures(partition.path)).length > 0) task.warn(partitionKept(partition));
    else await removeAndLog(partition, task);
  }
}

/** The tags that name the partition can be outdated: it may have been reused while the data disk was missing. */
async function erasePartition(
  partition: Partition,
  uuid: string,
  cleanup: boolean,
  task: Log,
): Promise<void> {
  if (!(await hasLabelOf(partition.path, uuid))) return task.warn(partitionKept(partition));
  await zeroLabels(partition.path, partition.sizeBytes);
  if (cleanup) await removeAndLog(partition, task);
}

async function removeAndLog(partition: Partition, task: Log): Promise<void> {
  await removePartition(partition);
  task.log(msg`[ceph.osdPartitionRemoved] removed the partition ${partition.path}`);
}

const partitionKept = ({ path }: Partition) =>
  msg`[ceph.osdPartitionKept] The partition ${path} was kept, because it may hold other data by now. Wipe it if nothing uses it`;
