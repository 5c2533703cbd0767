/** Takes the snapshot or backup before an image update, and returns the container to it. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { backupRun } from '@ryokan/api/methods/backup/backup.ts';
import { lxcMountKeys } from '@ryokan/api/schema/lxc-config.ts';
import { msg } from '@ryokan/api/text.ts';
import { guestJobOptions } from '../../../backup/core/guest-job.ts';
import { backupState } from '../../../backup/core/guest-state.ts';
import type { BackupServices } from '../../../backup/core/services.ts';
import { withBackup } from '../../../backup/core/source.ts';
import { strategyFor } from '../../../backup/strategies.ts';
import type { ConfigProperties, GuestConfigFile } from '../../../guests/core/config/config-file.ts';
import { settleCopyUndo } from '../../../guests/core/copy/undo-names.ts';
import { allocateCopyTarget, assertSpaceForCopies, planCopy } from '../../../guests/core/copy/volume-copy.ts';
import { addUnused, dropVolume, moveToVolume } from '../../../guests/core/copy/volume-switch.ts';
import { guestLock } from '../../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { updateGuestConfigFile } from '../../../guests/core/guest-store.ts';
import { removeDroppedVolumes } from '../../../guests/core/owned-volumes.ts';
import { recordVolumeSize, reserveConfig } from '../../../guests/core/quota/reserve.ts';
import type { SnapshotMark } from '../../../guests/core/snapshots/marks.ts';
import { rollbackGuest } from '../../../guests/core/snapshots/rollback.ts';
import { takeSnapshot } from '../../../guests/core/snapshots/snapshot.ts';
import { loadLocalGuest } from '../../../guests/guest.ts';
import type { UpdateRecord } from '../../../guests/image-update-record.ts';
import { lxcDriver } from '../../../guests/lxc/driver.ts';
import { parseVolume, volumeKind } from '../../../guests/lxc/volumes/volume-value.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { RateLimit } from '../../../util/rate-limit.ts';
import type { LaunchTask } from '../../steps.ts';
import { restorePointName } from '../../update/steps.ts';

export type UpdateServices = GuestServices & Pick<BackupServices, 'access'>;

const rules = lxcDriver.config;

export const imageOptions = ['oci-config', 'oci-image'];

export const propertiesOf = (services: GuestServices, vmid: number): ConfigProperties =>
  loadLocalGuest(services, 'lxc', vmid).config.properties;

/** Returns the mount points that the program can write to. */
const writableMounts = (properties: ConfigProperties) =>
  lxcMountKeys.flatMap((key) => {
    const value = properties[key] === undefined ? undefined : parseVolume(key, properties[key]);
    return value && !value.ro ? [{ key, value }] : [];
  });

const isBackedUp = ({ value }: ReturnType<typeof writableMounts>[number]): boolean =>
  volumeKind(value) === 'volume' && value.backup !== false;

/** Returns the volumes that `goBack` copies or restores. */
export const mountsToCopy = (properties: ConfigProperties, usesBackup: boolean, keepsData: boolean) =>
  writableMounts(properties)
    .filter((mount) => (usesBackup ? isBackedUp(mount) : keepsData))
    .flatMap(({ key, value }) => (volumeKind(value) === 'volume' ? [{ key, volid: value.volume }] : []));

/** Returns the parameters of the backup, or undefined if a snapshot is taken instead. */
export async function plannedBackup(
  services: UpdateServices,
  vmid: number,
  storage: string | undefined,
  user: string,
) {
  // `remove` is off, so that this backup does not displace those of a job.
  const backup = () =>
    ({
      ...guestJobOptions(services, { vmid, user, storage, isRestorePoint: true }),
      vmid: String(vmid),
      mode: 'stop',
      remove: false,
      ...(storage ? { storage } : {}),
    }) as const;
  if (storage !== undefined) return backup();
  try {
    await lxcDriver.snapshots.assertSnapshotsSupported(services, vmid, propertiesOf(services, vmid));
    return undefined;
  } catch (error) {
    if (error instanceof RyokanError && error.code === 'unsupported') return backup();
    throw error;
  }
}

/** The container must be stopped. */
export async function takeRestorePoint(
  services: UpdateServices,
  vmid: number,
  storage: string | undefined,
  task: LaunchTask,
  mark?: SnapshotMark,
): Promise<Pick<UpdateRecord, 'snapshot' | 'backup'>> {
  const backup = await plannedBackup(services, vmid, storage, task.user);
  if (!backup) {
    const name = restorePointName(loadLocalGuest(services, 'lxc', vmid).config.snapshots);
    await takeSnapshot(services, lxcDriver, vmid, { name, mark }, task);
    return { snapshot: name };
  }
  for (const { key } of writableMounts(propertiesOf(services, vmid)).filter((mount) => !isBackedUp(mount)))
    task.log(
      msg`[application.notInBackup] ${key} is not in the backup. If the update goes back, it keeps the changes of the new program`,
    );
  const before = backupState(services.store, vmid).backup?.volume;
  await task.step(backupRun, backup);
  const volume = backupState(services.store, vmid).backup?.volume;
  if (volume !== undefined && volume !== before) return { backup: volume };
  throw new RyokanError(
    'failed',
    msg`[application.noBackup] CT ${vmid} was not backed up, so its image was not updated. See the task log`,
  );
}

