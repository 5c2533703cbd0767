/**
 * Updates the image of an application container (decision 25):
 *
 * 1. Wait for other backups, unpack the image into a new volume and reserve space to go back, while the program still runs.
 * 2. Shut down, take a snapshot or backup, copy the changed files, and make the new volume the root in one config write.
 * 3. Start and watch the new program. If it exits or fails its service check, go back.
 *
 * The snapshot and the backup discard the task's undos when they succeed. From the end of step 1, an `UpdateRecord`
 * therefore takes their place, and `settle` can complete the update from any point.
 */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ChangedFilesPolicy } from '@ryokan/api/methods/lxc/lxc-application.ts';
import { ociImageFields } from '@ryokan/api/schema/lxc-config.ts';
import { formatPropertyString } from '@ryokan/api/schema/property-string.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { withNodeBackupLock } from '../../../backup/take/node-lock.ts';
import { settleCopyUndo } from '../../../guests/core/copy/undo-names.ts';
import { addUnused, dropVolume, moveToVolume } from '../../../guests/core/copy/volume-switch.ts';
import { explainingFullStorage } from '../../../guests/core/free-space.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { assertGuestUnlocked, updateGuestConfigFile } from '../../../guests/core/guest-store.ts';
import { handleGuestExit } from '../../../guests/core/on-exit.ts';
import { endOutage, recordOutage } from '../../../guests/core/outages.ts';
import { removeDroppedVolumes } from '../../../guests/core/owned-volumes.ts';
import { holdRunningShare } from '../../../guests/core/quota/restart.ts';
import type { SnapshotMark } from '../../../guests/core/snapshots/marks.ts';
import { type LockedGuest, withLockedGuest } from '../../../guests/guest.ts';
import {
  readRecord,
  removeRecord,
  saveRecord,
  type UpdateRecord,
} from '../../../guests/image-update-record.ts';
import { type CarryOver, carryOver, checkCarryOver } from '../../../guests/lxc/application/carry-over.ts';
import { awaitsRestart } from '../../../guests/lxc/application/exit.ts';
import { imageSource } from '../../../guests/lxc/application/image-settings.ts';
import { assertFromImage } from '../../../guests/lxc/application/kind.ts';
import { unpackNewRoot, volumesInRoot } from '../../../guests/lxc/application/new-root.ts';
import { requireLxcConfig } from '../../../guests/lxc/config.ts';
import { lxcDriver } from '../../../guests/lxc/driver.ts';
import { idRanges } from '../../../guests/lxc/ids.ts';
import { initFailure, isRunning } from '../../../guests/lxc/lifecycle/process.ts';
import { configForStart } from '../../../guests/lxc/lifecycle/start.ts';
import { changeReplicationState } from '../../../replication/job-state.ts';
import { replicationJobs } from '../../../replication/jobs.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import type { LaunchTask } from '../../steps.ts';
import { GoBackSpace } from '../../update/go-back-space.ts';
import { isRecordCurrent, isTemporary, recordedGuest, reserved, uncancelable } from '../../update/steps.ts';
import { untilShutdown } from '../../update/until-shutdown.ts';
import { judgeNewProgram, observeOldProgram } from './judge.ts';
import {
  goBack,
  imageOptions,
  mountsToCopy,
  plannedBackup,
  propertiesOf,
  takeRestorePoint,
  type UpdateServices,
  withImageOptions,
} from './restore-point.ts';

const rules = lxcDriver.config;

export interface UpdateRequest {
  readonly vmid: number;
  /** Path of the image's archive. */
  readonly archive: string;
  readonly source: { readonly reference?: string; readonly digest?: string };
  readonly backupStorage: string | undefined;
  readonly snapshotMark?: SnapshotMark;
  readonly waitSeconds: number;
  readonly checkSeconds: number;
  readonly keepsData: boolean;
  readonly changedFiles: ChangedFilesPolicy;
  readonly hasShutdownBegun: () => boolean;
}

