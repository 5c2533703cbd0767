/**
 * Provides a point-in-time view of a running VM whose disks use an I/O thread. QEMU 7.2 fails an assertion
 * and crashes the guest if such a disk gets a copy-before-write filter or is exported over NBD. As a
 * workaround, QEMU copies all disks to temporary images at the same point in time, and the backup reads these
 * images. Until the backup ends, the images take as much space as the data on the disks.
 */
import { join } from 'node:path';
import { textOf } from '@ryokan/api/errors.ts';
import { minIoThreadBackupQemu } from '@ryokan/api/schema/qemu-drive.ts';
import { msg } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { allocateCopyTarget, assertSpaceForCopies, planCopy } from '../../core/copy/volume-copy.ts';
import type { DiskCopy, GuestDisk } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { readGuest } from '../../core/guest-store.ts';
import { configuredDrives } from '../command-line/drive-options.ts';
import { requireQemuConfig } from '../config.ts';
import { copyLive } from '../copy/live-clone.ts';
import { qemuDriver } from '../driver.ts';
import { withQmpIfRunning } from '../lifecycle/power.ts';
import { qemuVersion } from '../qemu-facts.ts';

/** Returns whether the VM needs the workaround, which rules out incremental backups and replication. */
export async function needsDiskCopies(services: GuestServices, vmid: number): Promise<boolean> {
  if (!hasIoThreads(services, vmid)) return false;
  // Ask the running QEMU, which is older than the installed one after an upgrade of the host.
  const major = await withQmpIfRunning(services, vmid, async (qmp) =>
    qmp
      ? qmp.greeting.version.qemu.major
      : (await qemuVersion(join(services.paths.run, 'qemu-version'))).major,
  );
  return major < minIoThreadBackupQemu;
}

function hasIoThreads(services: GuestServices, vmid: number): boolean {
  const { file } = readGuest(services.store, 'qemu', services.settings.node, vmid);
  return configuredDrives(requireQemuConfig(file.properties, vmid)).some(({ options }) => options.iothread);
}

/**
 * Copies the disks and passes the volume IDs of the copies to `work`, by disk key. The copies are removed
 * afterward.
 */
export async function withCopiedDisks(
  services: GuestServices,
  vmid: number,
  disks: readonly GuestDisk[],
  storage: string,
  task: TaskContext,
  work: (copies: ReadonlyMap<string, string>) => Promise<void>,
): Promise<void> {
  const plans = [];
  for (const disk of disks) plans.push(await planCopy(services, qemuDriver, disk, { storage }));
  await assertSpaceForCopies(services, plans);
  const copies: DiskCopy[] = [];
  try {
    task.log(
      msg`[backup.copiesFirst] a disk has an I/O thread: copying all disks to storage '${storage}' first`,
    );
    for (const plan of plans) {
      const undo = (volid: string) => task.undo('volume.remove', { volid });
      copies.push({ plan, target: await allocateCopyTarget(services, plan, vmid, task, undo) });
    }
    await copyLive(services, vmid, copies, undefined, task);
    await work(new Map(copies.map(({ plan, target }) => [plan.key, target.volid])));
  } finally {
    for (const { target } of copies)
      await services.storage
        .remove(target.volid, 'created-by-task')
        .catch((error) => task.warn(textOf(error)));
  }
}
