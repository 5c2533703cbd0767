/** Handles the existing disks of a guest when a backup is restored over it. */

import { messageOf, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { GuestConfigFile } from '../../guests/core/config/config-file.ts';
import { addUnused, dropVolume } from '../../guests/core/copy/volume-switch.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, updateGuestConfigFile, usedVmids } from '../../guests/core/guest-store.ts';
import { identityOf, isSameGuest } from '../../guests/core/identity.ts';
import { withoutForeignReferences } from '../../guests/core/owned-volumes.ts';
import {
  discardVolumes,
  type EntryContent,
  entryGuest,
  planDisposal,
  type TrashContext,
  type TrashHost,
} from '../../guests/core/trash/move-in.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { loadLocalGuest } from '../../guests/guest.ts';
import { every } from '../../host/every.ts';
import { checkRemovals, removeGuestVolume } from '../../storage/deletion/guest-volumes.ts';
import { trashDays } from '../../storage/trash/entries.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { inspectState, restoreRecords, updateBackupState } from '../core/guest-state.ts';
import { classifyOldVolumes, type Replacement, volumesIn } from '../core/replaced-volumes.ts';
import type { BackupServices } from '../core/services.ts';
import type { BackupStrategy, RestoreOptions } from '../core/strategy.ts';
import { warnIfDisksPileUp } from './leftover-warnings.ts';

/** Completes a replacement. The backup of another guest replaces no volume. */
export function planReplacement(
  { store }: Pick<GuestServices, 'store'>,
  strategy: BackupStrategy,
  vmid: number,
  { before, restored, backedUp }: Replacement,
  { allowsIdentityMismatch, identity }: Pick<RestoreOptions, 'allowsIdentityMismatch' | 'identity'>,
  task: Pick<TaskContext, 'log'>,
): Replacement & { readonly isOtherGuest: boolean } {
  const isOtherGuest =
    !allowsIdentityMismatch && !(identity && isSameGuest(identity, identityOf(before.properties)));
  if (isOtherGuest && volumesIn(strategy.driver, before.properties).length > 0)
    task.log(
      msg`[backup.otherGuestReplaced] the backup belongs to another guest, so the present disks are kept. --allow-identity-mismatch would remove them`,
    );
  return {
    before,
    restored,
    isOtherGuest,
    backedUp: isOtherGuest ? {} : backedUp,
    replacedEarlier: (restoreRecords(store, vmid).replaced ?? []).map(({ volume }) => volume),
  };
}

/** Returns true if the storage reports that the volume does not exist. */
export const isLost = ({ storage }: Pick<GuestServices, 'storage'>, volid: string): Promise<boolean> =>
  storage.info(volid).then(
    () => false,
    (error: unknown) => error instanceof RyokanError && error.code === 'not-found',
  );

/** `days` is how long the trash keeps the replaced disks, if the request says so. 0 deletes them. */
export interface Retention {
  readonly days: number | undefined;
  readonly isLive: boolean;
}

/** Returns the volumes that the trash cannot take although the user has asked to keep them. They become unused disks. */
export async function keptOutsideTrash(
  services: TrashHost,
  volids: readonly string[],
  days: number | undefined,
): Promise<string[]> {
  if (!days) return [];
  return (await planDisposal(services, volids, false, days)).deleted.map(({ volid }) => volid);
}

/**
 * Returns the config to store and the volumes to remove afterward. Volumes that the backup does not replace
 * become unused disks. So do the replaced ones until a live restore is complete.
 */
export async function keepOldVolumes(
  services: TrashHost,
  strategy: BackupStrategy,
  vmid: number,
  replacement: Replacement,
  { days, isLive }: Retention,
  task: Pick<TaskContext, 'log'>,
): Promise<{ readonly kept: GuestConfigFile; readonly old: readonly string[] }> {
  const { store } = services;
  const { driver } = strategy;
  const { replaced, savedStates, preserved } = classifyOldVolumes(strategy, vmid, replacement);
  const waiting: string[] = [];
  for (const volid of isLive ? replaced : []) if (!(await isLost(services, volid))) waiting.push(volid);
  const spared = isLive ? [] : await keptOutsideTrash(services, replaced, days);
  for (const volid of spared) task.log(keptAsUnused(volid));
  const kept = [...preserved, ...spared, ...waiting].reduce(
    (file, volid) => addUnused(driver.config, file, volid),
    replacement.restored,
  );
  for (const volid of preserved)
    task.log(
      msg`[backup.volumePreserved] the backup does not replace '${volid}'; it is kept as an unused disk`,
    );
  const { replaced: earlier = [] } = restoreRecords(store, vmid);
  const unused = driver.config.unusedKeys.map((key) => replacement.before.properties[key]);
  const isWaiting = (volid: string) =>
    earlier.some(({ volume, trashDays }) => volume === volid && trashDays !== undefined);
  const permanent = preserved.filter((volid) => !isWaiting(volid));
  warnIfDisksPileUp(task, vmid, permanent, unused);
  if (earlier.length > 0 || waiting.length > 0) {
    // A disk that the user has reattached since an earlier restore stays, even if this restore makes it unused again.
    const stillUnused = earlier.filter(({ volume }) => unused.includes(volume));
    const keptDays = days ?? trashDays(store);
    const retention = {
      until: Math.floor(Date.now() / 1000) + keptDays * 86_400,
      trashDays: keptDays,
      ...(days && { mustKeep: true }),
    };
    await updateBackupState(store, vmid, {
      replaced: [...stillUnused, ...waiting.map((volume) => ({ volume, ...retention }))],
    });
  }
  const removed = isLive ? [] : replaced.filter((volid) => !spared.includes(volid));
  return { kept, old: [...removed, ...savedStates] };
}

const keptAsUnused = (volid: string) =>
  msg`[backup.keptOutsideTrash] the trash cannot take '${volid}', so it is kept as an unused disk until you remove it`;

const checkIntervalMs = 3600_000;

/** Periodically cleans up after live restores whose task has not done so. Returns a function that stops the timer. */
export function startLiveRestoreCleanup(services: BackupServices): () => Promise<void> {
  const log = {
    log: (line: AnyText) => services.log.info(String(line)),
    warn: (line: AnyText) => services.log.warn(String(line)),
  };
  const cleanUp = () => settleLiveRestores(services, log);
  return every('the cleanup of live restores', checkIntervalMs, cleanUp, { log: services.log }).stop;
}

/** Returns true if the user has removed all incomplete disks of a live restore, which can then never be resumed. */
async function isLiveRestoreAbandoned(services: GuestServices, vmid: number): Promise<boolean> {
  const volumes = restoreRecords(services.store, vmid).liveRestore?.volumes ?? [];
  if (volumes.length === 0) return false;
  const { config } = loadLocalGuest(services, 'qemu', vmid);
  for (const volid of volumes)
    if (guestDrivers.qemu.config.referencesVolume(config, volid) || !(await isLost(services, volid)))
      return false;
  return true;
}

/** Moves the disks that a complete live restore has replaced to the trash, and releases an abandoned restore's backup. */
export async function settleLiveRestores(
  services: GuestServices,
  log: TrashContext,
  vmids: Iterable<number> = usedVmids(services.store),
): Promise<void> {
  const { store, settings } = services;
  for (const vmid of vmids) {
    // Nothing is removed on the basis of a damaged record, which the health check reports.
    const state = inspectState(store, vmid).value;
    const replaced = state?.replaced ?? [];
    const owner = replaced.length > 0 || state?.liveRestore ? guestOwner(store, vmid) : undefined;
    if (owner?.node !== settings.node) continue;
    const driver = guestDrivers[owner.type];
    const unusedIn = ({ properties }: Pick<GuestConfigFile, 'properties'>) =>
      driver.config.unusedKeys.map((key) => properties[key]);
    const sort = (report: Pick<TaskContext, 'warn'> = { warn() {} }) => {
      const { config } = loadLocalGuest(services, owner.type, vmid);
      const { replaced: current = [], liveRestore } = restoreRecords(store, vmid);
      const volumes = current.map(({ volume }) => volume);
      // A disk stays listed as unused while a pending change or another guest attaches it.
      const idle = withoutForeignReferences(services, undefined, volumes, report);
      const unused = unusedIn(config).filter((volid) => volid !== undefined && idle.includes(volid));
      // Until a live restore is complete, its backup may still turn out to be damaged.
      const present = current.filter(({ volume }) => unused.includes(volume));
      const due = liveRestore ? [] : present.filter(({ trashDays }) => trashDays !== undefined);
      return { waiting: present.filter((disk) => !due.includes(disk)), due };
    };
    const context = { ...log, undo: () => {}, signal: new AbortController().signal, user: 'backup' };
    const work = async () => {
      // This releases the backup. Nothing has replaced the old disks after all, so they stay.
      if (await isLiveRestoreAbandoned(services, vmid))
        await updateBackupState(store, vmid, { liveRestore: undefined, replaced: [] });
      const { waiting, due } = sort(log);
      for (const { volume, trashDays: days, mustKeep } of due) {
        if (mustKeep && (await keptOutsideTrash(services, [volume], days)).length > 0) {
          log.log(keptAsUnused(volume));
          continue;
        }
        const [removal] = await checkRemovals(services, [volume], log);
        await updateGuestConfigFile(services, vmid, 'backup', (file) =>
          dropVolume(driver.config, file, volume),
        );
        if (!removal || withoutForeignReferences(services, vmid, [volume], log).length === 0) continue;
        const content = { kind: 'disk', guest: entryGuest(services, vmid) } as const;
        await discardVolumes(services, await planDisposal(services, [volume], false, days), content, log);
      }
      await updateBackupState(store, vmid, { replaced: waiting });
    };
    try {
      if (sort().waiting.length < replaced.length || (await isLiveRestoreAbandoned(services, vmid)))
        await guestLock(services, owner.type, vmid, context, work);
    } catch (error) {
      log.warn(`replaced disks of guest ${vmid} could not be removed: ${messageOf(error)}`);
    }
  }
}

/** Moves the replaced volumes to the trash, together with the config that they belong to. Never rejects. */
export async function trashOldVolumes(
  services: GuestServices,
  vmid: number,
  volids: readonly string[],
  before: Pick<EntryContent, 'config' | 'firewall' | 'guest'>,
  days: number | undefined,
  task: TaskContext,
): Promise<void> {
  const notRemoved = (volid: string, error: unknown) =>
    task.warn(
      msg`[backup.replacedNotRemoved] the replaced volume '${volid}' could not be removed: ${textOf(error)}`,
    );
  const removable: string[] = [];
  for (const volid of withoutForeignReferences(services, vmid, volids, task)) {
    try {
      if (!(await isLost(services, volid)) && (await checkRemovals(services, [volid], task)).length > 0)
        removable.push(volid);
    } catch (error) {
      notRemoved(volid, error);
    }
  }
  try {
    // The entry shows the name from before, and finds its recipient by the identity that the guest has now.
    const now = entryGuest(services, vmid);
    const content = {
      kind: 'restore',
      ...before,
      guest: now && { ...now, name: before.guest?.name },
      // The disks of another guest stay as unused disks, but only the entry has its config.
      keepsConfig:
        before.guest && now && !isSameGuest({ uid: undefined, ...before.guest }, { uid: undefined, ...now }),
    } as const;
    await discardVolumes(services, await planDisposal(services, removable, false, days), content, task);
  } catch (error) {
    notRemoved(removable.join(', '), error);
  }
}

/** Deletes volumes without the trash. */
export async function removeOldVolumes(
  services: GuestServices,
  vmid: number,
  volids: readonly string[],
  task: TaskContext,
): Promise<void> {
  for (const volid of withoutForeignReferences(services, vmid, volids, task)) {
    try {
      if (await removeGuestVolume(services, volid, task))
        task.log(msg`[backup.replacedRemoved] removed the replaced volume '${volid}'`);
    } catch (error) {
      task.warn(
        msg`[backup.replacedNotRemoved] the replaced volume '${volid}' could not be removed: ${textOf(error)}`,
      );
    }
  }
}