/** Throws if the image cannot be updated. Returns the root volume. */
export function assertUpdatable(services: GuestServices, vmid: number): string {
  const properties = propertiesOf(services, vmid);
  assertFromImage(properties, vmid);
  if (properties.lock === 'backup')
    throw new RyokanError(
      'locked',
      msg`[application.inBackup] CT ${vmid} was not updated, because it is being backed up. Try again when the backup has ended`,
    );
  assertGuestUnlocked(properties, 'lxc');
  const root = rules.volumeOf('rootfs', properties.rootfs ?? '');
  if (root === undefined || properties.template === '1')
    throw new RyokanError(
      'unsupported',
      msg`[application.rootNotReplaceable] the image of CT ${vmid} cannot be updated, because it is a template or its root is not a storage volume`,
    );
  if (readRecord(services.paths, vmid))
    throw new RyokanError(
      'locked',
      msg`[application.updateInProgress] an image update of CT ${vmid} has not ended yet. Wait for its task`,
    );
  return root;
}

const locked = <T>(
  services: GuestServices,
  vmid: number,
  task: TaskContext,
  work: (guest: LockedGuest) => Promise<T>,
) => withLockedGuest(services, { type: 'lxc', vmid }, task, work);

export async function updateImage(
  services: UpdateServices,
  request: UpdateRequest,
  task: LaunchTask,
): Promise<void> {
  if (!(await plannedBackup(services, request.vmid, request.backupStorage, task.user)))
    return updateReserved(services, request, task);
  // The container is not reserved during this wait, so it can be backed up, stopped or moved.
  await withNodeBackupLock(services.locks, { reserves: true }, task, (releaseBackupLock) =>
    updateReserved(services, request, task, releaseBackupLock),
  );
}

function updateReserved(
  services: UpdateServices,
  request: UpdateRequest,
  task: LaunchTask,
  onSwitched?: () => void,
): Promise<void> {
  const { vmid } = request;
  return reserved(services, vmid, task, async () => {
    const space = new GoBackSpace(services, request, (usesBackup) =>
      mountsToCopy(propertiesOf(services, vmid), usesBackup, request.keepsData),
    );
    const volids = rules.disksOf(propertiesOf(services, vmid)).map(({ volid }) => volid);
    const writing = <T>(work: () => Promise<T>) => explainingFullStorage(services, volids, work);
    const staged = await untilShutdown(request, task, (staging) =>
      locked(services, vmid, staging, () => writing(() => stage(services, request, space, staging))),
    );
    let { record } = staged;
    try {
      record = await writing(() => switchRoot(services, request, staged, task));
    } catch (error) {
      space.release();
      await task.rollBack();
      // A write that failed for lack of a quorum may have succeeded, which only a resumed update can find out.
      if (error instanceof RyokanError && error.code === 'unavailable') throw error;
      await finish(services, record, uncancelable(task));
      throw error;
    }
    onSwitched?.();
    await settle(services, record, task, space);
  });
}

/** Completes an update whose task has died. */
export function resumeImageUpdate(services: GuestServices, vmid: number, task: TaskContext): Promise<void> {
  return reserved(services, vmid, task, async () => {
    const record = readRecord(services.paths, vmid);
    if (!record || !isRecordCurrent(services, record)) return removeRecord(services.paths, vmid);
    task.log(msg`[application.resumesUpdate] completing the interrupted image update of CT ${vmid}`);
    await settle(services, record, task);
  });
}

const ownerOf = (services: GuestServices, vmid: number) => ({
  services,
  vmid,
  ids: idRanges(requireLxcConfig(propertiesOf(services, vmid), vmid)),
});

const carryOverOf = (
  services: GuestServices,
  { vmid, changedFiles }: UpdateRequest,
  newRoot: string,
): CarryOver => ({
  owner: ownerOf(services, vmid),
  properties: propertiesOf(services, vmid),
  newRoot,
  policy: changedFiles,
});

async function stage(
  services: UpdateServices,
  request: UpdateRequest,
  space: GoBackSpace,
  task: TaskContext,
) {
  const { vmid, archive, waitSeconds, keepsData } = request;
  const oldRoot = assertUpdatable(services, vmid);
  const properties = propertiesOf(services, vmid);
  // Read first, because a failing program can exit while the image is unpacked.
  const wasRunning = isRunning(services.paths, vmid);
  const wasRestarting = awaitsRestart(services, vmid);
  const { volid, settings } = await unpackNewRoot(ownerOf(services, vmid), properties, archive, task);
  const backup = await plannedBackup(services, vmid, request.backupStorage, task.user);
  const carried = { volid, bytes: await checkCarryOver(carryOverOf(services, request, volid), task) };
  await space.reserveOnStorages(backup !== undefined, { carried });
  await space.reserveInQuota(backup !== undefined);
  const record: UpdateRecord = await saveRecord(services.paths, {
    ...recordedGuest(services, vmid),
    wasRunning,
    wasRestarting,
    waitSeconds,
    checkSeconds: request.checkSeconds,
    ...(await observeOldProgram(services, vmid, task)),
    keepsData,
    oldRoot,
    newRoot: volid,
    previous: Object.fromEntries(Object.entries(properties).filter(([key]) => imageOptions.includes(key))),
  });
  await updateGuestConfigFile(services, vmid, task.user, (file) => addUnused(rules, file, volid));
  task.keep();
  return { record, settings, space };
}

