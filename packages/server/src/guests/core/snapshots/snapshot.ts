/** Creates guest snapshots and cleans up unfinished ones. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { ConfigProperties } from '../config/config-file.ts';
import { assertRestoreComplete } from '../copy/incomplete-disk.ts';
import type { GuestDriver, SnapshotRequest } from '../driver.ts';
import { type GuestLock, guestLock } from '../guest-lock.ts';
import type { GuestServices } from '../guest-services.ts';
import { assertGuestUnlocked, readGuest, updateGuestConfigFile, withoutConfigLock } from '../guest-store.ts';
import { measureSnapshotData } from '../quota/release.ts';
import { assertSpaceForSnapshot, bytesToCopy, copiedDisks, makeRoomForLayers } from './copy-space.ts';
import { reportLongPause } from './long-pause.ts';
import { type SnapshotMark, withMark } from './marks.ts';
import { hasSnapshot, snapshotDisks } from './operations.ts';
import {
  assertSnapshotNameAvailable,
  sectionOf,
  withFinished,
  withoutSnapshot,
  withPrepared,
  withSection,
} from './section.ts';
import { assertNoWriteConflict, imageAccess } from './shared-disks.ts';

/** Throws if the snapshot cannot be taken. Runs before the task is created. */
export async function assertCanSnapshot(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  name: string,
): Promise<void> {
  const { type } = driver;
  const { file } = readGuest(services.store, type, services.settings.node, vmid);
  assertGuestUnlocked(file.properties, type);
  if (file.properties.template === '1') {
    throw new RyokanError('state', msg`[snapshot.ofTemplate] you can't take a snapshot if it's a template`);
  }
  assertSnapshotNameAvailable(file, name);
  await driver.snapshots.assertSnapshotsSupported(services, vmid, file.properties);
  const disks = snapshotDisks(driver, file.properties);
  await assertSpaceForSnapshot(services, await copiedDisks(services, disks));
  await reportLongPause(services, driver, vmid, disks);
  // A running guest has its images open, and changes them itself.
  if (driver.lifecycle.isRunning(services.paths, vmid)) return;
  for (const { volid } of disks) {
    await assertRestoreComplete(services, vmid, volid);
    await assertNoWriteConflict(services, volid, imageAccess(driver, vmid));
  }
}

export interface MarkedRequest extends SnapshotRequest {
  readonly mark?: SnapshotMark | undefined;
  /**
   * Set if the task has reserved the guest lock. The config then gets no `lock`, which would make other requests
   * fail instead of wait.
   */
  readonly isReserved?: boolean;
}

/** Adds a snapshot to the config, snapshots the disks, and then marks the snapshot as complete. */
export async function takeSnapshot(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  request: MarkedRequest,
  task: TaskContext,
): Promise<void> {
  await guestLock(services, driver.type, vmid, task, (lock) =>
    takeSnapshotWithLock(services, driver, lock, request, task),
  );
}

/** Like `takeSnapshot`, for a task that holds the guest lock. Discards the undos that the task has registered so far. */
export async function takeSnapshotWithLock(
  services: GuestServices,
  driver: GuestDriver,
  { vmid }: GuestLock,
  request: MarkedRequest,
  task: TaskContext,
): Promise<void> {
  const { name, description, mark, isReserved } = request;
  await assertCanSnapshot(services, driver, vmid, name);
  const { file } = readGuest(services.store, driver.type, services.settings.node, vmid);
  const disks = snapshotDisks(driver, file.properties);
  await makeRoomForLayers(services, disks);
  // The undo step removes every snapshot of this name, so none may exist before the task creates it.
  for (const { volid } of disks) {
    if (!(await hasSnapshot(services, volid, name))) continue;
    throw new RyokanError(
      'exists',
      msg`[snapshot.nameOnVolume] '${volid}': a snapshot '${name}' already exists on the storage, although the configuration does not list it. Choose another name`,
    );
  }
  const copyBytes = bytesToCopy(await copiedDisks(services, disks));
  if (mark?.job === undefined) await measureSnapshotData(services, vmid, copyBytes);
  task.undo('snapshot.abandon', { vmid, name });
  const enter = async (memory: ConfigProperties) => {
    const snapshot = { name, description, time: Math.floor(Date.now() / 1000) };
    await updateGuestConfigFile(services, vmid, task.user, (now) => {
      const prepared = withMark(withPrepared(now, snapshot, memory), name, mark);
      return isReserved ? withoutConfigLock(prepared) : prepared;
    });
    task.signal.throwIfAborted();
  };
  await driver.snapshots
    .take(services, vmid, request, { disks, enter }, task)
    .catch(async (error: unknown) => {
      if (copyBytes > 0) await measureSnapshotData(services, vmid);
      throw error;
    });
  task.signal.throwIfAborted();
  await updateGuestConfigFile(services, vmid, task.user, (now) => withFinished(now, name));
  task.keep();
  task.log(msg`[snapshot.taken] took snapshot '${name}' (disks: ${disks.length})`);
  for (const [key, path] of Object.entries(driver.snapshots.excludedPaths?.(file.properties) ?? {}))
    task.log(
      msg`[snapshot.pathExcluded] ${key} is not in the snapshot: '${path}' belongs to the node, and a rollback leaves its contents as they are`,
    );
}

/** Updates the description or the mark of a snapshot. An empty value removes it. */
export async function describeSnapshot(
  services: GuestServices,
  { type }: GuestDriver,
  vmid: number,
  { name, description, mark }: MarkedRequest,
  author: string,
): Promise<void> {
  const { file } = readGuest(services.store, type, services.settings.node, vmid);
  sectionOf(file, name);
  if (description === undefined && mark === undefined) return;
  assertGuestUnlocked(file.properties, type);
  const change = description === undefined ? {} : { description: description || undefined };
  const save = () =>
    updateGuestConfigFile(services, vmid, author, (now) => {
      const described = withSection(now, name, change);
      return mark ? withMark(described, name, mark) : described;
    });
  // The lock keeps this call from confirming a new expiry for a snapshot that is about to be removed.
  const lock = `${type}-${vmid}`;
  if (mark || services.locks.isReserved?.(lock))
    await services.locks.with(lock, save, { allowsBackground: true });
  else await save();
}

/** Undo step that removes an unfinished snapshot. Idempotent. */
export async function abandonSnapshot(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  name: string,
): Promise<void> {
  const { type } = driver;
  await guestLock(services, type, vmid, {}, async () => {
    const { file } = readGuest(services.store, type, services.settings.node, vmid);
    const section = file.snapshots[name];
    if (section?.snapstate !== 'prepare') return;
    await driver.snapshots.withDisks(services, vmid, undefined, async ({ abandon }) => {
      for (const disk of snapshotDisks(driver, section)) await abandon(disk, name);
    });
    await updateGuestConfigFile(services, vmid, 'undo', (now) =>
      withoutSnapshot(now.properties.lock === 'snapshot' ? withoutConfigLock(now) : now, name),
    );
  });
}
