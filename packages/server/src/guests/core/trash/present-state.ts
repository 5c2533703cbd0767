/** Keeps the data that a rollback is about to overwrite, in internal snapshots or in independent volumes. */
import { withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { Volume } from '../../../storage/core/manager.ts';
import { entryWrite, type TrashEntry, trashDays } from '../../../storage/trash/entries.ts';
import { findVolume, storageOf } from '../../../storage/trash/trash.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { CopyPlan } from '../copy/copy-plan.ts';
import { allocateCopyTarget, fillImageVolume, spaceForCopy } from '../copy/volume-copy.ts';
import type { GuestDisk, GuestDriver } from '../driver.ts';
import type { GuestServices } from '../guest-services.ts';
import { driverOf } from '../snapshots/operations.ts';
import { canHold, describeHeld, onHeldDisks } from './held-state.ts';
import { asideIdFor, type Disposal, type EntryContent, findNoRoom, newEntry } from './move-in.ts';
import { imageOf, settleEntryUndo } from './rename.ts';

export interface StateDisposal extends Disposal {
  /** By the ID in the trash. A volume without a plan is kept by the storage's rollback itself. */
  readonly copies: ReadonlyMap<string, CopyPlan>;
  /** The disks whose state stays in an internal snapshot. */
  readonly held: readonly string[];
}

/** The state is kept whole or not at all, because the disks of a guest are consistent only with each other. */
export async function planPresentState(
  services: GuestServices,
  vmid: number,
  disks: readonly GuestDisk[],
  { isPermanent = false, isRollback = true } = {},
): Promise<StateDisposal> {
  const usesTrash = !isPermanent && trashDays(services.store) > 0;
  const kept: Disposal['kept'][number][] = [];
  const copies = new Map<string, CopyPlan>();
  const held: string[] = [];
  const lost: Disposal['deleted'][number][] = [];
  const needed = new Map<string, number>();
  for (const { key, volid } of disks) {
    const source = await findVolume(services.storage, volid);
    const aside = source && asideIdFor(source);
    if (!source || aside === undefined) continue;
    const storage = storageOf(source);
    if (await canHold(services, vmid, source)) {
      held.push(volid);
      lost.push({ volid: withoutBase(volid), bytes: 0 });
      needed.set(storage, needed.get(storage) ?? 0);
      continue;
    }
    const plan = {
      key,
      source,
      storage,
      format: source.format,
      size: source.size,
      name: imageOf(aside).file,
    };
    const bytes = await spaceForCopy(services, plan);
    kept.push({ from: withoutBase(volid), volid: aside, bytes });
    lost.push({ volid: withoutBase(volid), bytes });
    needed.set(storage, (needed.get(storage) ?? 0) + bytes);
    const { capabilities } = await services.storage.driver(storage);
    if (!isRollback || !capabilities.copiedSnapshot?.includes(source.format)) copies.set(aside, plan);
  }
  let reason: Text | undefined;
  if (usesTrash) for (const [storage, bytes] of needed) reason ??= await findNoRoom(services, storage, bytes);
  const rest = { usesTrash, missing: [], dependents: [] };
  if (usesTrash && !reason) return { ...rest, kept, copies, held, deleted: [] };
  const deleted = lost.map((volume) => ({ ...volume, ...(reason && { reason }) }));
  return { ...rest, kept: [], copies: new Map(), held: [], deleted };
}

/**
 * Makes the snapshots and copies and returns their entry, which is unfinished until the caller stores it. The guest must be stopped
 * and locked.
 */
export async function copyPresentState(
  services: GuestServices,
  driver: GuestDriver,
  { kept, copies, held: heldIds }: Pick<StateDisposal, 'kept' | 'copies' | 'held'>,
  content: Omit<EntryContent, 'volumes'>,
  task: TaskContext,
): Promise<TrashEntry> {
  const held = await Promise.all(heldIds.map((volid) => describeHeld(services, volid)));
  const entry = newEntry(
    services,
    { ...content, volumes: [...kept], ...(held.length > 0 && { held }) },
    task,
  );
  const unfinished = { step: 'copy', node: entry.node, upid: task.upid } as const;
  task.undo(settleEntryUndo, { id: entry.id });
  await services.store.commit([], [entryWrite({ ...entry, unfinished })], { author: task.user });
  await onHeldDisks(services, entry, 'snapshotCreate');
  for (const { volid, bytes } of kept) {
    const plan = copies.get(volid);
    if (!plan) await services.storage.makeRoom(storageOf({ volid }), bytes);
    if (!plan || (await cloneInPlace(services, plan.source, volid))) continue;
    task.log(msg`[trash.copying] copying ${plan.key} to the trash`);
    await services.storage.makeRoom(plan.storage, bytes);
    const { vmid } = imageOf(volid);
    const target = await allocateCopyTarget(
      services,
      plan,
      vmid,
      { log() {}, undo: (...args) => task.undo(...args) },
      () => {},
    );
    const onProgress = (fraction: number) =>
      task.progress(fraction, msg`[storage.copying] copying ${plan.key}`);
    const options = { signal: task.signal, onProgress };
    if (plan.format === 'subvol') await driver.volumes.fill(services, vmid, plan, target, options);
    else await fillImageVolume(services, plan, target, options);
  }
  return entry;
}

/** Where a clone of a snapshot is independent of it, the copy takes no time and shares its blocks. */
async function cloneInPlace(services: GuestServices, source: Volume, aside: string): Promise<boolean> {
  const { driver, name } = await driverOf(services, source.volid);
  return (await driver.copyInstantly?.(name, imageOf(aside).file)) ?? false;
}
