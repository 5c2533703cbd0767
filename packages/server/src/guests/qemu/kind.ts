/** Implements `GuestKind` for VMs, the interface used by operations common to all guest types. */
import { qemuUnusedKeys } from '@ryokan/api/schema/qemu-config.ts';
import { fillImageVolume } from '../core/copy/volume-copy.ts';
import type { GuestKind } from '../core/guest-kind.ts';
import { inSnapshot, isVolumeKey, referencesVolume, volumeOf } from './config-change.ts';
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
  referencesVolume,
  inSnapshot,
  disksOf,
  // Drop the `format` option because the volume name implies it.
  withVolume(key, text, volid, size) {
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
    const preferred = key === 'tpmstate0' ? 'raw' : (wanted ?? format);
    // An encrypted disk never falls back to an unencrypted format.
    if (preferred === 'luks') return imageFormats.find((candidate) => candidate === preferred);
    return (
      imageFormats.find((candidate) => candidate === preferred) ??
      imageFormats.find((candidate) => qemuKind.formats.includes(candidate))
    );
  },
  requiredImageSize: async () => 0,
  fill: (services, _vmid, plan, target, options) => fillImageVolume(services, plan, target, options),
};
