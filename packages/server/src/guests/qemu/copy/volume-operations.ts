/** `VolumeOperations` for VMs. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { qemuDriveKeys } from '@ryokan/api/schema/qemu-config.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { prefersRaw } from '../../../storage/images/preferred-format.ts';
import { fillImageVolume } from '../../core/copy/volume-copy.ts';
import type { VolumeOperations } from '../../core/driver.ts';
import { recordChanges } from '../cloud-init/changes.ts';
import { withoutBootDevice } from '../command-line/boot-order.ts';
import { applyPending, mergeChange } from '../config-change.ts';
import { assertDistinctVolumes } from '../disks.ts';
import { formatDrive, isCdrom, parseDrive, refersToVolume, salvageDrive, vmFormats } from '../drive-value.ts';
import { hotplugPendingChanges } from '../hotplug/apply.ts';
import { hasFuse } from '../tpm-volume.ts';
import { copyLive } from './live-clone.ts';

export const vmVolumes: VolumeOperations = {
  content: 'images',
  formats: vmFormats,
  isLinkable: ({ linkedClone, snapshotClone }, format, of) =>
    (of === 'snapshot' ? snapshotClone : linkedClone).includes(format),
  // Clients may request a format that the storage does not support, so fall back to a supported format. A TPM
  // state is never encrypted or converted to vmdk.
  copyFormat({ key, format }, capabilities, wanted) {
    const { imageFormats } = capabilities;
    const inherited = prefersRaw(capabilities, format) ? 'raw' : format;
    const isIgnored = key === 'tpmstate0' && wanted !== 'raw' && !(wanted === 'qcow2' && hasFuse());
    const preferred = isIgnored ? inherited : (wanted ?? inherited);
    // An encrypted disk never falls back to an unencrypted format.
    if (preferred === 'luks') return imageFormats.find((candidate) => candidate === preferred);
    return (
      imageFormats.find((candidate) => candidate === preferred) ??
      imageFormats.find((candidate) => vmFormats.includes(candidate))
    );
  },
  requiredImageSize: async () => 0,
  fill: (services, _vmid, plan, target, options) => fillImageVolume(services, plan, target, options),
  liveCopy: {
    isWritable(key, text) {
      const drive = qemuDriveKeys.some((other) => other === key) ? salvageDrive(key, text) : undefined;
      return drive !== undefined && !isCdrom(drive) && !drive.ro && !drive.snapshot;
    },
    async fill(services, vmid, key, volid, task) {
      const plan = { key, storage: parseVolumeId(volid).storage };
      const { size } = await services.storage.info(volid);
      await copyLive(services, vmid, [{ plan, target: { volid, size } }], undefined, task);
    },
  },
  requireReassignable(disk, text) {
    const drive = parseDrive(disk, text);
    if (!refersToVolume(drive)) {
      throw new RyokanError(
        'unsupported',
        msg`[qemu.diskNoVolume] disk '${disk}' has no associated volume: it is '${drive.file}'`,
      );
    }
    if (isCdrom(drive)) {
      throw new RyokanError(
        'parameter',
        msg`[qemu.reassignCdrom] CD drive contents can't be moved to another VM ('${disk}')`,
      );
    }
    return drive.file;
  },
  /** Rejects options that the target bus does not support, such as `iothread` on an IDE disk. */
  reassignedValue({ source, disk, targetDisk, volid }, size) {
    if (targetDisk.startsWith('unused')) return formatDrive(targetDisk, { file: volid });
    const drive = parseDrive(disk, source.file.properties[disk] ?? '');
    const text = formatDrive(targetDisk, { ...drive, size });
    try {
      return formatDrive(targetDisk, parseDrive(targetDisk, text));
    } catch (cause) {
      throw new RyokanError(
        'parameter',
        msg`[qemu.reassignOptions] the options of '${disk}' do not fit '${targetDisk}'. Change them first, or move the disk to 'unused0' and attach it there`,
        { cause },
      );
    }
  },
  afterDetach: (file, disk) => ({ ...file, properties: withoutBootDevice(file.properties, disk) }),
  /** An unused disk is not attached in QEMU, so adding one is never a pending change. */
  attach(file, key, text, running) {
    const change = { set: { [key]: text }, delete: [], revert: [], force: false };
    const changed = recordChanges(file, mergeChange(file, change, running && !key.startsWith('unused')));
    assertDistinctVolumes(applyPending(changed).properties);
    return changed;
  },
  hotplug: (services, vmid, key, task) => hotplugPendingChanges(services, vmid, [key], task.user, task),
};
