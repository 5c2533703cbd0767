/** Checks whether a VM's disks currently support snapshots. */

import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { isOn } from '../../../storage/core/config/storage-config.ts';
import { needsNfsMountError } from '../../../storage/core/errors.ts';
import type { ConfigProperties } from '../../core/config/config-file.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import {
  assertSnapshotFormat,
  driverOf,
  snapshotsUnsupportedError,
} from '../../core/snapshots/operations.ts';
import { disksOf } from '../copy/guest-disks.ts';
import { parseDrive, vmFormats } from '../drive-value.ts';
import { isRunning } from '../lifecycle/process.ts';
import { qemuVersion } from '../qemu-facts.ts';
import { minReopenQemuVersion } from '../qmp/block-graph.ts';

/** Throws 'unsupported' if the VM cannot be snapshotted right now. The error names the responsible disk. */
export async function assertVmSnapshotSupported(
  services: GuestServices,
  vmid: number,
  properties: ConfigProperties,
): Promise<void> {
  const running = isRunning(services.paths, vmid);
  for (const disk of disksOf(properties)) {
    await assertSnapshotFormat(services, vmFormats, disk);
    if (!running) continue;
    const { driver } = await driverOf(services, disk.volid);
    const { storage, type, properties: options } = services.storage.config(parseVolumeId(disk.volid).storage);
    // QEMU would take an internal snapshot, which the nodes that mount the share do not see.
    if (
      type === 'nfs' &&
      isOn(options['snapshot-as-volume-chain']) &&
      driver.capabilities.liveSnapshot === 'qemu'
    )
      throw needsNfsMountError(storage, 'snapshot-as-volume-chain');
    if (driver.capabilities.liveSnapshot !== 'layers') continue;
    const problem = await layerProblem(services, disk.key, properties[disk.key] ?? '');
    if (problem) throw snapshotsUnsupportedError(problem);
  }
}

/**
 * Returns the reason why a disk's backing chain cannot be changed while the VM runs, or undefined if it can.
 */
export async function layerProblem(
  { paths }: Pick<GuestServices, 'paths'>,
  key: string,
  text: string,
): Promise<Text | undefined> {
  const { major, text: version } = await qemuVersion(join(paths.run, 'qemu-version'));
  if (!parseDrive(key, text).iothread || major >= minReopenQemuVersion) return undefined;
  return msg`[qemu.snapshotIothread] '${key}' has iothread=1 and keeps its snapshots in separate files. QEMU ${version} does not support this combination while the VM is running (QEMU ${minReopenQemuVersion}.0 does). Shut down the VM, or remove 'iothread' from the disk`;
}

/** Implements the API's feature check for `snapshot`. */
export async function canSnapshot(
  services: GuestServices,
  vmid: number,
  properties: ConfigProperties,
): Promise<boolean> {
  try {
    await assertVmSnapshotSupported(services, vmid, properties);
    return true;
  } catch (error) {
    if (error instanceof RyokanError && error.code === 'unsupported') return false;
    throw error;
  }
}
