/**
 * Clones guests and templates. A linked clone is backed by base volumes, and a full clone gets a copy of
 * every disk.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { guestFirewall } from '../../../network/firewall/documents.ts';
import { isEncrypted } from '../../../storage/images/volume-ids.ts';
import { stagedFileUndo } from '../../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { withoutTakenAddresses } from '../../network/clone-addresses.ts';
import type { ConfigProperties, GuestConfigFile } from '../config/config-file.ts';
import { newConfigFile } from '../config/config-file.ts';
import type {
  ClonePlan,
  CloneRequest,
  CloneTargets,
  DiskCopy,
  GuestDisk,
  GuestDriver,
  VolumeOperations,
} from '../driver.ts';
import { guestLock } from '../guest-lock.ts';
import type { GuestServices } from '../guest-services.ts';
import { assertGuestUnlocked, readGuest, writeGuest } from '../guest-store.ts';
import { withNewIdentity } from '../identity.ts';
import { handOver } from '../ownership.ts';
import { reserveConfig } from '../quota/reserve.ts';
import { reportLongPause } from '../snapshots/long-pause.ts';
import type { LimitFor } from './bandwidth.ts';
import { isBaseVolume } from './base-volume.ts';
import { withSize } from './clone-size.ts';
import { assertCloneTarget } from './clone-target.ts';
import type { CopyPlan, NewVolume } from './copy-plan.ts';
import { readingDisksOf } from './tolerated-fences.ts';
import { allocateCopyTarget, assertSpaceForCopies, planCopy } from './volume-copy.ts';

/**
 * Creates the clone under the already claimed VMID `newid`. Registers an undo for everything it creates. `adapt` can
 * change the volumes and the config of the clone before anyone can use it.
 */
export async function cloneGuest(
  services: GuestServices,
  driver: GuestDriver,
  request: CloneRequest,
  limitFor: LimitFor,
  task: TaskContext,
  adapt = async (properties: ConfigProperties) => properties,
): Promise<void> {
  const { vmid, newid } = request;
  await withCloneLock(services, driver, vmid, task, async () => {
    const plan = await planClone(services, driver, request);
    await reserveConfig(services.store, newid, plan.properties);
    for (const line of omissionsOf(plan)) task.log(line);
    let volumes: NewVolume[];
    if (plan.full) {
      const targets = await allocateCloneTargets(services, request, plan, limitFor, task);
      await driver.cloning.copyVolumes(services, request, plan, targets, task);
      volumes = targets.copies.map(({ target }) => target);
    } else volumes = await createLinkedClones(services, request, plan, task);
    const properties = await adapt(await driver.cloning.finish(services, request, plan, volumes, task));
    const { node } = services.settings;
    const { target = node } = request;
    const claimed = readGuest(services.store, driver.type, node, newid);
    const file = newConfigFile(withNewIdentity(withoutTakenAddresses(services.store, properties, task)));
    await copyFirewall(services, vmid, newid, task.user);
    if (target === node || target === 'localhost') await writeGuest(services.store, claimed, file, task.user);
    else
      await handOver(
        services.store,
        { type: driver.type, vmid: newid, from: node, to: target },
        task.user,
        () => file,
      );
  });
}

/** Validates a clone request and returns the plan. Throws if the guest cannot be cloned as requested. */
export async function planClone(
  services: GuestServices,
  driver: GuestDriver,
  request: CloneRequest,
): Promise<ClonePlan> {
  const plan = await planVolumes(services, driver, request);
  await driver.cloning.assertCloneable(services, request, plan);
  assertCloneTarget(services, driver, request, plan);
  for (const line of omissionsOf(plan)) skipInDryRun(String(line));
  if (plan.full && request.snapname === undefined)
    await reportLongPause(services, driver, request.vmid, plan.disks);
  return plan;
}

const omissionsOf = ({ omitted }: ClonePlan) =>
  Object.entries(omitted).map(
    ([key, path]) =>
      msg`[guest.mountNotCloned] ${key} is left out of the clone, because '${path}' belongs to the node`,
  );

/** Separates the mount points with a directory or device of the node, to which a clone would write as the original does. */
export function withoutHostMounts(
  { snapshots }: GuestDriver,
  original: ConfigProperties,
): Pick<ClonePlan, 'properties' | 'omitted'> {
  // A container cannot do without its root, so `disksOf` refuses that one.
  const { rootfs: _rootfs, ...omitted } = snapshots.excludedPaths?.(original) ?? {};
  const properties = Object.fromEntries(Object.entries(original).filter(([key]) => !(key in omitted)));
  return { properties, omitted };
}

async function planVolumes(
  services: GuestServices,
  driver: GuestDriver,
  request: CloneRequest,
): Promise<ClonePlan> {
  const { vmid, snapname, storage, format } = request;
  const { file } = readGuest(services.store, driver.type, services.settings.node, vmid);
  assertGuestUnlocked(file.properties, driver.type);
  const original = snapname === undefined ? file.properties : snapshotProperties(file, snapname);
  const { properties, omitted } = withoutHostMounts(driver, withSize(original, request));
  const template = file.properties.template === '1';
  const full = request.full ?? !template;
  const disks = driver.config.disksOf(properties);
  if (!full) {
    for (const option of ['storage', 'format'] as const) {
      if (request[option] !== undefined) {
        throw new RyokanError(
          'parameter',
          msg`[guest.linkedCloneOption] parameter '${option}' not allowed for linked clones: they are stored with their template`,
        );
      }
    }
    for (const disk of disks) await assertLinkable(services, driver, disk, snapname);
    return { properties, omitted, template, full, disks, copies: [] };
  }
  const copies: CopyPlan[] = [];
  for (const disk of disks) {
    // `format` applies to all disks, so it does not say that an encrypted one should be decrypted.
    const request = { storage, format: isEncrypted(disk.volid) ? undefined : format, snapshot: snapname };
    copies.push(await planCopy(services, driver, disk, request));
  }
  await assertSpaceForCopies(services, copies);
  return { properties, omitted, template, full, disks, copies };
}

