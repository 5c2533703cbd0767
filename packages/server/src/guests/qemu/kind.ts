/** Implements `GuestKind` for VMs, the interface used by operations common to all guest types. */
import { qemuUnusedKeys } from '@ryokan/api/schema/qemu-config.ts';
import { fillImageVolume } from '../core/copy/volume-copy.ts';
import type { GuestKind } from '../core/guest-kind.ts';
import { inSnapshot, isVolumeKey, namesAnywhere, volumeOf } from './config-change.ts';
import { disksOf } from './copy/guest-disks.ts';
import { formatDrive, parseDrive } from './drive-value.ts';
import { cleanUpAfter, isRunning } from './lifecycle/process.ts';

export const qemuKind: GuestKind = {
  type: 'qemu',
  label: 'VM',
  content: 'images',
  formats: ['raw', 'qcow2', 'vmdk', 'luks'],
  unusedKeys: qemuUnusedKeys,
  isVolumeKey,
  volumeOf,
  namesAnywhere,
  inSnapshot,
  disksOf,
  // Drop the `format` option because the volume name implies it.
  onVolume(key, text, volid, size) {
    const { format: _format, ...drive } = parseDrive(key, text);
    const sized = size === undefined || key.startsWith('unused') ? {} : { size };
    return formatDrive(key, { ...drive, file: volid, ...sized });
  },
  isRunning,
  cleanUpAfter: ({ paths, settings }, vmid) => cleanUpAfter(paths, settings.controlGroup, vmid),
  isLinkable: ({ linkedClone, snapshotClone }, format, of) =>
    (of === 'snapshot' ? snapshotClone : linkedClone).includes(format),
  // Clients request a format without checking that the storage supports it, so fall back to one that it does.
  // TPM state is always raw.
  copyFormat({ key, format }, { imageFormats }, wanted) {
    const wish = key === 'tpmstate0' ? 'raw' : (wanted ?? format);
    // An encrypted disk never falls back to an unencrypted format.
    if (wish === 'luks') return imageFormats.find((one) => one === wish);
    return (
      imageFormats.find((one) => one === wish) ?? imageFormats.find((one) => qemuKind.formats.includes(one))
    );
  },
  roomFor: async () => 0,
  fill: (services, _vmid, plan, target, options) => fillImageVolume(services, plan, target, options),
};
