/** Keeps the key of a Ceph storage, which opens the disks of all guests, away from the QEMU of a VM. */
import { readFile } from 'node:fs/promises';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../../host/files.ts';
import { finding, type HealthCheck } from '../../../host/health-check.ts';
import { isLabNode } from '../../../host/node-settings.ts';
import type { QemuBlockSource } from '../../../storage/core/block-layers.ts';
import { isOn } from '../../../storage/core/config/storage-config.ts';
import type { DeviceNeed } from '../../../storage/core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { runningVms, vmProcess } from '../lifecycle/process.ts';

/**
 * Returns the source with which the QEMU of a VM opens a volume. `source` is the one for the node's own tools, which keep
 * using librbd because it reports the holes of an image.
 */
export async function keylessSource(
  services: Pick<GuestServices, 'storage' | 'settings'>,
  volid: string,
  source: QemuBlockSource,
  need: DeviceNeed = 'preferred',
): Promise<QemuBlockSource> {
  // The nodes of a lab share one kernel, and would take each other's mappings for their own.
  if (source.driver !== 'rbd' || isLabNode(services.settings)) return source;
  const { storage, name } = parseVolumeId(volid);
  const device = await (await services.storage.driver(storage)).mapDevice?.(name, need);
  // librbd takes no file locks either, so two VMs that share a disk still start.
  return device ? { ...device, locking: 'off' } : source;
}

/** QEMU loads this module for its first Ceph image and keeps it, as it may keep the key in its memory. */
async function hasUsedLibrbd(pid: number): Promise<boolean> {
  try {
    return (await readFile(`/proc/${pid}/maps`, 'utf8')).includes('/block-rbd.so');
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes(errorCode(error) ?? '')) return false;
    throw error;
  }
}

export const cephKeysCheck = ({ storage, paths }: Pick<GuestServices, 'storage' | 'paths'>): HealthCheck => ({
  id: 'ceph-keys',
  async run() {
    const options = storage.configs().flatMap(({ type, properties }) => (type === 'rbd' ? [properties] : []));
    if (options.length === 0) return [];
    const guests: number[] = [];
    for (const vmid of runningVms(paths)) {
      const qemu = vmProcess(paths, vmid);
      if (qemu && (await hasUsedLibrbd(qemu.pid))) guests.push(vmid);
    }
    if (guests.length === 0) return [];
    const isChosen = options.some(({ krbd }) => krbd !== undefined && !isOn(krbd));
    const text = msg`[health.cephKeys] Running VMs hold the key of a Ceph storage. An attacker who escapes from one of them can reach all disks in its pool.`;
    const remedy = isChosen
      ? msg`[health.cephKeysOptOut] Remove 'krbd 0' with 'pvesm set STORAGE --delete krbd', then restart or migrate the VMs.`
      : msg`[health.cephKeysRemedy] Restart or migrate the VMs. If a VM is still listed, the log of that task says why the kernel could not map its disk.`;
    return [finding('ceph-keys', isChosen ? 'info' : 'warning', text, { guests, remedy })];
  },
});
