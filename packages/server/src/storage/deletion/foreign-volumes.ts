/**
 * Rules for a volume that is attached to one guest but named after another VMID. The Kubernetes CSI driver
 * attaches its volumes this way. The guest may use such a volume, but does not take it along when it is
 * destroyed, migrated or converted to a template.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId, tryParseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Volume } from '../core/manager.ts';
import { authorizeVolumeRead, type VolumeCaller } from '../core/volume-access.ts';
import { findVolumeUsers, type VolumeUserServices } from './volume-users.ts';

/** Returns the VMID in the name of a disk image, if it is not `vmid`. */
export function foreignOwner(volid: string, vmid: number): number | undefined {
  const name = tryParseVolumeName(volid.slice(volid.indexOf(':') + 1));
  return name?.kind === 'image' && name.vmid !== vmid ? name.vmid : undefined;
}

export const isForeignVolume = (volid: string, vmid: number): boolean =>
  foreignOwner(volid, vmid) !== undefined;

/** Requires VM.Config.Disk on the owner of a foreign volume, or Datastore.Allocate on its storage. */
export function authorizeForeignVolume(caller: VolumeCaller, volid: string, vmid: number): void {
  const owner = foreignOwner(volid, vmid);
  if (owner !== undefined)
    authorizeVolumeRead(caller, { storage: parseVolumeId(volid).storage, content: 'images', vmid: owner });
}

/**
 * Throws 'parameter' for the volumes of other guests that cannot be attached: base images, cloud-init drives, replicas
 * and encrypted disks, whose key is per guest. Permissions are checked by name, so the name must also show the owner.
 */
export function assertAttachable(
  services: VolumeUserServices,
  key: string,
  volume: Volume,
  vmid: number,
): void {
  const { volid, format, vmid: owner } = volume;
  if (owner === undefined || owner === vmid) return;
  const name = tryParseVolumeName(parseVolumeId(volid).name);
  const isPlainDisk =
    name?.kind === 'image' && name.vmid === owner && !name.isBase && !/-cloudinit(?:\.\w+)?$/.test(name.file);
  if (isPlainDisk && format !== 'luks') {
    if (!volume.setAside) assertNotReplica(services, key, volid, { owner, vmid });
    return;
  }
  throw new RyokanError(
    'parameter',
    msg`[guest.volumeNotShareable] ${key}: '${volid}' belongs to guest ${owner}. Base images, cloud-init drives and encrypted disks cannot be attached to another guest. Clone or reassign it instead`,
  );
}

/**
 * A local volume is a replica if its owner uses the same name on another node. Replication does not notice writes to a
 * block device, and would apply its next increment to the changed data.
 */
function assertNotReplica(
  services: VolumeUserServices,
  key: string,
  volid: string,
  { owner, vmid }: { readonly owner: number; readonly vmid: number },
): void {
  const users = findVolumeUsers(services, volid);
  const original = users.find((user) => user.vmid === owner && !user.isSameVolume);
  if (!original || users.some((user) => user.vmid === vmid)) return;
  throw new RyokanError(
    'parameter',
    msg`[guest.replicaNotAttachable] ${key}: '${volid}' is only a copy of the disk that guest ${owner} uses on node '${original.node}'. Migrate that guest to this node first, or copy the disk with import-from`,
  );
}
