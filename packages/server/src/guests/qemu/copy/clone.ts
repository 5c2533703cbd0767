/** Clones VMs and templates. The source VM may be running. */

import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { isShared } from '../../../storage/core/config/storage-config.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { formatSize } from '../../core/config/disk-size.ts';
import { fillTargets } from '../../core/copy/clone.ts';
import type { CloneOperations, CloneRequest } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { createCloudInitDrive } from '../cloud-init/drive.ts';
import { vmConfigRules } from '../config-rules.ts';
import { formatDrive } from '../drive-value.ts';
import { withNewMac } from '../lifecycle/create.ts';
import { isRunning } from '../lifecycle/process.ts';
import { qemuVersion } from '../qemu-facts.ts';
import { cloneProperties } from './clone-config.ts';
import { cloudInitDrives, disksOf } from './guest-disks.ts';
import { copyLive } from './live-clone.ts';
import { vmVolumes } from './volume-operations.ts';

export const vmCloning: CloneOperations = {
  claimLock: 'clone',
  async assertCloneable(services, { vmid, snapname }, plan) {
    const copiesTpm = plan.full && plan.disks.some((disk) => disk.key === 'tpmstate0');
    if (copiesTpm && snapname === undefined && isRunning(services.paths, vmid)) {
      throw new RyokanError(
        'state',
        msg`[qemu.cloneTpmRunning] cannot clone TPM state while VM ${vmid} is running: stop it first`,
      );
    }
  },
  async copyVolumes(services, { vmid, newid, snapname }, _plan, { copies, rateLimit }, task) {
    const live = isRunning(services.paths, vmid);
    if (live && snapname === undefined) await copyLive(services, vmid, copies, rateLimit, task);
    else await fillTargets(services, vmVolumes, newid, copies, { rateLimit, inUse: live }, task);
  },
  async finish(services, request, plan, volumes, task) {
    const version = await qemuVersion(join(services.paths.run, 'qemu-version'));
    const values = cloneProperties(plan.properties, {
      vmid: request.vmid,
      name: request.name,
      description: request.description,
      meta: `creation-qemu=${version.text},ctime=${Math.floor(Date.now() / 1000)}`,
      newUuid: randomUUID,
      newNetDevice: (text) => withNewMac(text, services.store),
    });
    for (const [i, { key }] of plan.disks.entries()) {
      const volume = volumes[i];
      if (!volume) continue;
      const size = formatSize(volume.size);
      values[key] = vmConfigRules.withVolume(key, plan.properties[key] ?? '', volume.volid, size);
    }
    await newCloudInit(services, request, values, task);
    return values;
  },
};

/**
 * Gives each cloud-init drive a new, empty volume owned by the clone. The image is written at the next start.
 */
async function newCloudInit(
  services: GuestServices,
  request: CloneRequest,
  values: Record<string, string>,
  task: TaskContext,
): Promise<void> {
  for (const { key, drive, volid } of cloudInitDrives(values)) {
    const targetStorage = cloudInitStorage(services, request, values, volid);
    values[key] = formatDrive(
      key,
      await createCloudInitDrive(services, request.newid, drive, targetStorage, task),
    );
  }
}

/** A local drive would stay behind on this node, so a clone for another node gets it next to its first disk. */
export function cloudInitStorage(
  services: Pick<GuestServices, 'storage' | 'settings'>,
  { storage, target = 'localhost' }: Pick<CloneRequest, 'storage' | 'target'>,
  values: Record<string, string>,
  volid: string,
): string {
  const wanted = storage ?? parseVolumeId(volid).storage;
  const staysHere = target === 'localhost' || target === services.settings.node;
  if (staysHere || isShared(services.storage.config(wanted))) return wanted;
  return parseVolumeId(disksOf(values)[0]?.volid ?? volid).storage;
}
