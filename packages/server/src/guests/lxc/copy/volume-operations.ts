/** `VolumeOperations` for containers. */

import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { VolumeOperations } from '../../core/driver.ts';
import type { StoredGuest } from '../../core/guest-store.ts';
import { requireLxcConfig } from '../config.ts';
import { mergeChange } from '../config-change.ts';
import { containerConfigRules } from '../config-rules.ts';
import { applyToRunning } from '../hotplug/apply.ts';
import { idRanges } from '../ids.ts';
import { containerFormats, formatVolume, parseVolume } from '../volumes/volume-value.ts';
import { containerFormat } from '../volumes/volumes.ts';
import { fillVolume, imageSizeForDirectory } from './fill-volume.ts';

export const containerVolumes: VolumeOperations = {
  content: 'rootdir',
  formats: containerFormats,
  // A storage without volume snapshots creates linked clones in a different format, which containers cannot
  // mount.
  isLinkable: ({ linkedClone, snapshotClone, snapshot }, format, of) =>
    of === 'snapshot'
      ? snapshotClone.includes(format)
      : linkedClone.includes(format) && snapshot.includes(format),
  // Use the same format as for a new volume, regardless of the source format.
  copyFormat: (_disk, capabilities) => containerFormat(capabilities),
  requiredImageSize: imageSizeForDirectory,
  fill: fillVolume,
  requireReassignable(key, text) {
    if (key === 'rootfs') {
      throw new RyokanError(
        'unsupported',
        msg`[lxc.reassignRootfs] the root file system cannot be reassigned. Clone the container instead`,
      );
    }
    const volid = containerConfigRules.volumeOf(key, text);
    if (volid !== undefined) return volid;
    throw new RyokanError(
      'unsupported',
      msg`[lxc.reassignNotVolume] '${key}' is a directory or device of the node and does not belong to a guest`,
    );
  },
  reassignedValue({ source, target, disk, targetDisk, volid }, size) {
    assertSameIdMapping(source, target);
    if (targetDisk.startsWith('unused')) return formatVolume(targetDisk, { volume: volid });
    const value = parseVolume(disk, source.file.properties[disk] ?? '');
    if (targetDisk === 'rootfs' || value.mp === undefined) {
      throw new ParameterError({
        'target-volume': msg`[lxc.reassignNoPath] '${disk}' cannot become '${targetDisk}' of the target container. Reassign it as unused0, then attach it there with a path (mp=)`,
      });
    }
    return formatVolume(targetDisk, { ...value, size });
  },
  afterDetach: (file) => file,
  attach: (file, key, text, running) =>
    mergeChange(file, { set: { [key]: text }, delete: [], revert: [], force: false }, running),
  hotplug: (services, vmid, key, task) => applyToRunning(services, vmid, [key], task.user, task),
};

/**
 * Throws if the containers have different ID mappings. Files are stored with host IDs, so they would appear
 * as owned by `nobody` in the target.
 */
function assertSameIdMapping(source: StoredGuest, target: StoredGuest): void {
  const idsOf = ({ file, vmid }: StoredGuest) =>
    JSON.stringify(idRanges(requireLxcConfig(file.properties, vmid)));
  if (idsOf(source) === idsOf(target)) return;
  throw new RyokanError(
    'unsupported',
    msg`[lxc.reassignOtherIds] CT ${source.vmid} and CT ${target.vmid} have different user IDs (unprivileged, lxc.idmap), so the files would have no valid owner there`,
  );
}
