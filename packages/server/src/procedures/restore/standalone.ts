/** Compares a config that was restored on a standalone node with the config that it replaced. */
import { existsSync } from 'node:fs';
import { messageOf } from '@ryokan/api/errors.ts';
import { isRestored, replacedSinceStart, restoredAt } from '../../config-store/backup-files.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { openSqliteStore } from '../../config-store/sqlite/store.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { guestOwner, guestPath, readGuest, usedVmids, writeGuest } from '../../guests/core/guest-store.ts';
import { isGuestRunning } from '../../guests/drivers.ts';
import { withoutStaleLock } from '../../ha/failover-locks.ts';
import type { Logger } from '../../host/log.ts';
import type { DataPaths } from '../../host/paths.ts';
import { keepConfigsOfRenamedDisks } from './disks.ts';

const clockMarginMs = 60_000;

/** Corrects the guests of a store that was restored without `--cluster`. */
export async function correctStandaloneGuests(paths: DataPaths, log: Logger): Promise<void> {
  if (!isRestored(paths.root)) return;
  const store = openSqliteStore(paths.configDb);
  try {
    // A replica is replaced with the present config of its cluster.
    if (store.replica.state()) return;
    // Without node.db, as after `restore-node`, no task is left that would release its lock.
    if (!existsSync(paths.nodeDb)) await releaseLocks(store, log);
    // After several restores in a row, only the first one has replaced a config that was in use.
    const [file] = replacedSinceStart(paths.root);
    const isChecked = await withStoreIn(file, log, async (replaced) => {
      const running = new Set([...usedVmids(store)].filter((vmid) => isGuestRunning(paths, vmid)));
      await keepConfigsOfRenamedDisks(
        { store, log },
        replaced,
        running,
        await unchangedSinceRestore(store, paths),
      );
      return replaced.list('').length > 0;
    });
    if (!isChecked)
      log.warn(
        'the previous configuration is unreadable; check the disks of each restored guest before you start or destroy it',
      );
  } finally {
    await store.close();
  }
}

/** Removes the locks of lost tasks, which would block the restore of their guests. */
async function releaseLocks(store: ConfigStore, log: Logger): Promise<void> {
  for (const vmid of usedVmids(store)) {
    const owner = guestOwner(store, vmid);
    if (!owner) continue;
    try {
      const guest = readGuest(store, owner.type, owner.node, vmid);
      const { lock, onboot: _onboot, ...properties } = guest.file.properties;
      // These locks describe the guest and not a task: it is hibernated, or may run in another cluster.
      if (
        !lock ||
        lock === 'suspended' ||
        (lock === 'migrate' && store.get(catalog.remoteMigration.path(vmid)))
      )
        continue;
      const unlocked = withoutStaleLock(guest.file);
      const mayBeIncomplete = unlocked === guest.file;
      await writeGuest(
        store,
        guest,
        mayBeIncomplete ? { ...guest.file, properties } : unlocked,
        'restore-config',
      );
      if (mayBeIncomplete)
        log.warn(
          { vmid, lock },
          'the disks of a restored guest may be incomplete, so it no longer starts at boot',
        );
    } catch (error) {
      log.warn({ vmid, reason: messageOf(error) }, 'a restored guest could not be checked for a stale lock');
    }
  }
}

/** An earlier release leaves the restore mark in place, so the node may have been in use since the restore. */
async function unchangedSinceRestore(store: ConfigStore, paths: DataPaths): Promise<number[]> {
  const vmids: number[] = [];
  for (const vmid of usedVmids(store)) {
    const owner = guestOwner(store, vmid);
    const [last] = owner ? await store.history(guestPath(owner.type, owner.node, vmid), 1) : [];
    if ((last?.time ?? 0) <= restoredAt(paths.root) + clockMarginMs) vmids.push(vmid);
  }
  return vmids;
}

/** Runs `work` on the config in `file`. Returns undefined if it cannot be read. */
export async function withStoreIn<Result>(
  file: string | undefined,
  log: Logger,
  work: (replaced: ConfigStore) => Result | Promise<Result>,
): Promise<Result | undefined> {
  if (file === undefined || !existsSync(file)) return undefined;
  try {
    const replaced = openSqliteStore(file);
    try {
      return await work(replaced);
    } finally {
      await replaced.close();
    }
  } catch (error) {
    // A damaged file is a common reason for a restore.
    log.warn({ file, reason: messageOf(error) }, 'the replaced configuration could not be read');
    return undefined;
  }
}
