/**
 * A stopped container's file systems can stay mounted: while the kernel writes them back, or while a process holds a
 * file or the mount namespace. If another node mounts a shared volume meanwhile, the two mounts corrupt it.
 */

import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { GuestConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { isAttachedElsewhere } from '../../guests/core/snapshots/shared-disks.ts';
import { mayBeMounted } from '../../guests/lxc/volumes/foreign-use.ts';
import { usedVolumes } from '../../placement/lxc/volumes.ts';
import { isShared } from '../../storage/core/config/storage-config.ts';

/** Returns the paths of the shared volumes that may still be mounted on this node. Does not map any volume. */
export async function mountedSharedVolumes(
  services: GuestServices,
  vmid: number,
  file: GuestConfigFile,
): Promise<string[]> {
  const paths: string[] = [];
  for (const { volid } of usedVolumes(file)) {
    const { storage, name } = parseVolumeId(volid);
    // A container must be able to leave a node that has lost the storage.
    const driver = await services.storage.driver(storage).catch(() => undefined);
    if (!driver?.capabilities.localPath || !isShared(services.storage.config(storage))) continue;
    const path = driver.path(name);
    if ((await mayBeMounted(path)) && !isAttachedElsewhere(services, vmid, volid)) paths.push(path);
  }
  return paths;
}
