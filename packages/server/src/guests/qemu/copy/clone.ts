/** Clones VMs and templates. The source VM may be running. */

import { randomUUID } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { newConfigFile } from '../../core/config/config-file.ts';
import { formatSize } from '../../core/config/disk-size.ts';
import type { LimitFor } from '../../core/copy/bandwidth.ts';
import {
  allocateCloneTargets,
  type ClonePlan,
  type CloneRequest,
  copyFirewall,
  createLinkedClones,
  fillTargets,
  planClone,
  withCloneLock,
} from '../../core/copy/clone.ts';
import type { NewVolume } from '../../core/copy/volume-copy.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { readGuest, writeGuest } from '../../core/guest-store.ts';
import { createCloudInitDrive } from '../cloud-init/drive.ts';
import { vmConfigRules } from '../config-rules.ts';
import { formatDrive } from '../drive-value.ts';
import { qemuDriver } from '../driver.ts';
import { withNewMac } from '../lifecycle/create.ts';
import { isRunning } from '../lifecycle/process.ts';
import { cloneProperties } from './clone-config.ts';
import { cloudInitDrives } from './guest-disks.ts';
import { copyLive } from './live-clone.ts';

export interface VmCloneRequest extends CloneRequest {
  readonly name?: string | undefined;
}

/** Plans the clone. Throws if the VM cannot be cloned. */
export async function planVmClone(services: GuestServices, request: CloneRequest): Promise<ClonePlan> {
  const plan = await planClone(services, qemuDriver, request);
  const { vmid, snapname } = request;
  const copiesTpm = plan.full && plan.disks.some((disk) => disk.key === 'tpmstate0');
  if (copiesTpm && snapname === undefined && isRunning(services.paths, vmid)) {
    throw new RyokanError(
      'state',
      msg('qemu.cloneTpmRunning')`cannot clone TPM state while VM ${vmid} is running: stop it first`,
    );
  }
  return plan;
}

/**
 * Creates the clone under the already reserved VMID `newid`. Registers an undo step for everything it
 * creates.
 */
export async function cloneVm(
  services: GuestServices,
  request: VmCloneRequest,
  options: { readonly qemuVersion: string; readonly limitFor: LimitFor },
  task: TaskContext,
): Promise<void> {
  const { vmid, newid } = request;
  await withCloneLock(services, qemuDriver, vmid, task, async () => {
    const plan = await planVmClone(services, request);
    const volumes = plan.full
      ? await fullCopies(services, request, plan, options.limitFor, task)
      : await createLinkedClones(services, request, plan, task);
    const values = cloneProperties(plan.properties, {
      vmid,
      name: request.name,
      description: request.description,
      meta: `creation-qemu=${options.qemuVersion},ctime=${Math.floor(Date.now() / 1000)}`,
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
    const claimed = readGuest(services.store, 'qemu', services.settings.node, newid);
    await copyFirewall(services, vmid, newid, task.user);
    await writeGuest(services.store, claimed, newConfigFile(values), task.user);
  });
}

async function fullCopies(
  services: GuestServices,
  request: CloneRequest,
  plan: ClonePlan,
  limitFor: LimitFor,
  task: TaskContext,
): Promise<NewVolume[]> {
  const { vmid, newid, snapname } = request;
  const live = isRunning(services.paths, vmid);
  const { copies, rateLimit } = await allocateCloneTargets(services, request, plan, limitFor, task);
  if (live && snapname === undefined) await copyLive(services, vmid, copies, rateLimit, task);
  else await fillTargets(services, qemuDriver, newid, copies, { rateLimit, inUse: live }, task);
  return copies.map(({ target }) => target);
}

/**
 * Gives each cloud-init drive a new, empty volume owned by the clone. The image is written at the next start.
 */
async function newCloudInit(
  services: GuestServices,
  { newid, storage }: CloneRequest,
  values: Record<string, string>,
  task: TaskContext,
): Promise<void> {
  for (const { key, drive, volid } of cloudInitDrives(values)) {
    const targetStorage = storage ?? parseVolumeId(volid).storage;
    values[key] = formatDrive(key, await createCloudInitDrive(services, newid, drive, targetStorage, task));
  }
}
