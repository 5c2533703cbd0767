/** Locates and stops the virtiofsd processes of a VM. See virtiofs.ts for how they are started. */
import { qemuVirtiofsKeys } from '@ryokan/api/schema/qemu-config.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { type HelperFiles, stopHelper } from './helper-process.ts';

/** Paths of virtiofsd on Debian 13, and of the older implementation bundled with QEMU on Debian 12. */
export const virtiofsdProgram = '/usr/libexec/virtiofsd';
export const olderVirtiofsdProgram = '/usr/lib/qemu/virtiofsd';

export function virtiofsFiles(paths: DataPaths, vmid: number, key: string): HelperFiles {
  const socket = qemuRunPaths(paths, vmid).virtiofs(key);
  return { socket, pidFile: `${socket}-pid` };
}

/**
 * Stops the VM's virtiofsd processes after its QEMU has exited and removes their files. Idempotent, and safe
 * to call for a VM without shares.
 */
export async function stopVirtiofs(paths: DataPaths, vmid: number): Promise<void> {
  await Promise.all(qemuVirtiofsKeys.map((key) => stopHelper(virtiofsFiles(paths, vmid, key))));
}