async function switchRoot(
  services: UpdateServices,
  request: UpdateRequest,
  staged: { readonly record: UpdateRecord; readonly settings: string; readonly space: GoBackSpace },
  task: LaunchTask,
): Promise<UpdateRecord> {
  const { vmid, source, backupStorage } = request;
  const { oldRoot, newRoot, wasRunning, previous } = staged.record;
  holdRunningShare(services, vmid, { wasRunning });
  await locked(services, vmid, task, async (guest) => {
    if (guest.isRunning()) await guest.shutdown({});
    // The restore point must include the pending changes, or going back would lose them.
    await configForStart(services, vmid, {}, task);
  });
  const restorePoint = await takeRestorePoint(services, vmid, backupStorage, task, request.snapshotMark);
  let record: UpdateRecord = await saveRecord(services.paths, { ...staged.record, ...restorePoint });
  const check = imageSource(previous).check && source.reference ? { check: true } : {};
  const origin = formatPropertyString(ociImageFields, { ...source, ...check });
  const options = { 'oci-config': staged.settings, ...(origin === '' ? {} : { 'oci-image': origin }) };
  await locked(services, vmid, task, async () => {
    if (await carryOver(carryOverOf(services, request, newRoot), task))
      record = await saveRecord(services.paths, { ...record, hasChangedFiles: true });
    // The program may have written more data since, and the backup and the new root have taken space.
    await staged.space.reserveOnStorages(record.backup !== undefined, { hasRestorePoint: true });
    task.signal.throwIfAborted();
    await updateGuestConfigFile(services, vmid, task.user, (file) =>
      withImageOptions(moveToVolume(rules, dropVolume(rules, file, newRoot), oldRoot, newRoot), options),
    );
  });
  return record;
}

const usesNewRoot = (services: GuestServices, { vmid, newRoot }: UpdateRecord): boolean =>
  rules.volumeOf('rootfs', propertiesOf(services, vmid).rootfs ?? '') === newRoot;

/** Decides between the two images and ends the update. Rejects unless the new image stays. */
async function settle(
  services: GuestServices,
  record: UpdateRecord,
  cancelable: TaskContext,
  space?: GoBackSpace,
): Promise<void> {
  const { vmid } = record;
  const task = uncancelable(cancelable);
  const isSwitched = usesNewRoot(services, record);
  const failure = isSwitched
    ? (record.failure ?? (await tryNewProgram(services, record, cancelable)))
    : (record.failure ?? msg`[application.interrupted] the update was interrupted`);
  let settled = record;
  if (isSwitched && failure !== undefined) {
    settled = await saveRecord(services.paths, { ...record, failure: String(failure) });
    await returnToPrevious(services, record, failure, task);
  }
  space?.release();
  await finish(services, settled, task);
  if (isSwitched) await replicateNow(services, vmid, task);
  if (failure !== undefined)
    throw new RyokanError(
      'failed',
      msg`[application.wentBack] CT ${vmid} has its previous image again: ${failure}`,
    );
  const restorePoint = record.snapshot ?? record.backup ?? '';
  task.log(
    msg`[application.updated] updated the image of CT ${vmid}; the previous state is in '${restorePoint}'`,
  );
}

/** The container cannot fail over until its replicas have the new volumes, so this does not wait for the schedule. */
async function replicateNow({ store }: GuestServices, vmid: number, task: TaskContext): Promise<void> {
  for (const job of replicationJobs(store).filter((candidate) => candidate.vmid === vmid))
    await changeReplicationState(store, job, (state) => ({ ...state, lastTry: 0 })).catch((error: unknown) =>
      task.warn(textOf(error)),
    );
}

