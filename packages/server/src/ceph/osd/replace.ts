/**
 * Replaces the disk of an OSD. The new OSD comes first and the old one is destroyed only when Ceph no longer needs
 * it. That also works on three nodes with one disk each, where the data has nowhere else to go. Each step first
 * checks whether it has been done, so that repeating the call resumes the replacement.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type Disk, isOnDevice } from '../../storage/hardware/disks/disk.ts';
import { diskLabel, readNodeDisks } from '../../storage/hardware/disks/read.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { CephServices } from '../ceph-services.ts';
import { cephChange } from '../command.ts';
import { syncLocalFiles } from '../config/local-files.ts';
import { withCephLock } from '../lock.ts';
import { assertSafe } from '../safety/ask.ts';
import { assertNotOlderThanCluster } from '../version.ts';
import { backendOf, withDiskLock } from './backends.ts';
import { createOsd, discardNewOsd, requireOsdNode, waitUntilUp } from './create.ts';
import { waitUntilDrained } from './drain.ts';
import { findByUuid, inTask, osdDaemon, readOsdMap } from './osd-map.ts';
import { eraseOsd, purgeOsd, stopOsdForGood } from './remove.ts';
import { planReplacement, type ReplacementPlan, type ReplaceParams } from './replacement-plan.ts';
import { forgetReplacement, readReplacement, saveReplacement } from './replacement-record.ts';
import { assertDiskLargeEnough } from './replacement-size.ts';

const lockName = (id: number): string => `ceph-osd-replace-${id}`;

export async function checkReplacement(services: CephServices, params: ReplaceParams): Promise<void> {
  const conf = requireOsdNode(services);
  const holder = services.locks.holder(lockName(params.osdid));
  if (holder)
    throw new RyokanError(
      'locked',
      msg`[ceph.osdBeingReplaced] osd.${params.osdid} is already being replaced by the task ${holder}`,
    );
  await Promise.all([planReplacement(services, conf, params), assertNotOlderThanCluster('ceph-osd')]);
}

export async function replaceOsd(
  services: CephServices,
  params: ReplaceParams,
  task: TaskContext,
): Promise<void> {
  const conf = requireOsdNode(services);
  await syncLocalFiles(services);
  await services.locks.with(lockName(params.osdid), async () => {
    const plan = await planReplacement(services, conf, params, inTask(task.signal));
    const { id, record } = plan;
    const isResumed = readReplacement(services.store, id)?.newUuid === record.newUuid;
    if (!isResumed) await assertDiskLargeEnough(services, id, plan.request.device);
    await saveReplacement(services.store, id, record, task.user);
    if (plan.removesOldFirst)
      task.log(
        msg`[ceph.osdReplaceOldFirst] The new OSD needs the database or log space of osd.${id}, so the data first moves to the other OSDs. If they cannot take it, stop this task and repeat it with another db_dev or wal_dev`,
      );
    const old = (await backendOf(services).list()).find(({ uuid }) => uuid === record.oldUuid);
    const steps = [addNewOsd, removeOldOsd];
    for (const step of plan.removesOldFirst ? steps.reverse() : steps) await step(services, plan, task);
    await forgetReplacement(services.store, id, record.oldUuid, task.user);
    task.log(msg`[ceph.osdReplaced] The replacement of osd.${id} is complete`);
    // A failing disk can make the list time out, which must not fail a completed replacement.
    const disks = await readNodeDisks(services.settings).catch(() => []);
    reportOldDisk(disks, old?.devices.block, task);
  });
}

/** `device` is the disk or partition that held the data of the OSD. Reports nothing if it has disappeared. */
export function reportOldDisk(
  disks: readonly Disk[],
  device: string | undefined,
  task: Pick<TaskContext, 'log' | 'warn'>,
): void {
  const disk = disks.find(({ path, parent }) => !parent && device !== undefined && isOnDevice(device, path));
  if (!disk) return;
  const name = `${disk.path} (${diskLabel(disk)})`;
  const uses = disk.usage.join(', ') || disk.used;
  if (uses === undefined)
    task.log(msg`[ceph.osdOldDiskFree] The old disk ${name} is unused and can be removed`);
  else task.warn(msg`[ceph.osdOldDiskInUse] Do not remove the old disk ${name} yet. It still holds: ${uses}`);
}

