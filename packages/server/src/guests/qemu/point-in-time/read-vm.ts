/**
 * Opens a VM's disks for a backup to any target. A stopped VM is read directly, and a running VM through a
 * point-in-time view.
 */
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { configForBackup, deviceOf } from '../../../backup/vm/disk-map.ts';
import type { VmaFile } from '../../../backup/vma/layout.ts';
import { guestFirewall } from '../../../network/firewall/documents.ts';
import { withImage } from '../../../storage/images/image-server.ts';
import type { NbdClient } from '../../../storage/nbd/client.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { GuestDisk } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { readGuest } from '../../core/guest-store.ts';
import { resumeUndo } from '../copy/copy-undos.ts';
import { disksOf } from '../copy/guest-disks.ts';
import { parseDrive } from '../drive-value.ts';
import { whilePaused } from '../lifecycle/pause.ts';
import { isRunning } from '../lifecycle/process.ts';
import { startVm } from '../lifecycle/start.ts';
import { hasIoThreads, withCopiedDisks } from './copied-disks.ts';
import type { Tracking } from './dirty-bitmaps.ts';
import { type DirectImage, withFleecing } from './fleecing.ts';

export type BackupMode = 'snapshot' | 'suspend' | 'stop';

export interface ReadVmOptions {
  readonly mode: BackupMode;
  /**
   * True if the guest was shut down for this backup. It is restarted as soon as the point in time is
   * captured.
   */
  readonly restart: boolean;
  /** Storage for the fleecing images, which hold the blocks that the guest overwrites. */
  readonly scratch: string;
  readonly tracking?: Tracking | undefined;
  /** I/O priority of the helper programs that read disks. It does not apply to the VM's QEMU process. */
  readonly ionice?: number;
  /** Disks to read. Defaults to the disks included in backups. */
  readonly disks?: readonly GuestDisk[];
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
  /** `qemu-server.conf`, plus the firewall rules if there are any. */
  readonly files: readonly VmaFile[];
}

/** Splits a VM's disks into those included in backups and those excluded with backup=0. */
export function disksInBackup(properties: Readonly<Record<string, string>>): {
  readonly included: readonly GuestDisk[];
  readonly excluded: readonly GuestDisk[];
} {
  const disks = disksOf(properties);
  const isIncluded = ({ key }: GuestDisk) => parseDrive(key, properties[key] ?? '').backup !== false;
  return { included: disks.filter(isIncluded), excluded: disks.filter((disk) => !isIncluded(disk)) };
}

/** Passes the disks and config files to back up to `work`. The caller must hold the guest lock. */
export async function readVm(
  services: GuestServices,
  vmid: number,
  options: ReadVmOptions,
  task: TaskContext,
  work: (content: VmContent) => Promise<void>,
): Promise<void> {
  const { file } = readGuest(services.store, 'qemu', services.settings.node, vmid);
  const { included, excluded } = options.disks
    ? { included: options.disks, excluded: [] }
    : disksInBackup(file.properties);
  for (const { key, volid } of included)
    task.log(msg('backup.diskIncluded')`include disk '${key}' '${volid}'`);
  for (const { key, volid } of excluded)
    task.log(msg('backup.diskExcluded')`exclude disk '${key}' '${volid}' (backup=no)`);
  const write = async (open: OpenDisk) =>
    work({ disks: included, open, files: await filesOf(services, vmid, included) });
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
  const needsDiskCopies = hasIoThreads(services, vmid);
  if (restart && !needsDiskCopies) {
    task.log(msg('backup.startsAgainEarly')`starting the guest again; its backup goes on`);
    await startVm(services, vmid, { skiplock: true, paused: true }, task);
  }
  if (!isRunning(services.paths, vmid)) return write(fromVolume);
  const held = included.filter(({ key }) => key !== 'tpmstate0');
  if (needsDiskCopies) {
    return withCopiedDisks(services, vmid, held, scratch, task, (volumes) =>
      write((disk, work) => fromVolume({ ...disk, volid: volumes.get(disk.key) ?? disk.volid }, work)),
    );
  }
  const hold: Parameters<typeof withFleecing>[3]['hold'] = async (qmp, begin) => {
    if (!restart) return whilePaused(qmp, () => task.undo(resumeUndo, { vmid }), begin);
    await begin();
    await qmp.execute('cont');
  };
  const fleecingOptions = { scratch, tracking, ...(mode === 'snapshot' ? {} : { hold }) };
  await withFleecing(services, vmid, held, fleecingOptions, task, (open) =>
    write(async (disk, work) => {
      if (disk.key === 'tpmstate0') return fromVolume(disk, work);
      const held = await open(disk.key);
      try {
        await work(held.disk, held.changes, held.direct);
      } finally {
        held.disk.close();
        held.changes?.close();
      }
    }),
  );
}

async function filesOf(
  services: GuestServices,
  vmid: number,
  disks: readonly GuestDisk[],
): Promise<VmaFile[]> {
  const { file } = readGuest(services.store, 'qemu', services.settings.node, vmid);
  const map = [];
  for (const { key, volid } of disks) {
    const { format } = await services.storage.info(volid);
    map.push({ key, device: deviceOf(key), storage: parseVolumeId(volid).storage, format });
  }
  const firewall = services.store.get(guestFirewall(vmid))?.text;
  return [
    { name: 'qemu-server.conf', data: Buffer.from(configForBackup(file.properties, map)) },
    ...(firewall === undefined ? [] : [{ name: 'qemu-server.fw', data: Buffer.from(firewall) }]),
  ];
}