/** Returns the reason if the program does not stay up, or does not work. */
async function tryNewProgram(
  services: GuestServices,
  record: UpdateRecord,
  task: TaskContext,
): Promise<AnyText | undefined> {
  const { vmid, waitSeconds } = record;
  const { paths } = services;
  const watch = async (guest: LockedGuest) => {
    if (!guest.isRunning()) await guest.start();
    task.keep();
    task.log(msg`[application.watches] checking that the new program stays up for ${waitSeconds} s`);
    const [began, timeoutMs] = [performance.now(), waitSeconds * 1000];
    const hasExited = () => {
      task.progress(Math.min(1, (performance.now() - began) / (timeoutMs || 1)));
      return !guest.isRunning();
    };
    await waitUntil(hasExited, { intervalMs: 200, timeoutMs, signal: task.signal });
    const failure = guest.isRunning() ? await judgeNewProgram(services, record, task) : undefined;
    if (guest.isRunning()) return failure;
    const reason = initFailure(paths, vmid) ?? 'exit code 0';
    await handleGuestExit(services, lxcDriver.lifecycle, vmid, task);
    return msg`[application.newProgramExited] the new program exited (${reason}). See its output with 'ryokan logs ${vmid}'`;
  };
  try {
    return await locked(services, vmid, task, watch);
  } catch (error) {
    if (isTemporary(error)) throw error;
    await task.rollBack();
    return textOf(error);
  }
}

const recordFailedUpdate = (services: GuestServices, vmid: number): void =>
  recordOutage(services, vmid, msg`[application.updateFailed] The image update failed. See its task log`);

async function returnToPrevious(
  services: GuestServices,
  record: UpdateRecord,
  failure: AnyText,
  task: TaskContext,
): Promise<void> {
  const { vmid, snapshot, backup = '' } = record;
  task.log(msg`[application.goesBack] going back to '${snapshot ?? backup}'`);
  try {
    await locked(services, vmid, task, async (guest) => {
      if (guest.isRunning()) await guest.shutdown({ forceStop: true });
    });
    await goBack(services, record, task);
  } catch (cause) {
    if (isTemporary(cause)) throw cause;
    // Repeating this unattended could discard data that the user has since let the new program write.
    removeRecord(services.paths, vmid);
    const text = msg`[application.notGoneBack] the update of CT ${vmid} failed (${failure}), and so did going back: ${textOf(cause)}. Its previous state is in '${snapshot ?? backup}'. Roll back to it or restore it`;
    if (record.wasRunning) recordFailedUpdate(services, vmid);
    throw new RyokanError('failed', text, { cause });
  }
}

/** Removes the root that is no longer needed and the record, and restores the power state. Idempotent. */
async function finish(services: GuestServices, record: UpdateRecord, task: TaskContext): Promise<void> {
  const { vmid, wasRunning, wasRestarting } = record;
  await locked(services, vmid, task, async (guest) => {
    const spare = spareRoot(services, record);
    if (spare !== undefined) {
      task.undo(settleCopyUndo, { vmid, volid: spare });
      await updateGuestConfigFile(services, vmid, task.user, (file) => dropVolume(rules, file, spare));
      await removeDroppedVolumes(services, vmid, [spare], task, { bypassesTrash: true });
      task.keep();
    }
    try {
      if (wasRunning) {
        if (!guest.isRunning()) await guest.start();
      } else if (wasRestarting) {
        // The restart policy starts the previous program, whose failure would hide the reason for going back.
        if (!guest.isRunning()) recordFailedUpdate(services, vmid);
      } else {
        if (guest.isRunning()) await guest.shutdown({ forceStop: true });
        endOutage(services, vmid);
      }
      task.keep();
    } catch (cause) {
      const text = msg`[application.notRestarted] CT ${vmid} did not start again after its update: ${textOf(cause)}`;
      if (wasRunning) recordFailedUpdate(services, vmid);
      throw new RyokanError('failed', wasRunning ? text : textOf(cause), { cause });
    } finally {
      removeRecord(services.paths, vmid);
    }
  });
}

/** Returns the unused root volume if it has nothing that exists nowhere else. */
function spareRoot(services: GuestServices, record: UpdateRecord): string | undefined {
  const properties = propertiesOf(services, record.vmid);
  const isUpdated = usesNewRoot(services, record);
  const volid = isUpdated ? record.oldRoot : record.newRoot;
  if (!rules.unusedKeys.some((key) => properties[key] === volid)) return undefined;
  if (isUpdated) return properties.protection === '1' ? undefined : volid;
  const mayHaveData =
    record.failure !== undefined &&
    record.keepsData &&
    (record.hasChangedFiles || volumesInRoot(properties).length > 0);
  return mayHaveData ? undefined : volid;
}