/**
 * Returns the stopped container to its previous image, and its volumes to their state before the update. The previous
 * program may be unable to read what the new one has written, but that can be all there is of recent work, so it is
 * kept in unused volumes. The new root becomes an unused volume too. The last step changes `rootfs`, so that a
 * resumed update can tell whether this has completed.
 */
export async function goBack(
  services: GuestServices,
  record: UpdateRecord,
  task: TaskContext,
): Promise<void> {
  const { vmid, snapshot } = record;
  if (snapshot === undefined)
    return guestLock(services, 'lxc', vmid, task, () => restoreBackup(services, record, task));
  if (record.keepsData) await guestLock(services, 'lxc', vmid, task, () => keepCopies(services, vmid, task));
  await rollbackGuest(services, lxcDriver, vmid, snapshot, task, { permanent: true });
}

const keptData = (key: string, volid: string) =>
  msg`[application.dataKept] ${key}: the data as the new program left it is in the unused volume '${volid}'`;

/** A rollback discards the present state of the volumes. */
async function keepCopies(services: GuestServices, vmid: number, task: TaskContext): Promise<void> {
  for (const { key, value } of writableMounts(propertiesOf(services, vmid))) {
    if (volumeKind(value) !== 'volume') continue;
    const plan = await planCopy(services, lxcDriver, { key, volid: value.volume }, {});
    await assertSpaceForCopies(services, [plan]).catch((cause: unknown) => {
      throw new RyokanError(
        'no-space',
        msg`[application.cannotKeepData] a rollback would discard the new data of ${key}: ${textOf(cause)}`,
        { cause },
      );
    });
    const copy = await allocateCopyTarget(services, plan, vmid, task, (volid) =>
      task.undo(settleCopyUndo, { vmid, volid }),
    );
    await lxcDriver.volumes.fill(services, vmid, plan, copy, {
      signal: task.signal,
      onProgress: (fraction) => task.progress(fraction, msg`[storage.copying] copying ${key}`),
    });
    await recordVolumeSize(services, vmid, copy.volid);
    await updateGuestConfigFile(services, vmid, task.user, (file) => addUnused(rules, file, copy.volid), {
      recordsFact: true,
    });
    task.keep();
    task.log(keptData(key, copy.volid));
  }
}

/** The previous root is still there, so only the mount points are taken from the backup. */
async function restoreBackup(
  services: GuestServices,
  record: UpdateRecord,
  task: TaskContext,
): Promise<void> {
  const { vmid, oldRoot, newRoot, previous, backup = '', keepsData } = record;
  const present = propertiesOf(services, vmid);
  const mounts = writableMounts(present).filter(isBackedUp);
  const restored = mounts.length === 0 ? {} : await restoreVolumes(services, vmid, backup, present, task);
  const replacements = mounts.flatMap(({ key, value }) => {
    const to = rules.volumeOf(key, restored[key] ?? '');
    return to === undefined || to === value.volume ? [] : [{ key, from: value.volume, to }];
  });
  const change = (file: GuestConfigFile) => {
    let next = moveToVolume(rules, dropVolume(rules, file, oldRoot), newRoot, oldRoot);
    for (const { from, to } of replacements) {
      next = moveToVolume(rules, next, from, to);
      if (!keepsData) next = dropVolume(rules, next, from);
    }
    return withImageOptions(next, previous);
  };
  await updateGuestConfigFile(services, vmid, task.user, change, { recordsFact: true });
  task.keep();
  if (keepsData) for (const { key, from } of replacements) task.log(keptData(key, from));
  const { config } = loadLocalGuest(services, 'lxc', vmid);
  const spare = [
    ...rules.disksOf(restored).map(({ volid }) => volid),
    ...replacements.map(({ from }) => from),
  ];
  await removeDroppedVolumes(
    services,
    vmid,
    spare.filter((volid) => !rules.referencesVolume(config, volid)),
    task,
    { bypassesTrash: true },
  );
}

/** Restores into new volumes and returns the config that has them. The container's own config is not changed. */
async function restoreVolumes(
  services: GuestServices,
  vmid: number,
  backup: string,
  present: ConfigProperties,
  task: TaskContext,
): Promise<ConfigProperties> {
  await reserveConfig(services.store, vmid, present, { restarts: true });
  // `isolated` leaves out the hook script and the node's directories. The raw lines have the ID mapping.
  const changes: ConfigProperties = present.lxc === undefined ? {} : { lxc: present.lxc };
  const options = {
    storage: undefined,
    limit: new RateLimit(undefined),
    unique: false,
    isolated: true,
    changes,
  };
  const { config } = await withBackup(services.storage, backup, (source) =>
    strategyFor(source).restorer.restoreVolumes(services, vmid, { ...options, source }, task),
  );
  return config.properties;
}

export function withImageOptions(file: GuestConfigFile, options: ConfigProperties): GuestConfigFile {
  const others = Object.entries(file.properties).filter(([key]) => !imageOptions.includes(key));
  return { ...file, properties: { ...Object.fromEntries(others), ...options } };
}
