/**
 * Brings the existing volumes of a stopped guest to the state of a backup by writing only what differs. See
 * docs/decisions/0028-differential-restore.md.
 */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { isDeduplicated, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import {
  type ConfigProperties,
  emptyPending,
  type GuestConfigFile,
} from '../../guests/core/config/config-file.ts';
import { clearStandbyPoint } from '../../guests/core/config/standby-mark.ts';
import {
  unfinishedRestoreOf,
  withoutUnfinishedRestore,
  withUnfinishedRestore,
} from '../../guests/core/config/unfinished-restore.ts';
import { assertNoBaseVolume } from '../../guests/core/copy/base-volume.ts';
import { assertRestoreComplete } from '../../guests/core/copy/incomplete-disk.ts';
import { addUnused } from '../../guests/core/copy/volume-switch.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { updateGuestConfigFile } from '../../guests/core/guest-store.ts';
import { identityOf, isSameGuest, withIdentityOf } from '../../guests/core/identity.ts';
import { reserveConfig, reserveReplacement } from '../../guests/core/quota/reserve.ts';
import { assertSpaceForSnapshot, copiedDisks } from '../../guests/core/snapshots/copy-space.ts';
import { snapshotDisks } from '../../guests/core/snapshots/operations.ts';
import { isAttachedElsewhere } from '../../guests/core/snapshots/shared-disks.ts';
import { takeSnapshotWithLock } from '../../guests/core/snapshots/snapshot.ts';
import { type Guest, type LockedGuest, withLockedGuest } from '../../guests/guest.ts';
import { reuseFreedMemory } from '../../host/native/allocator.ts';
import { guestFirewall } from '../../network/firewall/documents.ts';
import type { StoredBackup } from '../../storage/datastore/datastore.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import { unusedName } from '../../util/text/unused-name.ts';
import { releaseRestoredBackups, restoreRecords, updateBackupState } from '../core/guest-state.ts';
import { backupReplaces, isOwnedBy, volumesIn } from '../core/replaced-volumes.ts';
import { guestTypeOf, withStoredBackup } from '../core/source.ts';
import type { DifferentialOptions, PlannedVolume, VolumeChange } from '../core/strategy.ts';
import { backupStrategies } from '../strategies.ts';
import { withOwnIdentifiers } from './copy-identity.ts';
import { assertReplaceable, configToRestore, targetStorages } from './preflight.ts';
import type { RestoreRequest } from './restore-request.ts';
import { findShortage } from './target-space.ts';

export interface DifferentialRequest
  extends Pick<RestoreRequest, 'vmid' | 'archive' | 'storage' | 'limitFor' | 'allowsIdentityMismatch'> {
  /** Unless this is false, the restore is refused if no snapshot can be taken first. */
  readonly takesSnapshot?: boolean | undefined;
  /** Returns the config to store instead of the restored one. */
  readonly adaptConfig?: ((restored: ConfigProperties) => ConfigProperties) | undefined;
}

export function assertDifferentialSource(archive: string): void {
  if (archive.startsWith('/') || !isDeduplicated(archive))
    throw new RyokanError(
      'unsupported',
      msg`[backup.differentialNeedsDatastore] a differential restore needs a deduplicated backup, but '${archive}' is an archive. Replace the guest with 'qmrestore' or 'pct restore' and --force 1 instead`,
    );
}

/** Throws if the backup with the config `saved` belongs to another guest, unless the request allows that. */
export function assertBackupOfGuest(
  { vmid, driver, config }: Guest,
  saved: ConfigProperties,
  { archive, allowsIdentityMismatch }: Pick<DifferentialRequest, 'archive' | 'allowsIdentityMismatch'>,
): void {
  if (allowsIdentityMismatch || isSameGuest(identityOf(config.properties), identityOf(saved))) return;
  if (unfinishedRestoreOf(config.properties)?.archive === archive) return;
  throw new RyokanError(
    'state',
    msg`[backup.differentialOtherGuest] '${archive}' is the backup of another guest. To overwrite the disks of ${driver.label} ${vmid} with it anyway, add --allow-identity-mismatch 1`,
  );
}

export async function restoreDifferentially(
  services: GuestServices,
  request: DifferentialRequest,
  task: TaskContext,
): Promise<void> {
  const { vmid, archive } = request;
  assertDifferentialSource(archive);
  await reuseFreedMemory();
  await withStoredBackup(services.storage, archive, (source) =>
    withLockedGuest(services, { type: guestTypeOf(archive), vmid }, task, (guest) =>
      restoreDifferentiallyWithLock(services, guest, source, request, task).catch((error: unknown) => {
        if (unfinishedRestoreOf(guest.config.properties)?.archive === archive)
          task.log(
            msg`[backup.differentialUnfinished] ${guest.driver.label} ${vmid} is partly restored and cannot start. To finish, run: vzdump restore-differential ${archive} ${vmid}`,
          );
        throw error;
      }),
    ),
  );
}

/** Like `restoreDifferentially`, for a task that holds the guest lock and has opened the backup. */
export async function restoreDifferentiallyWithLock(
  services: GuestServices,
  guest: LockedGuest,
  source: StoredBackup,
  request: DifferentialRequest,
  task: TaskContext,
): Promise<void> {
  const { store } = services;
  const { vmid, driver } = guest;
  const { type } = driver;
  assertReplaceable(services, type, vmid, { type, node: guest.node });
  const saved = await configToRestore(source, type, task.signal);
  assertBackupOfGuest(guest, saved, request);
  assertNoBaseVolume(driver.config, vmid, guest.config.properties);
  await reserveConfig(store, vmid, saved);
  // After a failover, the first start would merge the replica's last increment into the restored disks.
  await services.beforeStart(vmid, task);
  const earlier = unfinishedRestoreOf(guest.config.properties);
  let snapshot = earlier?.snapshot;
  const options: DifferentialOptions = {
    source,
    storage: request.storage,
    limit: new RateLimit(request.limitFor(targetStorages(type, guest.config.properties, {}))),
    replaceable: await replaceableVolumes(services, guest, saved),
    async beforeChange({ overwritten, allocated }) {
      assertCoversEarlierRun(earlier?.disks ?? [], overwritten);
      await reserveReplacement(store, vmid, allocated, []);
      if (!earlier) snapshot = await takeSafetySnapshot(services, guest, request, task);
      return { needsVerification: !earlier && snapshot === undefined };
    },
  };
  const prepared = await backupStrategies[type].prepareDifferential(services, guest, options, task);
  // A guest that is partly restored already has nothing to lose by an attempt.
  if (!earlier) await assertChangesFit(services, prepared.changes, snapshot !== undefined);
  const properties =
    request.adaptConfig?.(prepared.properties) ?? withOwnIdentifiers(store, vmid, prepared.properties, task);
  const restored = restoredConfig(guest, properties);
  task.signal.throwIfAborted();
  const restoringFrom = restoreRecords(store, vmid).restoringFrom ?? [];
  await updateBackupState(store, vmid, { restoringFrom: [...new Set([...restoringFrom, request.archive])] });
  const mark = { archive: request.archive, disks: prepared.overwritten, snapshot };
  await updateGuestConfigFile(services, vmid, task.user, (file) => ({
    ...file,
    properties: withUnfinishedRestore(file.properties, mark),
  }));
  await services.beforeRollback?.(vmid);
  await clearStandbyPoint(store, vmid, task.user);
  await prepared.write();
  if (prepared.firewall !== undefined)
    await store.commit([], [{ path: guestFirewall(vmid), text: prepared.firewall }], { author: task.user });
  await updateGuestConfigFile(services, vmid, task.user, () => restored, { recordsFact: true });
  task.keep();
  await releaseRestoredBackups(store, vmid);
  for (const { key, volid } of volumesIn(driver, restored.properties))
    if (driver.config.unusedKeys.includes(key))
      task.log(
        msg`[backup.volumePreserved] the backup does not replace '${volid}'; it is kept as an unused disk`,
      );
  if (snapshot !== undefined)
    task.log(
      msg`[backup.differentialSnapshotKept] the snapshot '${snapshot}' has the state before the restore. Remove it when you no longer need it`,
    );
}

/** Throws 'no-space' if a storage would fill up halfway, which would leave a guest that cannot start. */
async function assertChangesFit(
  { storage: storages }: GuestServices,
  changes: readonly VolumeChange[],
  hasSnapshot: boolean,
): Promise<void> {
  const planned: PlannedVolume[] = [];
  for (const { volid, writtenBytes, addedBytes, finalBytes } of changes) {
    const { storage } = parseVolumeId(volid);
    const { format, used } = await storages.info(volid);
    const grows = format === 'subvol' || (await storages.driver(storage)).capabilities.thin;
    const growthBytes = grows ? Math.min(addedBytes, finalBytes - used) : 0;
    const [copied] = hasSnapshot ? await copiedDisks({ storage: storages }, [{ key: '', volid }]) : [];
    const sharesBlocks = hasSnapshot && (copied?.usesReflinks ?? true);
    const dataBytes = sharesBlocks ? writtenBytes : growthBytes;
    if (dataBytes > 0) planned.push({ storage, size: 0, dataBytes });
  }
  const shortage = await findShortage(storages, planned);
  if (shortage) throw shortage;
}

/** Returns the volumes, by key, that a forced restore would replace and that no other guest uses. */
async function replaceableVolumes(
  services: GuestServices,
  { vmid, driver, config }: Guest,
  saved: ConfigProperties,
): Promise<Map<string, string>> {
  const replacedEarlier = (restoreRecords(services.store, vmid).replaced ?? []).map(({ volume }) => volume);
  const replacement = { before: config, backedUp: saved, replacedEarlier };
  const present = volumesIn(driver, config.properties);
  for (const { volid } of present) await assertRestoreComplete(services, vmid, volid);
  const replaceable = present.filter(
    ({ key, volid }) =>
      isOwnedBy(volid, vmid) &&
      present.every((other) => other.key === key || other.volid !== volid) &&
      !driver.config.unusedKeys.includes(key) &&
      !isAttachedElsewhere(services, vmid, volid) &&
      backupReplaces(backupStrategies[driver.type], key, replacement),
  );
  return new Map(replaceable.map(({ key, volid }) => [key, volid]));
}

/** A partly written volume must not be left over, because nothing would mark it afterward. */
function assertCoversEarlierRun(partlyWritten: readonly string[], overwritten: readonly string[]): void {
  const missed = partlyWritten.find((key) => !overwritten.includes(key));
  if (missed === undefined) return;
  throw new RyokanError(
    'state',
    msg`[backup.differentialLeavesDisk] an unfinished restore has partly written '${missed}', which this backup would not overwrite. Finish that restore first, or roll back to a snapshot`,
  );
}

/** Returns the name of the snapshot, or undefined if none is taken. */
async function takeSafetySnapshot(
  services: GuestServices,
  guest: LockedGuest,
  { archive, takesSnapshot }: DifferentialRequest,
  task: TaskContext,
): Promise<string | undefined> {
  if (takesSnapshot === false) return undefined;
  const { vmid, driver, config } = guest;
  try {
    await driver.snapshots.assertSnapshotsSupported(services, vmid, config.properties);
    const copied = await copiedDisks(services, snapshotDisks(driver, config.properties));
    await assertSpaceForSnapshot(services, copied);
  } catch (error) {
    const isImpossible = error instanceof RyokanError && ['unsupported', 'no-space'].includes(error.code);
    if (!isImpossible) throw error;
    throw new RyokanError(
      error.code,
      msg`[backup.differentialNeedsSnapshot] the disks were not changed, because no snapshot can keep their present state: ${textOf(error)}. Replace the guest with 'qmrestore' or 'pct restore' and --force 1, which moves its disks to the trash, or add --snapshot 0 to overwrite them for good`,
    );
  }
  const name = unusedName('before-restore', (candidate) => candidate in config.snapshots);
  await takeSnapshotWithLock(services, driver, guest, { name, description: archive }, task);
  return name;
}

/** Returns the config of the restored guest. It keeps its identity, its snapshots and all of its volumes. */
function restoredConfig({ vmid, driver, config }: Guest, restored: ConfigProperties): GuestConfigFile {
  const isKept = (key: string) => key === 'parent' || driver.config.unusedKeys.includes(key);
  const { template: _template, ...saved } = withoutUnfinishedRestore(restored);
  const properties = withIdentityOf(config.properties, {
    ...Object.fromEntries(Object.entries(saved).filter(([key]) => !isKept(key))),
    ...Object.fromEntries(Object.entries(config.properties).filter(([key]) => isKept(key))),
  });
  let file: GuestConfigFile = { ...config, properties, pending: emptyPending };
  for (const { volid } of [config, config.pending].flatMap((part) => volumesIn(driver, part.properties)))
    if (isOwnedBy(volid, vmid) && !volumesIn(driver, file.properties).some((use) => use.volid === volid))
      file = addUnused(driver.config, file, volid);
  return file;
}
