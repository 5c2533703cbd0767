/**
 * Records the PCI functions that a VM has reserved in a file in the run directory. The file is read when
 * other VMs start and when this VM exits.
 */
import { readdirSync, rmSync } from 'node:fs';
import { Type } from '@ryokan/api/schema/types.ts';
import { recreateFile } from '../../../host/files.ts';
import { pciDevice } from '../../../host/hardware/pci.ts';
import { type PciHost, realPciHost, restoreDriver, vfioDriver } from '../../../host/hardware/pci-binding.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { defineStateFile } from '../../../host/records/state-file.ts';
import { qemuRunPaths } from '../run-paths.ts';

/** Maps each PCI address to the host driver to rebind on release, or to null if there is none. */
export type PciReservation = Readonly<Record<string, string | null>>;

export function reservePci(paths: DataPaths, vmid: number, reservation: PciReservation): void {
  recreateFile(qemuRunPaths(paths, vmid).hostpci, JSON.stringify(reservation), 0o600);
}

const reservationFile = defineStateFile<PciReservation, string>({
  path: (path) => path,
  schema: Type.Object({}),
  onDamage: 'refuse',
});

export function reservedPci(paths: DataPaths, vmid: number): PciReservation {
  return reservationFile.read(qemuRunPaths(paths, vmid).hostpci) ?? {};
}

export const vmidsWithPciReservation = (paths: DataPaths): number[] =>
  readdirSync(paths.qemuRun)
    .flatMap((name) => /^(\d+)\.hostpci$/.exec(name)?.[1] ?? [])
    .map(Number);

const storageClass = '0x01';

/**
 * Rebinds the VM's PCI functions to their previous drivers. Idempotent, and safe to call for a VM without a
 * reservation. A storage controller stays with vfio-pci, as in Proxmox VE, because the node would activate the guest's
 * arrays and volume groups, and then refuse the next start.
 */
export function releasePci(paths: DataPaths, vmid: number, host: PciHost = realPciHost): void {
  for (const [address, driver] of Object.entries(reservedPci(paths, vmid))) {
    if (driver === null) continue;
    const device = pciDevice(address, host.sys);
    if (device?.driver === vfioDriver && device.class.startsWith(storageClass)) continue;
    try {
      restoreDriver(address, driver, host);
    } catch {
      // If the kernel refuses, the function stays bound to vfio-pci, which is fine for the next start.
    }
  }
  rmSync(qemuRunPaths(paths, vmid).hostpci, { force: true });
}
