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
} from '../../guests/core/trash/move-in.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { loadLocalGuest } from '../../guests/guest.ts';
import { every } from '../../host/every.ts';
import { checkRemovals, removeGuestVolume } from '../../storage/deletion/guest-volumes.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { type BackupState, inspectState, restoreRecords, updateBackupState } from '../core/guest-state.ts';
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

/**
 * Returns the config to store and the volumes to remove afterward. Volumes that the backup does not replace
 * become unused disks. If `days` is set, the replaced volumes are also kept as unused disks for that many
 * days.
 */
export async function keepOldVolumes(
  { store, storage }: Pick<GuestServices, 'store' | 'storage'>,
  strategy: BackupStrategy,
  vmid: number,
  replacement: Replacement,
  days: number | undefined,
  task: Pick<TaskContext, 'log'>,
): Promise<{ readonly kept: GuestConfigFile; readonly old: readonly string[] }> {
  const { driver } = strategy;
  const { replaced, savedStates, preserved } = classifyOldVolumes(strategy, vmid, replacement);
  const expiring: string[] = [];
  for (const volid of days === undefined ? [] : replaced)
    if (!(await isLost({ storage }, volid))) expiring.push(volid);
  const kept = [...preserved, ...expiring].reduce(
    (file, volid) => addUnused(driver.config, file, volid),
    replacement.restored,
  );
  for (const volid of preserved)
    task.log(
      msg`[backup.volumePreserved] the backup does not replace '${volid}'; it is kept as an unused disk`,
    );
  const { replaced: earlier = [] } = restoreRecords(store, vmid);
  const unused = driver.config.unusedKeys.map((key) => replacement.before.properties[key]);
  const permanent = preserved.filter((volid) => !earlier.some(({ volume }) => volume === volid));
  warnIfDisksPileUp(task, vmid, permanent, unused);
  if (earlier.length > 0 || expiring.length > 0) {
    // Drop the expiry time of disks that the user has reattached since an earlier restore. They must not
    // expire, even if this restore makes them unused again.
    const stillUnused = earlier.filter(({ volume }) => unused.includes(volume));
    const until = Math.floor(Date.now() / 1000) + (days ?? 0) * 86_400;
    await updateBackupState(store, vmid, {
      replaced: [...stillUnused, ...expiring.map((volume) => ({ volume, until }))],
    });
  }
  return { kept, old: days !== undefined ? savedStates : [...replaced, ...savedStates] };
}

const checkIntervalMs = 3600_000;

/** Periodically removes replaced disks that have expired. Returns a function that stops the timer. */
export function startReplacedDiskExpiry(services: BackupServices): () => Promise<void> {
  const log = {
    log: (line: AnyText) => services.log.info(String(line)),
    warn: (line: AnyText) => services.log.warn(String(line)),
  };
  const expire = () => removeExpired(services, log);
  return every('the expiry of replaced disks', checkIntervalMs, expire, { log: services.log }).stop;
}

type Replaced = NonNullable<BackupState['replaced']>;

/**
 * Splits replaced disks into those still within their retention period and those that have expired. A disk
 * that has been attached again is in neither list and is kept permanently.
 */
export function partitionReplacedDisks(
  replaced: Replaced,
  unused: readonly (string | undefined)[],
  now: number,
): { readonly waiting: Replaced; readonly due: Replaced } {
  const present = replaced.filter(({ volume }) => unused.includes(volume));
  return {
    waiting: present.filter(({ until }) => until > now),
    due: present.filter(({ until }) => until <= now),
  };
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

/**
 * Removes the replaced disks whose retention period has expired. With `usesTrash`, they go to the trash, for a live
 * restore that has kept them only until it was complete.
 */
export async function removeExpired(
  services: GuestServices,
  log: TrashContext,
  vmids: Iterable<number> = usedVmids(services.store),
  { usesTrash = false } = {},
): Promise<void> {
  const { store, settings } = services;
  for (const vmid of vmids) {
    // Nothing expires on the basis of a damaged record, which the health check reports.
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
      return partitionReplacedDisks(current, unused, liveRestore ? 0 : Date.now() / 1000);
    };
    const context = { ...log, undo: () => {}, signal: new AbortController().signal, user: 'backup' };
    const work = async () => {
      // This releases the backup. Nothing has replaced the old disks after all, so they must not expire.
      if (await isLiveRestoreAbandoned(services, vmid))
        await updateBackupState(store, vmid, { liveRestore: undefined, replaced: [] });
      const { waiting, due } = sort(log);
      for (const { volume } of due) {
        const [removal] = await checkRemovals(services, [volume], log);
        await updateGuestConfigFile(services, vmid, 'backup', (file) =>
          dropVolume(driver.config, file, volume),
        );
        if (withoutForeignReferences(services, vmid, [volume], log).length === 0) continue;
        if (removal && usesTrash) {
          const content = { kind: 'disk', guest: entryGuest(services, vmid) } as const;
          await discardVolumes(services, await planDisposal(services, [volume]), content, log);
        } else if (await removal?.remove())
          log.log(`removed '${volume}', which a restore had replaced in guest ${vmid}`);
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
    await discardVolumes(services, await planDisposal(services, removable), content, task);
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