/**
 * Returns the snapshot's properties, but with the guest's current notes. The notes in the snapshot section
 * describe the snapshot, not the guest.
 */
function snapshotProperties(file: GuestConfigFile, snapname: string): ConfigProperties {
  const kept = file.snapshots[snapname];
  if (!kept)
    throw new RyokanError('not-found', msg`[snapshot.missing] snapshot '${snapname}' does not exist`);
  if (kept.snapstate !== undefined) {
    throw new RyokanError(
      'state',
      msg`[snapshot.cloneIncomplete] unable to clone incomplete snapshot '${snapname}' (snapstate = ${kept.snapstate}). Delete it and clone another snapshot`,
    );
  }
  const { description: _ofSnapshot, ...properties } = kept;
  const { description } = file.properties;
  return description === undefined ? properties : { ...properties, description };
}

/** Returns whether the disk can back a linked clone. */
export async function isLinkable(
  services: GuestServices,
  driver: GuestDriver,
  { volid }: GuestDisk,
  snapname?: string,
): Promise<boolean> {
  const { format } = await services.storage.info(volid);
  const { capabilities } = await services.storage.driver(parseVolumeId(volid).storage);
  if (snapname !== undefined) return driver.volumes.isLinkable(capabilities, format, 'snapshot');
  return isBaseVolume(volid) && driver.volumes.isLinkable(capabilities, format, 'base');
}

export async function assertLinkable(
  services: GuestServices,
  driver: GuestDriver,
  disk: GuestDisk,
  snapname?: string,
): Promise<void> {
  if (await isLinkable(services, driver, disk, snapname)) return;
  throw new RyokanError(
    'unsupported',
    msg`[guest.noLinkedClone] Linked clone feature is not supported for drive '${disk.key}': create a full clone, or convert the guest to a template first`,
    { context: { key: disk.key } },
  );
}

/**
 * Runs `work` under the guest lock. Templates are not locked: their disks are read-only, so they can be
 * cloned concurrently. The storage manager keeps a linked clone from overlapping with the removal of its base.
 */
async function withCloneLock(
  services: GuestServices,
  { type }: GuestDriver,
  vmid: number,
  task: TaskContext,
  work: () => Promise<void>,
): Promise<void> {
  const { file } = readGuest(services.store, type, services.settings.node, vmid);
  await (file.properties.template === '1'
    ? work()
    : guestLock(services, type, vmid, task, () => readingDisksOf(type, task, work)));
}

/**
 * Copies the source guest's firewall config so that the clone has the same protection. The copy is removed
 * together with the clone's config.
 */
async function copyFirewall(
  { store }: GuestServices,
  vmid: number,
  newid: number,
  author: string,
): Promise<void> {
  const text = store.get(guestFirewall(vmid))?.text;
  if (text !== undefined) await store.commit([], [{ path: guestFirewall(newid), text }], { author });
}

/**
 * Creates linked clones of the source disks. Like the functions below, it registers an undo for everything it
 * creates.
 */
async function createLinkedClones(
  services: GuestServices,
  { newid, snapname }: CloneRequest,
  { disks }: ClonePlan,
  task: TaskContext,
): Promise<NewVolume[]> {
  const created: NewVolume[] = [];
  for (const { volid: base } of disks) {
    const volid = await services.storage.linkedClone(base, newid, {
      onStaged: (path) => task.undo(stagedFileUndo, { path }),
      onPlaced: (placed) => task.undo('volume.remove', { volid: placed }),
      ...(snapname === undefined ? {} : { snapshot: snapname }),
    });
    task.log(msg`[storage.volumeCreated] created volume '${volid}'`);
    created.push({ volid, size: (await services.storage.info(volid)).size });
    task.signal.throwIfAborted();
  }
  return created;
}

/** Allocates the empty target volumes of a full clone. */
async function allocateCloneTargets(
  services: GuestServices,
  { newid }: CloneRequest,
  { copies, disks }: ClonePlan,
  limitFor: LimitFor,
  task: TaskContext,
): Promise<CloneTargets> {
  const sources = disks.map(({ volid }) => parseVolumeId(volid).storage);
  const rateLimit = limitFor([...sources, ...copies.map((copy) => copy.storage)]);
  const targets: DiskCopy[] = [];
  for (const plan of copies) {
    const undo = (volid: string) => task.undo('volume.remove', { volid });
    targets.push({ plan, target: await allocateCopyTarget(services, plan, newid, task, undo) });
  }
  return { copies: targets, rateLimit };
}

/**
 * Copies the disks into their targets sequentially. Set `inUse` when copying an immutable state of a running
 * guest.
 */
export async function fillTargets(
  services: GuestServices,
  volumes: VolumeOperations,
  newid: number,
  copies: readonly DiskCopy[],
  options: { readonly rateLimit: number | undefined; readonly inUse: boolean },
  task: TaskContext,
): Promise<void> {
  const total = copies.reduce((sum, { plan }) => sum + plan.size, 0) || 1;
  let done = 0;
  for (const { plan, target } of copies) {
    const { size } = plan;
    await volumes.fill(services, newid, plan, target, {
      ...options,
      signal: task.signal,
      onProgress: (fraction) =>
        task.progress((done + fraction * size) / total, msg`[storage.copying] copying ${plan.key}`),
    });
    done += size;
  }
}
