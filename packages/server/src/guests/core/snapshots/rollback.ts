/** Rolls a guest back to a snapshot. */

import { randomUUID } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { assertNewestSnapshot } from '../../../storage/volumes.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { GuestKind } from '../guest-kind.ts';
import { guestLock } from '../guest-lock.ts';
import type { GuestServices } from '../guest-services.ts';
import { assertGuestUnlocked, readGuest, updateGuestConfigFile, withoutConfigLock } from '../guest-store.ts';
import { volumeExists } from '../owned-volumes.ts';
import { keepUnreferencedAsUnused } from './kept-volumes.ts';
import { driverOf, hasSnapshot, type SnapshotOperations } from './operations.ts';
import { rolledBack, sectionOf } from './section.ts';

/** Throws if the guest cannot be rolled back. Runs before the task is created. */
export async function assertCanRollBack(
  services: GuestServices,
  { type, disksOf }: GuestKind,
  vmid: number,
  name: string,
): Promise<void> {
  const { file } = readGuest(services.store, type, services.settings.node, vmid);
  assertGuestUnlocked(file.properties, type);
  const section = sectionOf(file, name);
  if (section.snapstate) {
    throw new RyokanError(
      'state',
      msg(
        'snapshot.incomplete',
      )`unable to rollback to incomplete snapshot '${name}' (snapstate = ${section.snapstate})`,
    );
  }
  if (section.vmstate !== undefined && !(await volumeExists(services, section.vmstate))) {
    throw new RyokanError(
      'state',
      msg(
        'snapshot.noMemory',
      )`The memory state '${section.vmstate}' of snapshot '${name}' no longer exists. Clone the snapshot to access its disks`,
    );
  }
  for (const { key, volid } of disksOf(section)) {
    if (await hasSnapshot(services, volid, name)) {
      const { driver, name: volume } = await driverOf(services, volid);
      await assertNewestSnapshot(driver, volume, name);
      continue;
    }
    throw new RyokanError(
      'state',
      msg('snapshot.missingOnDisk')`'${volid}' (${key}) no longer has a snapshot '${name}'`,
    );
  }
}

/** Stops the guest and restores its disks and config from the snapshot. */
export async function rollbackGuest(
  services: GuestServices,
  operations: SnapshotOperations,
  vmid: number,
  name: string,
  task: TaskContext,
): Promise<void> {
  const { kind } = operations;
  await assertCanRollBack(services, kind, vmid, name);
  await operations.stop(services, vmid, task);
  await guestLock(services, kind.type, vmid, task, async () => {
    await assertCanRollBack(services, kind, vmid, name);
    task.signal.throwIfAborted();
    // Rolling back a disk discards its current state, so from here on the undo step can only finish the
    // rollback.
    task.undo('snapshot.finish-rollback', { vmid, name });
    await updateGuestConfigFile(services, vmid, task.user, (file) => ({
      ...file,
      properties: { ...file.properties, lock: 'rollback' },
    }));
    await applyRollback(services, kind, vmid, name, task.user);
    task.keep();
  });
}

/** Undo step that completes an interrupted rollback. Idempotent. */
export async function finishRollback(
  services: GuestServices,
  kind: GuestKind,
  vmid: number,
  name: string,
): Promise<void> {
  await services.locks.with(`${kind.type}-${vmid}`, async () => {
    const { file } = readGuest(services.store, kind.type, services.settings.node, vmid);
    if (file.properties.lock === 'rollback') await applyRollback(services, kind, vmid, name, 'undo');
  });
}

async function applyRollback(
  services: GuestServices,
  kind: GuestKind,
  vmid: number,
  name: string,
  author: string,
): Promise<void> {
  const { file } = readGuest(services.store, kind.type, services.settings.node, vmid);
  for (const { volid } of kind.disksOf(sectionOf(file, name))) {
    const { driver, name: volume } = await driverOf(services, volid);
    await driver.snapshotRollback(volume, name);
  }
  const before = [...kind.disksOf(file.properties), ...kind.disksOf(file.pending.properties)];
  const unused = kind.unusedKeys.flatMap((key) => {
    const text = file.properties[key];
    const volid = text === undefined ? undefined : kind.volumeOf(key, text);
    return volid === undefined ? [] : [{ key, volid }];
  });
  await updateGuestConfigFile(services, vmid, author, (now) =>
    keepUnreferencedAsUnused(
      kind,
      [...before, ...unused],
      withoutConfigLock(rolledBack(now, name, randomUUID())),
    ),
  );
}
