/** Restores a guest from a backup, either as a new guest or in place of an existing one. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { clearStandbyPoint } from '../../guests/core/config/standby-mark.ts';
import { makeTemplate } from '../../guests/core/copy/template.ts';
import { type GuestLock, guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { lockOf, readGuest, requireGuestOwner, writeGuest } from '../../guests/core/guest-store.ts';
import { approveScript, scriptDigest } from '../../guests/core/hookscript.ts';
import { identityOf, isSameGuest, withRestoredIdentity } from '../../guests/core/identity.ts';
import { reserveConfig } from '../../guests/core/quota/reserve.ts';
import { describeGuest } from '../../guests/core/set-aside.ts';
import { guestContent } from '../../guests/core/trash/guest.ts';
import { reuseFreedMemory } from '../../host/native/allocator.ts';
import { guestFirewall } from '../../network/firewall/documents.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import { backupState, restoreRecords, updateBackupState } from '../core/guest-state.ts';
import { endExclusions } from '../core/job-lists.ts';
import { recordRestore } from '../core/ownership.ts';
import { volumesIn } from '../core/replaced-volumes.ts';
import { withBackup } from '../core/source.ts';
import type { BackupStrategy, RestoredGuest, RestoreOptions, RestorePlan } from '../core/strategy.ts';
import { backupStrategies } from '../strategies.ts';
import { planCopyIdentity, withDisconnected } from './copy-identity.ts';
import { warnAboutEarlierBackups } from './leftover-warnings.ts';
import { assertReplaceable, configToRestore, targetStorages } from './preflight.ts';
import { removeReplacedFirst } from './remove-first.ts';
import { keepOldVolumes, planReplacement, removeOldVolumes, trashOldVolumes } from './replaced-guest.ts';
import { configForTrash, removeOldSnapshots } from './replaced-snapshots.ts';
import type { RestoreRequest } from './restore-request.ts';

/** Restores into a VMID that is either reserved or belongs to a stopped guest, which is replaced. */
export async function restoreGuest(
  services: GuestServices,
  request: RestoreRequest,
  task: TaskContext,
): Promise<void> {
  const { type, vmid } = request;
  const strategy = backupStrategies[type];
  await withRestoreOptions(services, request, task, (options) =>
    restoreAndCommit(services, strategy, vmid, options, task),
  );
  const { properties } = readGuest(services.store, type, services.settings.node, vmid).file;
  const { hookscript, template } = properties;
  if (hookscript !== undefined && (await scriptDigest(services, hookscript)) === undefined)
    task.warn(
      msg`[backup.hookscriptMissing] the hook script '${hookscript}' is not available on this node. Add it, or remove the option 'hookscript', before you start the guest`,
    );
  if (template === '1') await restoreBaseVolumes(services, strategy, vmid, properties, task);
}

/** Converts the disks of a restored template to base volumes, which linked clones need. */
async function restoreBaseVolumes(
  services: GuestServices,
  { driver }: BackupStrategy,
  vmid: number,
  properties: ConfigProperties,
  task: TaskContext,
): Promise<void> {
  for (const { key } of volumesIn(driver, properties)) {
    if (driver.config.unusedKeys.includes(key)) continue;
    await makeTemplate(services, driver, vmid, key, task.user, task).catch((error: unknown) => {
      if (!(error instanceof RyokanError) || error.code !== 'unsupported') throw error;
      task.warn(msg`[backup.fullClonesOnly] the template only supports full clones: ${textOf(error)}`);
    });
  }
}

/** The caller must hold the guest lock. */
export async function restoreAndCommit(
  services: GuestServices,
  strategy: BackupStrategy,
  vmid: number,
  options: RestoreOptions,
  task: TaskContext,
): Promise<void> {
  await reuseFreedMemory();
  const restored = await strategy.restorer.restoreVolumes(services, vmid, options, task);
  await commitRestore(services, strategy, vmid, restored, options, task);
}

/** Opens the backup, determines the bandwidth limit, and runs `work` with the guest lock held. */
export function withRestoreOptions(
  services: GuestServices,
  request: RestoreRequest,
  task: TaskContext,
  work: (options: RestoreOptions, lock: GuestLock) => Promise<void>,
): Promise<void> {
  const { type, vmid, archive, limitFor, removesFirst, ...options } = request;
  return withBackup(services.storage, archive, async (source) => {
    const properties = await configToRestore(source, type, task.signal);
    const storages = targetStorages(type, properties, options);
    const limit = new RateLimit(limitFor(storages));
    if (options.changes.hookscript !== undefined) await approveScript(services, options.changes.hookscript);
    await guestLock(services, type, vmid, task, async (lock) => {
      await reserveConfig(services.store, vmid, { ...properties, ...options.changes });
      const copy = planCopyIdentity(services.store, request, properties, task);
      const resolved = { ...options, ...copy, source, limit, identity: identityOf(properties) };
      if (lockOf(services, vmid) === 'create') return work(resolved, lock);
      assertReplaceable(services, type, vmid, requireGuestOwner(services.store, vmid));
      // A damaged record would otherwise fail the restore only after all data has been written.
      restoreRecords(services.store, vmid);
      if (!removesFirst) return work(resolved, lock).catch(suggestRemoveFirst);
      const beforeAllocate = (plan: RestorePlan) =>
        removeReplacedFirst(services, { ...request, ...resolved }, plan, task);
      return work({ ...resolved, beforeAllocate }, lock);
    });
  });
}

