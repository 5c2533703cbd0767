/** Handles the snapshots of a guest when a backup is restored over it. */
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { serializeConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { driverOf, hasSnapshot } from '../../guests/core/snapshots/operations.ts';
import { keepsSnapshots } from '../../storage/core/volumes.ts';
import { mayBelongToOriginal } from '../../storage/deletion/guest-volumes.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { isOwnedBy, type Replacement, volumesIn } from '../core/replaced-volumes.ts';
import type { BackupStrategy } from '../core/strategy.ts';

/** Returns the parts of the replaced guest's snapshots that are on volumes which stay attached. */
export function snapshotsOnRetained(
  { driver }: BackupStrategy,
  vmid: number,
  { before, restored }: Pick<Replacement, 'before' | 'restored'>,
): { readonly snapshot: string; readonly key: string; readonly volid: string }[] {
  const attached = new Set(
    volumesIn(driver, restored.properties).flatMap(({ volid }) => (isOwnedBy(volid, vmid) ? volid : [])),
  );
  return Object.entries(before.snapshots).flatMap(([snapshot, section]) =>
    volumesIn(driver, section).flatMap((disk) => (attached.has(disk.volid) ? { snapshot, ...disk } : [])),
  );
}

/**
 * Returns the config that the trash keeps. Its snapshots omit the volumes from which `removeOldSnapshots` removes
 * them, or a rollback would fail, or use a later snapshot of the same name.
 */
export function configForTrash(
  strategy: BackupStrategy,
  vmid: number,
  replacement: Replacement,
): string | undefined {
  const lost = snapshotsOnRetained(strategy, vmid, replacement);
  if (lost.length === 0) return undefined;
  const snapshots = Object.entries(replacement.before.snapshots).map(([name, section]) => {
    const isKept = ([key]: [string, string]) =>
      !lost.some((part) => part.snapshot === name && part.key === key);
    return [name, Object.fromEntries(Object.entries(section).filter(isKept))] as const;
  });
  return serializeConfigFile(
    { ...replacement.before, snapshots: Object.fromEntries(snapshots) },
    strategy.driver.type,
  );
}

/**
 * Removes the replaced guest's snapshots from the volumes that stay attached. They would otherwise block new snapshots
 * of the same name. Volumes that become unused disks keep theirs, as do those that the original node may use.
 */
export async function removeOldSnapshots(
  services: GuestServices,
  strategy: BackupStrategy,
  vmid: number,
  replacement: Replacement,
  task: Pick<TaskContext, 'log' | 'warn'>,
): Promise<void> {
  for (const { snapshot, volid } of snapshotsOnRetained(strategy, vmid, replacement)) {
    try {
      if (await mayBelongToOriginal(services, volid)) continue;
      const { driver: storageDriver, name } = await driverOf(services, volid);
      const { format } = await storageDriver.info(name);
      if (!keepsSnapshots(storageDriver.capabilities, format)) continue;
      if (!(await hasSnapshot(services, volid, snapshot))) continue;
      task.log(
        msg`[trash.snapshotNotKept] deleting snapshot '${snapshot}' of '${volid}' permanently, because the volume stays attached`,
      );
      await storageDriver.snapshotDelete(name, snapshot);
    } catch (error) {
      task.warn(msg`[snapshot.kept] failed to remove the snapshot of '${volid}': ${textOf(error)}`);
    }
  }
}
