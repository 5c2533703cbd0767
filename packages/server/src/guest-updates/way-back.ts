/** Takes the snapshot before the update of a system. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { updateGuestConfigFile } from '../guests/core/guest-store.ts';
import { expiryMark, markOf, withMark } from '../guests/core/snapshots/marks.ts';
import { removeSnapshot } from '../guests/core/snapshots/removal.ts';
import { assertCanRollBack } from '../guests/core/snapshots/rollback.ts';
import { assertCanSnapshot, takeSnapshot } from '../guests/core/snapshots/snapshot.ts';
import { loadGuest } from '../guests/guest.ts';
import { restorePointName } from '../launch/update/steps.ts';
import { lackOfSpace } from '../snapshot-jobs/space.ts';
import type { TaskContext } from '../tasks/task.ts';

export const snapshotLifetime = '7d';
/** An update needs no VM.Snapshot, so it must not become a way to fill a storage with snapshots. */
const maxSnapshotsWithoutPrivilege = 3;

const noWayBack = (cause: unknown): RyokanError =>
  new RyokanError(
    'state',
    msg`[patch.noWayBack] the update has not begun, because there would be no way back: ${textOf(cause)}`,
    { cause },
  );

/** Throws unless a snapshot can be taken now, with room for what the upgrade writes. Returns its name. */
export async function planWayBack(
  services: GuestServices,
  vmid: number,
  maySnapshot: boolean,
): Promise<string> {
  const { driver, config: file, node } = loadGuest(services, vmid);
  const name = restorePointName(file.snapshots);
  const expiring = Object.keys(file.snapshots).filter((other) => markOf(file, other).expire !== undefined);
  try {
    if (!maySnapshot && expiring.length >= maxSnapshotsWithoutPrivilege)
      throw new RyokanError(
        'forbidden',
        msg`[patch.tooManySnapshots] the guest has ${expiring.length} expiring snapshots, and another one needs VM.Snapshot`,
      );
    await assertCanSnapshot(services, driver, vmid, name);
    const reason = await lackOfSpace({ type: driver.type, vmid, node, file }, (id) =>
      services.storage.usage(id),
    );
    if (reason) throw new RyokanError('no-space', reason);
  } catch (cause) {
    throw noWayBack(cause);
  }
  return name;
}

/** The task must have reserved the guest. Removes the snapshot again if a rollback to it would be refused. */
export async function takeWayBack(
  services: GuestServices,
  vmid: number,
  name: string,
  task: TaskContext,
): Promise<void> {
  const { driver } = loadGuest(services, vmid);
  const request = { name, mark: expiryMark(snapshotLifetime), isReserved: true };
  try {
    await takeSnapshot(services, driver, vmid, request, task);
    await assertCanRollBack(services, driver, vmid, name).catch(async (error: unknown) => {
      await removeSnapshot(services, driver, vmid, { name, force: false, isReserved: true }, task);
      throw error;
    });
  } catch (cause) {
    task.signal.throwIfAborted();
    throw noWayBack(cause);
  }
}

/** Extends the life of an earlier snapshot, unless the user keeps it longer. Returns false if it is unusable now. */
export async function renewWayBack(
  services: GuestServices,
  vmid: number,
  name: string,
  task: TaskContext,
): Promise<boolean> {
  try {
    await assertCanRollBack(services, loadGuest(services, vmid).driver, vmid, name);
  } catch {
    return false;
  }
  const mark = expiryMark(snapshotLifetime);
  await updateGuestConfigFile(services, vmid, task.user, (file) =>
    (markOf(file, name).expire ?? Infinity) < (mark.expire ?? 0) ? withMark(file, name, mark) : file,
  );
  task.log(
    msg`[patch.keepsSnapshot] the snapshot '${name}' from before the failed update remains the way back`,
  );
  return true;
}