function suggestRemoveFirst(cause: unknown): never {
  if (!(cause instanceof RyokanError) || cause.code !== 'no-space') throw cause;
  throw new RyokanError(
    'no-space',
    msg`[backup.noSpaceForBoth] ${textOf(cause)} (If the storage cannot hold both copies, --remove-first verifies the backup and then removes the present disks before it restores them.)`,
    { cause },
  );
}

/**
 * Stores the config and the firewall rules of a restored guest. The replaced volumes go to the trash after
 * the config is stored, for `keepReplaced` days if that is set. Those of a different guest are kept. With `isLive`, they are
 * kept at least until the live restore is complete. The caller must hold the guest lock.
 */
export async function commitRestore(
  services: GuestServices,
  strategy: BackupStrategy,
  vmid: number,
  { config, backedUp, readFirewall }: RestoredGuest,
  {
    keepReplaced,
    allowsIdentityMismatch = false,
    identity,
    disconnected = [],
    isLive = false,
  }: Pick<RestoreOptions, 'keepReplaced' | 'allowsIdentityMismatch' | 'identity' | 'disconnected'> & {
    isLive?: boolean;
  },
  task: TaskContext,
): Promise<void> {
  const { store, settings } = services;
  // Reading can fail, so it must happen before the present guest is replaced.
  const firewall = await readFirewall();
  const present = readGuest(store, strategy.driver.type, settings.node, vmid);
  const replacement = planReplacement(
    services,
    strategy,
    vmid,
    { before: present.file, restored: config, backedUp },
    { allowsIdentityMismatch, identity },
    task,
  );
  const content = guestContent(services, strategy.driver.type, vmid);
  const trimmed = replacement.isOtherGuest ? undefined : configForTrash(strategy, vmid, replacement);
  const isNew = present.file.properties.lock === 'create';
  const before = { ...content, guest: isNew ? undefined : content.guest, config: trimmed ?? content.config };
  const replacedGuest = describeGuest(strategy.driver.type, present.file.properties);
  await services.beforeRestore?.(vmid, replacedGuest, task);
  await clearStandbyPoint(store, vmid, task.user);
  const { kept, old } = await keepOldVolumes(
    services,
    strategy,
    vmid,
    replacement,
    { days: keepReplaced, isLive },
    task,
  );
  const properties = withRestoredIdentity(
    store,
    present.file.properties,
    withDisconnected(kept.properties, disconnected),
    allowsIdentityMismatch,
  );
  const { backup, test, lastGood } = backupState(store, vmid);
  const hasNewIdentity = !isSameGuest(identityOf(present.file.properties), identityOf(properties));
  // The last backup and boot test of the replaced guest say nothing about another guest. They are cleared first,
  // because the coverage report finds a backup without its record, but trusts a record that is stale.
  if ((backup || test) && hasNewIdentity)
    await updateBackupState(store, vmid, {
      backup: undefined,
      test: undefined,
      earlierTests: [],
      destinations: undefined,
    });
  if (hasNewIdentity && !isNew) await endExclusions(store, vmid, task.user);
  // If the replaced disks are gone already, a refusal would leave the guest without any.
  const recordsFact = !isNew && restoreRecords(store, vmid).restoringFrom !== undefined;
  await recordRestore(services, vmid, identityOf(properties), identity ?? identityOf(config.properties));
  await writeGuest(store, present, { ...kept, properties }, task.user, { recordsFact });
  if (firewall !== undefined)
    await store.commit([], [{ path: guestFirewall(vmid), text: firewall }], { author: task.user });
  // The guest is complete. A failure while removing the old volumes must not roll it back.
  task.keep();
  if (hasNewIdentity && (backup?.volume || lastGood)) warnAboutEarlierBackups(task, vmid);
  const { liveRestore, restoringFrom } = restoreRecords(store, vmid);
  if (restoringFrom) await updateBackupState(store, vmid, { restoringFrom: undefined });
  if (liveRestore) {
    // The disks of an unfinished live restore that are kept as unused disks still depend on their backup.
    const volumes = liveRestore.volumes.filter((volid) =>
      (isLive ? [kept] : [kept, present.file]).every((file) =>
        strategy.driver.config.referencesVolume(file, volid),
      ),
    );
    if (volumes.length < liveRestore.volumes.length)
      await updateBackupState(store, vmid, {
        liveRestore: volumes.length > 0 ? { ...liveRestore, volumes } : undefined,
      });
  }
  if (keepReplaced !== 0 && (!isLive || replacement.isOtherGuest))
    await trashOldVolumes(services, vmid, old, before, keepReplaced, task);
  else await removeOldVolumes(services, vmid, old, task);
  if (!replacement.isOtherGuest) await removeOldSnapshots(services, strategy, vmid, replacement, task);
}
