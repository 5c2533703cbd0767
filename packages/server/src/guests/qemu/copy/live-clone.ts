/** Copies all disks of a running VM at a single point in time. */

import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { mustWaitFor } from '../../../storage/copy/waiting-for-space.ts';
import { readsAsZeros } from '../../../storage/images/new-image.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { CopyPlan, NewVolume } from '../../core/copy/copy-plan.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { whileFrozen } from '../agent/fsfreeze.ts';
import { keylessSource } from '../confinement/keyless-source.ts';
import { addDiskKey } from '../disk-key.ts';
import { whilePaused } from '../lifecycle/pause.ts';
import { withQmp } from '../lifecycle/power.ts';
import { unusedNodeNames } from '../qmp/block-graph.ts';
import type { JsonObject, QmpClient } from '../qmp/client.ts';
import {
  abortMirror,
  closeTargets,
  finishReadyMirrors,
  limitedToSource,
  type Mirror,
  mirrorOf,
  sparseTarget,
  startMirror,
  waitForBlockJobs,
} from './block-jobs.ts';
import { followDisks } from './catch-up.ts';
import { endMirrorUndo, resumeUndo } from './copy-undos.ts';

/**
 * Copies the disks to their targets. The caller must hold the guest lock. On error, all jobs and target nodes
 * are removed from QEMU.
 */
export async function copyLive(
  services: GuestServices,
  vmid: number,
  copies: readonly { readonly plan: Pick<CopyPlan, 'key' | 'storage'>; readonly target: NewVolume }[],
  rateLimit: number | undefined,
  task: TaskContext,
): Promise<void> {
  await withQmp(services, vmid, async (qmp) => {
    const mirrors: Mirror[] = [];
    try {
      for (const copy of copies) {
        const mirror = mirrorOf(await unusedNodeNames(qmp, copy.plan.key));
        mirrors.push(mirror);
        task.undo(endMirrorUndo, { vmid, job: mirror.job, nodes: mirror.nodes.join(' ') });
        await addDiskKey(services, qmp, copy.target.volid);
        const image = await targetNode(services, copy.target.volid, mirror);
        const target = await limitedToSource(qmp, copy.plan.key, image, copy.target.size);
        const speed = rateLimit === undefined ? undefined : Math.ceil(rateLimit / copies.length);
        const isZeroed = await readsAsZeros(services.storage, copy.target.volid);
        await startMirror(qmp, copy.plan.key, target, mirror, { speed, isZeroed });
      }
      await waitForBlockJobs(qmp, mirrors, ['ready'], {
        signal: task.signal,
        onPoll: followDisks(qmp, mirrors, task),
        onProgress: (fraction) => task.progress(fraction, msg`[task.copying] copying`),
        mustWait: mustWaitFor(
          services.storage,
          copies.map(({ plan }) => plan.storage),
        ),
      });
      await withWritesQuiesced(services, vmid, qmp, task, () => finishReadyMirrors(qmp, mirrors));
      await closeTargets(qmp, mirrors);
    } catch (error) {
      // Clean up each mirror separately so that one failure does not block the others.
      for (const mirror of mirrors) {
        await abortMirror(qmp, mirror).catch((cause) =>
          task.log(msg`[qemu.ofJob] ${mirror.job}: ${textOf(cause)}`),
        );
      }
      throw error;
    }
  });
}

/**
 * Returns the block node options for a target. The guest never reads the target, so the disk's own options
 * are irrelevant and only sparseness matters.
 */
async function targetNode(services: GuestServices, volid: string, mirror: Mirror): Promise<JsonObject> {
  const { source, format, key } = await services.storage.imageSource(volid);
  const [name, file] = mirror.nodes;
  const secret = key ? { 'key-secret': key.id } : {};
  return sparseTarget(services.storage, volid, {
    'node-name': name,
    driver: format,
    ...secret,
    file: { ...(await keylessSource(services, volid, source)), 'node-name': file },
  });
}

/**
 * Runs `work` while the guest cannot write. The guest agent freezes the file systems so that they are clean
 * in the copy. Without an agent the VM is paused instead, and the copy is only crash-consistent.
 */
async function withWritesQuiesced(
  services: GuestServices,
  vmid: number,
  qmp: QmpClient,
  task: TaskContext,
  work: () => Promise<void>,
): Promise<void> {
  if (await whileFrozen(services, vmid, qmp, task, work)) return;
  task.log(msg`[qemu.pausingInstead] the file systems are not frozen, so the guest is paused briefly`);
  await whilePaused(qmp, () => task.undo(resumeUndo, { vmid }), work);
}
