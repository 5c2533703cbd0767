/**
 * Opens a VM's disks for a backup to any target. A stopped VM is read directly, and a running VM through a
 * point-in-time view.
 */
import { qemuVolumeKeys } from '@ryokan/api/schema/qemu-config.ts';
import { msg } from '@ryokan/api/text.ts';
import { withImage } from '../../../storage/images/image-server.ts';
import type { NbdClient } from '../../../storage/images/nbd/client.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { GuestDisk } from '../../core/driver.ts';
import type { GuestLock } from '../../core/guest-lock.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { readGuest } from '../../core/guest-store.ts';
import { applyPending } from '../config-change.ts';
import { resumeUndo } from '../copy/copy-undos.ts';
import { outdatedEfiDisk } from '../firmware/upgrade-efi-disk.ts';
import { whilePaused } from '../lifecycle/pause.ts';
import { isRunning } from '../lifecycle/process.ts';
import { startVm } from '../lifecycle/start.ts';
import { advanceSavedBitmaps } from '../saved-bitmaps/records.ts';
import { needsDiskCopies, withCopiedDisks } from './copied-disks.ts';
import type { Tracking } from './dirty-bitmaps.ts';
import { type DirectImage, withFleecing } from './fleecing.ts';
import type { FleecingPlaces } from './fleecing-targets.ts';
import type { ChunkOrder } from './overwrite-buffer.ts';

export interface ReadVmOptions extends FleecingPlaces {
  /** In every mode except `snapshot`, the VM is paused while the point in time is captured. */
  readonly mode: 'snapshot' | 'suspend' | 'stop';
  /**
   * True if the guest was shut down for this backup. It is restarted as soon as the point in time is
   * captured, unless it has to stay stopped. The caller then starts it after the backup.
   */
  readonly restart: boolean;
  /** In the mode `snapshot`, captures the point in time without freezing the file systems. */
  readonly skipsFreeze?: boolean | undefined;
  readonly tracking?: Tracking | undefined;
  /** I/O priority of the helper programs that read disks. It does not apply to the VM's QEMU process. */
  readonly ionice?: number;
  readonly disks: readonly GuestDisk[];
  /** Disks with `backup=0`, which are only listed in the task log. */
  readonly excluded?: readonly GuestDisk[];
}

/**
 * Opens a disk and passes it to `work`. If `changes` is present, its extents report the changes since the
 * last backup.
 */
export type OpenDisk = (
  disk: GuestDisk,
  work: (client: NbdClient, changes?: NbdClient, direct?: DirectImage) => Promise<void>,
) => Promise<void>;

export interface VmContent {
  readonly disks: readonly GuestDisk[];
  readonly open: OpenDisk;
  /** The read order of each disk without a fleecing image, by key. Guest writes wait until these disks are read. */
  readonly orders?: ReadonlyMap<string, ChunkOrder> | undefined;
}

/** Makes the disks readable while `work` runs. */
export async function readVm(
  services: GuestServices,
  lock: GuestLock,
  options: ReadVmOptions,
  task: TaskContext,
  work: (content: VmContent) => Promise<void>,
): Promise<void> {
  const { vmid } = lock;
  const { disks, excluded = [] } = options;
  for (const { key, volid } of disks) task.log(msg`[backup.diskIncluded] include disk '${key}' '${volid}'`);
  for (const { key, volid } of excluded)
    task.log(msg`[backup.diskExcluded] exclude disk '${key}' '${volid}' (backup=no)`);
  const write = (open: OpenDisk, orders?: VmContent['orders']) => work({ disks, open, orders });
  const fromVolume: OpenDisk = async ({ volid }, work) => {
    const image = await services.storage.imageSource(volid);
    // The image may be in use, because the TPM process writes its state a few times a day.
    const inUse = isRunning(services.paths, vmid);
    const { signal } = task;
    const undo = task.undo.bind(task);
    const { ionice } = options;
    await withImage(image, { name: volid, run: services.paths.run, signal, undo, inUse, ionice }, work);
  };
  const { scratch, mode, restart, tracking } = options;
  const copiesFirst = await needsDiskCopies(services, vmid);
  if (restart && !copiesFirst && !startChangesDisks(services, vmid)) {
    task.log(msg`[backup.startsAgainEarly] starting the guest again; its backup goes on`);
    await restartPaused(services, lock, task);
  }
  if (!isRunning(services.paths, vmid)) {
    await write(fromVolume);
    if (tracking) await advanceSavedBitmaps(services, vmid, disks, tracking);
    return;
  }
  const held = disks.filter(({ key }) => key !== 'tpmstate0');
  if (copiesFirst) {
    return withCopiedDisks(services, vmid, held, scratch, task, (volumes) =>
      write((disk, work) => fromVolume({ ...disk, volid: volumes.get(disk.key) ?? disk.volid }, work)),
    );
  }
  const hold: Parameters<typeof withFleecing>[3]['hold'] = async (qmp, begin) => {
    if (mode === 'snapshot') return begin();
    if (!restart) return whilePaused(qmp, () => task.undo(resumeUndo, { vmid }), begin);
    await begin();
    await qmp.execute('cont');
  };
  const fleecingOptions = {
    scratch,
    prefersOwnStorage: options.prefersOwnStorage,
    fleecingStorages: options.fleecingStorages,
    tracking,
    ...(mode === 'snapshot' && !options.skipsFreeze ? {} : { hold }),
  };
  await withFleecing(services, vmid, held, fleecingOptions, task, (open, orders) =>
    write(async (disk, work) => {
      if (disk.key === 'tpmstate0') return fromVolume(disk, work);
      const held = await open(disk.key);
      try {
        await work(held.disk, held.changes, held.direct);
      } finally {
        held.disk.close();
        held.changes?.close();
      }
    }, orders),
  );
}

/**
 * Starts the VM paused. The undo steps of a start kill QEMU, so the task only gets them if the start fails. Otherwise a
 * backup that fails later would cut the power of a guest that is in service again.
 */
async function restartPaused(services: GuestServices, lock: GuestLock, task: TaskContext): Promise<void> {
  const steps: Parameters<TaskContext['undo']>[] = [];
  const undo: TaskContext['undo'] = (...step) => void steps.push(step);
  task.undo(resumeUndo, { vmid: lock.vmid });
  try {
    await startVm(services, lock, { skiplock: true, paused: true }, { ...task, undo });
  } catch (error) {
    for (const step of steps) task.undo(...step);
    throw error;
  }
}

/** Returns true if the VM would start with other disks or disk options than those that the backup was planned for. */
function startChangesDisks({ store, settings }: GuestServices, vmid: number): boolean {
  const { file } = readGuest(store, 'qemu', settings.node, vmid);
  const due = applyPending(file).properties;
  return (
    qemuVolumeKeys.some((key) => due[key] !== file.properties[key]) || outdatedEfiDisk(due) !== undefined
  );
}
