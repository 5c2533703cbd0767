/** Creates, changes and removes volumes, and keeps the records about them in step. */
import { join } from 'node:path';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { formatVolumeId, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { withClusterLock } from '../../../cluster/cluster-lock.ts';
import { assertNotDryRun } from '../../../config-store/dry-run.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { mayHaveOtherHosts } from '../../deletion/disk-activity.ts';
import type { VolumeDeletionGround } from '../../deletion/grounds.ts';
import { assertNotStaged, forgetOrigin, noteRenamedOrigin } from '../../deletion/origin.ts';
import { assertDeletable } from '../../deletion/rule.ts';
import { hasSetAsideName } from '../../deletion/set-aside-records.ts';
import { createdVolumes } from '../../deletion/volume-marks.ts';
import { haveSameKey, keyFile } from '../../images/disk-keys.ts';
import { addOwner, dropOwner } from '../../images/disk-owners.ts';
import { noSpace } from '../../images/image-names.ts';
import { formatLuks } from '../../images/luks.ts';
import { PendingRenames } from '../../images/pending-renames.ts';
import { referencedNames } from '../../images/referenced-names.ts';
import { createAndReportOnce, isEncrypted, ownerOf, withVolumeIdInErrors } from '../../images/volume-ids.ts';
import { followRename, forgetHeld } from '../../trash/held.ts';
import { isShared } from '../config/storage-config.ts';
import type {
  AllocateRequest,
  ContentType,
  LinkedCloneOptions,
  RenameOptions,
  VolumeAttributes,
} from '../driver.ts';
import { failedVerifications, type ManagerContext, resolveVolume, setAsideRecords } from './context.ts';
import { needsReservedSpace, withRoom } from './space.ts';

export async function beforeCreate(manager: ManagerContext, storage: string, vmid: number): Promise<void> {
  await (await pendingRenames(manager, storage)).finish((image) => image.vmid === vmid);
  await manager.options.forgetMissingVolumes?.(storage, vmid);
  // A new volume must not inherit the record of a set-aside volume that was removed behind the manager's back.
  const records = setAsideRecords(manager, storage);
  for (const name of records.names()) {
    if (hasSetAsideName(name) || ownerOf(formatVolumeId(storage, name)) !== vmid) continue;
    await (await manager.driver(storage)).info(name).catch(async (error: unknown) => {
      if (error instanceof RyokanError && error.code === 'not-found') await records.drop(name);
    });
  }
}

export async function allocate(
  manager: ManagerContext,
  storage: string,
  request: AllocateRequest,
): Promise<string> {
  assertNotDryRun(`a change of '${storage}'`);
  const driver = await manager.driver(storage);
  if (await needsReservedSpace(manager, storage, driver.capabilities.thin ? 0 : request.size))
    throw noSpace('the disk', storage, request.size, await manager.availableBytes(storage));
  await manager.beforeCreate(storage, request.vmid);
  const volid = await createAndReportOnce(storage, request.onPlaced, (onPlaced) =>
    withRoom(manager, storage, request.size, () =>
      driver.allocate({ ...request, onPlaced, reserved: referencedNames(manager, storage, request.vmid) }),
    ),
  );
  await forgetOrigin(manager, volid);
  await markCreated(manager, storage, volid);
  if (request.format === 'luks') {
    const image = await manager.imageSource(volid);
    await formatLuks(image, await keyFile(manager, request.vmid), join(manager.paths.root, 'run'));
  }
  return volid;
}

/** Never rejects, because a volume without the mark is merely treated with more care. */
async function markCreated(manager: ManagerContext, storage: string, volid: string): Promise<void> {
  try {
    if (await mayHaveOtherHosts(manager.config(storage))) await createdVolumes(manager.paths).add(volid);
  } catch (error) {
    manager.log.warn({ volid, problem: messageOf(error) }, 'the origin of a new volume was not recorded');
  }
}

export async function remove(
  manager: ManagerContext,
  volid: string,
  ground: VolumeDeletionGround,
): Promise<void> {
  assertNotDryRun(`a change of '${volid}'`);
  if (ground !== 'requested') assertDeletable(await manager.info(volid), ground);
  else assertNotStaged(manager, volid);
  const { storage, driver, name } = await resolveVolume(manager, volid);
  await withBaseLock(manager, name, () => withVolumeIdInErrors(volid, driver.remove(name)));
  try {
    await forgetOrigin(manager, volid);
    await forgetHeld(manager.trash, volid, isShared(manager.config(storage)), manager.logEviction);
    await manager.options.forgetMissingVolumes?.(storage, ownerOf(volid));
    await setAsideRecords(manager, storage).drop(name);
    await failedVerifications(manager, storage).noteRemoval(name);
  } catch (error) {
    // The removal has succeeded, and `beforeCreate` tries again before the name is reused.
    manager.log.warn(
      { volid, problem: messageOf(error) },
      'the records of a removed volume were not updated',
    );
  }
}

export async function releaseHeld(manager: ManagerContext, volid: string): Promise<void> {
  const { storage, driver, name } = await resolveVolume(manager, volid);
  for (const snapshot of await forgetHeld(
    manager.trash,
    volid,
    isShared(manager.config(storage)),
    manager.logEviction,
  ))
    await driver.snapshotDelete(name, snapshot).catch((error: unknown) => {
      manager.log.warn(
        { volid, snapshot, problem: messageOf(error) },
        'a snapshot of the trash was not deleted',
      );
    });
}

export async function makeBase(manager: ManagerContext, volid: string): Promise<string> {
  assertNotDryRun(`a change of '${volid}'`);
  const { storage, driver, name } = await resolveVolume(manager, volid);
  await manager.releaseHeld(volid);
  const base = formatVolumeId(storage, await withVolumeIdInErrors(volid, driver.makeBase(name)));
  await noteRenamedOrigin(manager, volid, base);
  return base;
}

export async function linkedClone(
  manager: ManagerContext,
  volid: string,
  vmid: number,
  options: LinkedCloneOptions = {},
): Promise<string> {
  assertNotDryRun(`a change of '${volid}'`);
  const { storage, driver, name } = await resolveVolume(manager, volid);
  await manager.beforeCreate(storage, vmid);
  await manager.makeRoom(storage);
  const clone = await createAndReportOnce(storage, options.onPlaced, (onPlaced) =>
    withBaseLock(manager, name, () =>
      withVolumeIdInErrors(volid, driver.linkedClone(name, vmid, { ...options, onPlaced })),
    ),
  );
  if (isEncrypted(clone) && ownerOf(volid) !== vmid) {
    await addOwner(manager, clone, ownerOf(volid), vmid);
    await dropOwner(manager, clone, ownerOf(volid), vmid);
  }
  return clone;
}

/**
 * Runs `work` under a lock if the volume is a base image, so that no linked clone appears between the check for
 * clones and the removal. The timeout allows for many clones that are started at once.
 */
function withBaseLock<T>(manager: ManagerContext, name: string, work: () => Promise<T>): Promise<T> {
  const image = parseVolumeName(name);
  if (image.kind !== 'image' || !image.isBase) return work();
  return withClusterLock(manager.store, `base-${image.vmid}`, work, { node: manager.node, timeout: 600_000 });
}

export async function rename(
  manager: ManagerContext,
  volid: string,
  vmid: number,
  options: RenameOptions = {},
): Promise<string> {
  assertNotDryRun(`a change of '${volid}'`);
  const { storage, name } = await resolveVolume(manager, volid);
  const renames = await pendingRenames(manager, storage);
  await renames.finishVolume(name);
  await manager.beforeCreate(storage, vmid);
  const changes = isEncrypted(volid) && !(await haveSameKey(manager, ownerOf(volid), vmid));
  // Add the new owner's key before the rename, so that the disk can still be opened if the operation is
  // interrupted at any point.
  if (changes) await addOwner(manager, volid, ownerOf(volid), vmid);
  const reserved = referencedNames(manager, storage, vmid);
  const renamed = await createAndReportOnce(storage, options.onPlaced, (onPlaced) =>
    withVolumeIdInErrors(volid, renames.rename(name, vmid, { ...options, onPlaced, reserved })),
  );
  await noteRenamedOrigin(manager, volid, renamed);
  await followRename(manager.trash, volid, renamed, isShared(manager.config(storage)));
  if (changes) await dropOwner(manager, renamed, ownerOf(volid), vmid);
  await setAsideRecords(manager, storage).drop(name);
  return renamed;
}

export async function resize(
  manager: ManagerContext,
  volid: string,
  size: number,
  isOpen?: boolean,
): Promise<void> {
  assertNotDryRun(`a change of '${volid}'`);
  const { storage, driver, name } = await resolveVolume(manager, volid);
  const growth = size - (await withVolumeIdInErrors(volid, driver.info(name))).size;
  await withRoom(manager, storage, growth, () =>
    withVolumeIdInErrors(volid, driver.resize(name, size, isOpen)),
  );
}

export async function setAttributes(
  manager: ManagerContext,
  volid: string,
  attributes: VolumeAttributes,
): Promise<void> {
  assertNotDryRun(`a change of '${volid}'`);
  const { driver, name } = await resolveVolume(manager, volid);
  await withVolumeIdInErrors(volid, driver.setAttributes(name, attributes));
}

export async function adopt(
  manager: ManagerContext,
  storage: string,
  content: ContentType,
  fileName: string,
  sourcePath: string,
  task?: TaskContext,
): Promise<string> {
  assertNotDryRun(`a new file in '${storage}'`);
  manager.assertContentAllowed(storage, content);
  const driver = await manager.driver(storage);
  const adopt = async () => formatVolumeId(storage, await driver.adopt(content, fileName, sourcePath, task));
  if (!task || !manager.options.admitFile) return adopt();
  return manager.options.admitFile({ user: task.user, storage, content, fileName, sourcePath }, adopt);
}

async function pendingRenames(manager: ManagerContext, storage: string): Promise<PendingRenames> {
  return new PendingRenames(manager, manager.config(storage), await manager.driver(storage));
}
