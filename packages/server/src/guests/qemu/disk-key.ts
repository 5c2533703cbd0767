/**
 * Passes the key for a VM's encrypted disks to QEMU without exposing it in a command line, a log or a
 * persistent file.
 */
import { chownSync, closeSync, mkdirSync, openSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { parseVolumeId, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { keyId } from '../../storage/images/disk-keys.ts';
import { stagingPath } from '../../storage/sources/uploads/staging.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { type QmpClient, QmpError } from './qmp/client.ts';

/** Returns the file descriptor of an unlinked file that contains the key. The caller must close it. */
export async function openDiskKey(
  { storage, paths }: GuestServices,
  vmid: number,
  user: { readonly uid: number; readonly gid: number },
): Promise<number> {
  const key = await storage.diskKey(vmid);
  const folder = join(paths.run, 'disk-keys');
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const path = stagingPath(folder);
  const file = openSync(path, 'wx', 0o600);
  try {
    writeSync(file, key);
    // QEMU reopens the file as the account that VMs run as.
    chownSync(path, user.uid, user.gid);
    return openSync(path, 'r');
  } finally {
    closeSync(file);
    rmSync(path);
  }
}

/** Adds the encryption key of a volume to a running QEMU. Does nothing for an unencrypted volume. */
export async function addDiskKey(services: GuestServices, qmp: QmpClient, volid: string): Promise<void> {
  const volume = parseVolumeName(parseVolumeId(volid).name);
  if (volume.format !== 'luks' || volume.vmid === undefined) return;
  const data = await services.storage.diskKey(volume.vmid);
  try {
    await qmp.execute('object-add', { 'qom-type': 'secret', id: keyId(volume.vmid), data });
  } catch (error) {
    // A duplicate means that the key was already added for another disk.
    if (!(error instanceof QmpError) || !/duplicate/.test(error.message)) throw error;
  }
}
