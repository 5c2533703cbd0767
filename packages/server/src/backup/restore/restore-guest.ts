/** Restores a guest from a backup, either as a new guest or in place of an existing one. */

import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { type GuestType, readGuest, writeGuest } from '../../guests/core/guest-store.ts';
import { storagesIn } from '../../guests/core/owned-volumes.ts';
import { guestFirewall } from '../../network/firewall/documents.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import { backupState, updateBackupState } from '../guest-state.ts';
import { backupStrategies } from '../strategies.ts';
import type { BackupStrategy, RestoredGuest, RestoreOptions } from '../strategy.ts';
import { configToRestore } from './preflight.ts';
import { keepOldVolumes, removeOldVolumes } from './replaced-guest.ts';
import { withBackup } from './source.ts';

export interface RestoreRequest extends Omit<RestoreOptions, 'source' | 'limit' | 'isolated'> {
  readonly type: GuestType;
  readonly vmid: number;
  /** Volume ID of the backup, or the path of an archive. */
  readonly archive: string;
  /** Returns the bandwidth limit in bytes per second for the storages that the restore writes to. */
  readonly limitFor: (storages: readonly string[]) => number | undefined;
}

/** Restores into a VMID that is either reserved or belongs to a stopped guest, which is replaced. */
export function restoreGuest(
  services: GuestServices,
  request: RestoreRequest,
  task: TaskContext,
): Promise<void> {
  return withRestoreOptions(services, request, task, (options) =>
    restoreAndCommit(services, backupStrategies[request.type], request.vmid, options, task),
  );
}

/** The caller must hold the guest lock. */
export async function restoreAndCommit(
  services: GuestServices,
  strategy: BackupStrategy,
  vmid: number,
  options: RestoreOptions,
  task: TaskContext,
): Promise<void> {
  const restored = await strategy.restorer.restoreVolumes(services, vmid, options, task);
  await commitRestore(services, strategy, vmid, restored, options.keepReplaced, task);
}

/** Opens the backup, determines the bandwidth limit, and runs `work` with the guest lock held. */
export function withRestoreOptions(
  services: GuestServices,
  { type, vmid, archive, limitFor, ...options }: RestoreRequest,
  task: TaskContext,
  work: (options: RestoreOptions) => Promise<void>,
): Promise<void> {
  return withBackup(services.storage, archive, async (source) => {
    const storages =
      options.storage === undefined
        ? storagesIn(await configToRestore(source, type, task.signal), backupStrategies[type].driver)
        : [options.storage];
    const limit = new RateLimit(limitFor(storages));
    await guestLock(services, type, vmid, task, () => work({ ...options, source, limit }));
  });
}

/**
 * Stores the config and the firewall rules of a restored guest. The volumes that it replaces are removed only
 * afterward, or after `keepReplacedDays`. The caller must hold the guest lock.
 */
export async function commitRestore(
  services: GuestServices,
  strategy: BackupStrategy,
  vmid: number,
  { config, backedUp, readFirewall }: RestoredGuest,
  keepReplacedDays: number | undefined,
  task: TaskContext,
): Promise<void> {
  const { store, settings } = services;
  // Reading can fail, so it must happen before the present guest is replaced.
  const firewall = await readFirewall();
  const present = readGuest(store, strategy.driver.type, settings.node, vmid);
  const replacement = { before: present.file, restored: config, backedUp };
  const { kept, old } = await keepOldVolumes(services, strategy, vmid, replacement, keepReplacedDays, task);
  await writeGuest(store, present, kept, task.user);
  if (firewall !== undefined)
    await store.commit([], [{ path: guestFirewall(vmid), text: firewall }], { author: task.user });
  // The guest is complete. A failure while removing the old volumes must not roll it back.
  task.keep();
  if (backupState(store, vmid).liveRestore) await updateBackupState(store, vmid, { liveRestore: undefined });
  await removeOldVolumes(services, old, task);
}
