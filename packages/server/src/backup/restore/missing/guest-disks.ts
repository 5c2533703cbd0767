/** Restores the missing disks of one guest into its present config. */
import { randomUUID } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { isDeduplicated, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestConfigFile } from '../../../guests/core/config/config-file.ts';
import { formatSize } from '../../../guests/core/config/disk-size.ts';
import { convertNewTemplateDisks, convertRestoredUndo } from '../../../guests/core/copy/template.ts';
import { dropVolume, replaceVolume } from '../../../guests/core/copy/volume-switch.ts';
import type { GuestDriver } from '../../../guests/core/driver.ts';
import { guestLock } from '../../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { readGuest, writeGuest } from '../../../guests/core/guest-store.ts';
import { attachedVolumesIn, volumesIn } from '../../../guests/core/owned-volumes.ts';
import { describeGuest } from '../../../guests/core/set-aside.ts';
import { withoutSnapshot } from '../../../guests/core/snapshots/section.ts';
import { reuseFreedMemory } from '../../../host/native/allocator.ts';
import { ExecError } from '../../../host/process/exec.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { RateLimit } from '../../../util/rate-limit.ts';
import { restoreRecords, updateBackupState } from '../../core/guest-state.ts';
import { withBackup } from '../../core/source.ts';
import type { RestoreOptions } from '../../core/strategy.ts';
import { findDamagedParts } from '../../keep/verify.ts';
import { backupStrategies } from '../../strategies.ts';
import { isLost } from '../replaced-guest.ts';
import { findAbsentMount } from './absent-mounts.ts';
import { assertIdle, type DiskRestore, type LocalGuest, missingDisks } from './plan.ts';

export interface DiskRestoreRequest extends DiskRestore {
  readonly guest: LocalGuest;
  readonly targetStorage: string | undefined;
  /** In bytes per second. */
  readonly limit: number | undefined;
}

/** Creates new volumes from the backup. A container's archive yields all of its volumes, and not only the missing ones. */
function restoreVolumes(
  services: GuestServices,
  { guest, backup, disks, targetStorage, limit }: DiskRestoreRequest,
  task: TaskContext,
  beforeAllocate?: RestoreOptions['beforeAllocate'],
) {
  const { unprivileged = '0', lxc } = guest.properties;
  return withBackup(services.storage, backup.volid, (source) => {
    const options = {
      source,
      storage: targetStorage,
      limit: new RateLimit(limit),
      unique: false,
      // The owners of a container's files must fit its present ID mapping.
      changes: guest.type === 'lxc' ? { unprivileged, ...(lxc === undefined ? {} : { lxc }) } : {},
      onlyDisks: disks.map(({ savedKey }) => savedKey),
      beforeAllocate,
    };
    return backupStrategies[guest.type].restorer.restoreVolumes(services, guest.vmid, options, task);
  });
}

export async function restoreMissingDisks(
  services: GuestServices,
  request: DiskRestoreRequest,
  task: TaskContext,
): Promise<void> {
  const { type, vmid } = request.guest;
  const keys = request.disks.map(({ key }) => key);
  await guestLock(services, type, vmid, task, () => restoreAndCommit(services, request, task));
  await convertNewTemplateDisks(services, backupStrategies[type].driver, vmid, keys, task);
  task.keep();
}

