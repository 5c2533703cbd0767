/**
 * Lets a VM run directly from a deduplicated backup. Its disks are empty overlays backed by the backup, which this
 * process serves over NBD. QEMU reads from the backup any block that is not in the overlay yet.
 */

import type { GuestServices } from '../../guests/core/guest-services.ts';
import { allowQemu } from '../../guests/qemu/confinement/vm-process.ts';
import { qemuRunPaths } from '../../guests/qemu/run-paths.ts';
import type { StoredBackup } from '../../storage/datastore/datastore.ts';
import type { StoredDisk } from '../../storage/datastore/stored-disk.ts';
import { NbdServer } from '../../storage/images/nbd/server.ts';
import { createImage } from '../../storage/images/qemu-img.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { RestoredGuest, RestoreOptions } from '../core/strategy.ts';
import { type NewDisk, restoreVmDisks } from './restore-vm.ts';
import { diskIn, disksIn } from './stored-disks.ts';

/** Creates the overlays and runs `work` while the backup is being served. The caller must hold the guest lock. */
export async function withOverlays<T>(
  services: GuestServices,
  vmid: number,
  options: RestoreOptions & { readonly source: StoredBackup },
  task: TaskContext,
  work: (restored: RestoredGuest, disks: readonly NewDisk[]) => Promise<T>,
): Promise<T> {
  return whileServed(services, vmid, options.source, async (socket) => {
    const disks: NewDisk[] = [];
    const layOver = async (disk: NewDisk) => {
      const image = await services.storage.path(disk.volid);
      const nbd = { driver: 'nbd', export: disk.device, server: { type: 'unix', path: socket } };
      const backing = {
        file: `json:${JSON.stringify({ driver: 'raw', file: nbd })}`,
        format: 'raw',
      } as const;
      const { size } = await services.storage.info(disk.volid);
      // Recreate the image in place. The storage may have preallocated its clusters, which would hide the backup.
      await createImage(image, { format: 'qcow2', size, backing, subclusters: false });
      disks.push(disk);
    };
    return work(await restoreVmDisks(services, vmid, { ...options, layOver }, task), disks);
  });
}

/** Serves the disks of a backup while `work` runs, on the socket that the VM's overlays refer to. */
export async function whileServed<T>(
  { paths }: GuestServices,
  vmid: number,
  source: StoredBackup,
  work: (socket: string) => Promise<T>,
): Promise<T> {
  const served = new Map<string, StoredDisk>();
  for (const device of disksIn(source).keys()) served.set(device, await diskIn(source, device));
  const socket = qemuRunPaths(paths, vmid).restore;
  const server = await NbdServer.listen(socket, served);
  try {
    // A QEMU that is running already reconnects to the new socket.
    await allowQemu(paths, vmid, [['write', socket]]);
    return await work(socket);
  } finally {
    server.close();
  }
}