async function addNewOsd(
  services: CephServices,
  { record, request }: ReplacementPlan,
  task: TaskContext,
): Promise<void> {
  const id = await withDiskLock(services, task.signal, async () => {
    const mapped = findByUuid(await readOsdMap(inTask(task.signal)), record.newUuid);
    if (mapped && mapped.up_from > 0) return mapped.osd;
    await discardNewOsd(services, record.newUuid);
    await backendOf(services).assertUsable(request);
    return createOsd(services, request, record.newUuid, task);
  });
  await waitUntilUp([id], task);
}

/** Ceph also releases the old OSD if the new one has failed and the other OSDs have taken the data. */
async function assertNewOsdInUse(oldId: number, newUuid: string, signal: AbortSignal): Promise<void> {
  const osd = findByUuid(await readOsdMap(inTask(signal)), newUuid);
  if (osd?.up && osd.in) return;
  throw new RyokanError(
    'state',
    msg`[ceph.osdSuccessorUnused] the new OSD is down or out, so osd.${oldId} was not destroyed. Start the new OSD and mark it in, or destroy it. Then repeat the replacement`,
  );
}

async function removeOldOsd(
  services: CephServices,
  { id, record, removesOldFirst }: ReplacementPlan,
  task: TaskContext,
): Promise<void> {
  const { signal } = task;
  const isPresent = async () => findByUuid(await readOsdMap(inTask(signal)), record.oldUuid) !== undefined;
  const isCancelled = () => readReplacement(services.store, id)?.newUuid !== record.newUuid;
  const assertNotCancelled = () => {
    if (!isCancelled()) return;
    throw new RyokanError(
      'state',
      msg`[ceph.osdReplacementCancelled] the replacement was cancelled, because osd.${id} was marked in. A new OSD that it has created stays`,
    );
  };
  if (await isPresent()) {
    assertNotCancelled();
    // Without the weight of 0, the host would keep this OSD's share, and data would move again at the removal.
    await cephChange(['osd', 'crush', 'reweight', `osd.${id}`, '0'], { signal });
    await cephChange(['osd', 'out', `osd.${id}`], { signal });
    // The two commands may have overwritten a concurrent cancellation.
    if (isCancelled() && record.oldWeight !== undefined) {
      await cephChange(['osd', 'crush', 'reweight', `osd.${id}`, String(record.oldWeight)]);
      await cephChange(['osd', 'in', `osd.${id}`]);
    }
    assertNotCancelled();
    task.log(msg`[ceph.osdDraining] marked osd.${id} out and set its CRUSH weight to 0`);
    await waitUntilDrained(id, task, assertNotCancelled);
  }
  await withDiskLock(services, signal, async () => {
    const mayErase = await withCephLock(services, signal, async (assertHeld) => {
      if (!(await isPresent())) return record.isOldEmpty;
      if (!removesOldFirst) await assertNewOsdInUse(id, record.newUuid, signal);
      await assertSafe(services, { action: 'destroy', daemons: [osdDaemon(id)], override: false }, task);
      assertNotCancelled();
      await saveReplacement(services.store, id, { ...record, isOldEmpty: true }, task.user);
      await stopOsdForGood(id, task);
      // A daemon that was killed has not told the monitors.
      await cephChange(['osd', 'down', `osd.${id}`], { signal });
      assertHeld();
      await purgeOsd(services, id, task);
      return true;
    });
    if (mayErase) await eraseOsd(services, record.oldUuid, true, task);
  });
}