async function restoreAndCommit(
  services: GuestServices,
  request: DiskRestoreRequest,
  task: TaskContext,
): Promise<void> {
  const { store, settings, storage } = services;
  const { type, vmid } = request.guest;
  const { driver, restorer } = backupStrategies[type];
  const present = readGuest(store, type, settings.node, vmid);
  await assertStillMissing(services, { type, vmid, properties: present.file.properties }, request);
  const { restoringFrom } = restoreRecords(store, vmid);
  let file = await withoutLostVolumes(services, driver, present.file, task);
  await services.beforeRestore?.(vmid, describeGuest(type, file.properties), task);
  await reuseFreedMemory();
  const restored = await restoreVolumes(services, request, task);
  const created = attachedVolumesIn(restored.config.properties, driver.config);
  for (const { key, savedKey, volid: lost } of request.disks) {
    const volid = created.find((disk) => disk.key === savedKey)?.volid;
    if (volid === undefined || !(savedKey in restored.backedUp))
      task.warn(msg`[diskRecovery.noData] ${key}: the backup has no data of this disk`);
    if (volid === undefined) continue;
    const { size } = await storage.info(volid);
    file = replaceVolume(driver.config, file, lost, volid, size > 0 ? formatSize(size) : undefined);
  }
  for (const { volid } of created)
    if (![file, present.file].some((config) => driver.config.referencesVolume(config, volid)))
      await storage.remove(volid, 'created-by-task');
  const generated = await restorer.recreateLostDrives?.(
    services,
    vmid,
    file.properties,
    request.targetStorage,
    task,
  );
  const properties: Record<string, string> = { ...file.properties, ...generated };
  // A new generation ID tells the guest that it has been reverted to an earlier state.
  if (properties.vmgenid !== undefined && properties.vmgenid !== '0') properties.vmgenid = randomUUID();
  // After the commit no disk is missing, so the next run would not come back to convert those of a template.
  const args = { vmid, volumes: created.map(({ volid }) => volid).join('\n') };
  const conversion = properties.template === '1' ? { name: convertRestoredUndo, args } : undefined;
  if (conversion) task.undo(conversion.name, args);
  // The disks have counted toward the quota all along.
  await writeGuest(store, present, { ...file, properties }, task.user, { recordsFact: true });
  task.keep(conversion);
  if (restoringFrom) await updateBackupState(store, vmid, { restoringFrom: undefined });
}

/** The plan may be hours old when the guest's turn comes. */
async function assertStillMissing(
  services: GuestServices,
  guest: LocalGuest,
  { disks, targetStorage }: DiskRestoreRequest,
): Promise<void> {
  assertIdle(services, guest);
  const missing = await missingDisks(services, guest, { targetStorage, warn() {} });
  if (disks.every((disk) => missing.some(({ key, volid }) => key === disk.key && volid === disk.volid)))
    return;
  throw new RyokanError(
    'state',
    msg`[diskRecovery.changed] the disks of the guest have changed since the plan. Run the restore again`,
  );
}

const isKnownLost = async (services: GuestServices, volid: string): Promise<boolean> =>
  (await isLost(services, volid)) && !(await findAbsentMount(services, parseVolumeId(volid).storage));

/** Drops lost unused disks, the snapshots of which nothing is left, and saved memory, which fits only the lost disks. */
async function withoutLostVolumes(
  services: GuestServices,
  { config }: GuestDriver,
  present: GuestConfigFile,
  task: TaskContext,
): Promise<GuestConfigFile> {
  const {
    lock: _lock,
    vmstate: _vmstate,
    runningcpu: _cpu,
    runningmachine: _machine,
    ...awake
  } = present.properties;
  let file = present.properties.lock === 'suspended' ? { ...present, properties: awake } : present;
  for (const { key, volid } of volumesIn(file.properties, config))
    if (config.unusedKeys.includes(key) && (await isKnownLost(services, volid)))
      file = dropVolume(config, file, volid);
  for (const [name, section] of Object.entries(present.snapshots)) {
    const lost = await Promise.all(
      attachedVolumesIn(section, config).map(({ volid }) => isKnownLost(services, volid)),
    );
    if (!lost.includes(true)) continue;
    if (lost.includes(false))
      task.warn(
        msg`[diskRecovery.snapshotPartlyLost] The snapshot '${name}' has lost some of its disks and cannot be rolled back to. Remove it with --force.`,
      );
    else {
      file = withoutSnapshot(file, name);
      task.log(msg`[diskRecovery.snapshotLost] the snapshot '${name}' was lost with its disks`);
    }
  }
  return file;
}

/** Tells a damaged backup from a failed target or connection, by reading the backup without writing anything. */
export async function isBackupDamaged(
  services: GuestServices,
  request: DiskRestoreRequest,
  task: TaskContext,
): Promise<boolean> {
  const { volid } = request.backup;
  task.log(msg`[diskRecovery.verifying] checking whether '${volid}' is damaged`);
  if (isDeduplicated(volid))
    return findDamagedParts(services, volid, task).then(
      (parts) => parts.length > 0,
      () => false,
    );
  let isDamaged = false;
  await restoreVolumes(services, request, task, async (plan) => {
    await plan.verify().catch((error: unknown) => {
      isDamaged = error instanceof RyokanError ? error.code === 'failed' : error instanceof ExecError;
    });
    throw new Error('the check must not allocate volumes');
  }).catch(() => {});
  return isDamaged;
}
