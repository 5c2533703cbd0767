/**
 * Creates the volume that stores UEFI variables and initializes it from the firmware's template. Also checks
 * that the firmware is installed.
 */

import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';

import type { VolumeFormat } from '../../../storage/core/driver.ts';
import { fillImage } from '../../../storage/images/qemu-img.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { ovmfFiles } from '../command-line/devices/machine.ts';
import { type DriveValue, formatDrive } from '../drive-value.ts';
import { ovmfFolder } from '../qemu-facts.ts';

/**
 * Returns the value for a new efidisk0, with an `efitype` whose firmware is installed. Throws 'failed' if
 * there is no such firmware. Debian 13 ships only the 4 MB firmware. On Debian 13, a drive without a type
 * therefore gets `4m` instead of the legacy default, and `2m` is rejected. Returns the same object if no
 * change is needed.
 */
export function withSupportedEfiType(drive: DriveValue, folder = ovmfFolder): DriveValue {
  const choices = drive.efitype === undefined ? [drive, { ...drive, efitype: '4m' }] : [drive];
  const fitting = choices.find((choice) => existsSync(join(folder, templateOf(choice))));
  if (!fitting) throw missingFirmware(templateOf(drive), folder);
  return fitting;
}

/** Throws 'failed' if the VM needs UEFI firmware that is not installed on this node. */
export function assertFirmwareInstalled(config: QemuConfig, folder = ovmfFolder): void {
  if (config.bios !== 'ovmf') return;
  const { code } = ovmfFiles(config);
  if (!existsSync(join(folder, code))) throw missingFirmware(code, folder);
}

export async function createEfiDisk(
  services: GuestServices,
  vmid: number,
  drive: DriveValue,
  storage: string,
  format: VolumeFormat,
  onStaged: (path: string) => void,
  onPlaced: (volid: string) => void,
): Promise<{ volid: string; size: number }> {
  const template = join(ovmfFolder, templateOf(drive));
  const { size } = statSync(template);
  const volid = await services.storage.allocate(storage, { vmid, format, size, onStaged, onPlaced });
  const from = { source: { driver: 'file', filename: template }, format: 'raw' } as const;
  await fillImage({ from, to: await services.storage.imageSource(volid), zeroed: false, writeThrough: true });
  return { volid, size };
}

function templateOf(drive: DriveValue): string {
  return ovmfFiles({ efidisk0: formatDrive('efidisk0', { ...drive, file: 'none' }) }).varsTemplate;
}

/**
 * Returns true for the firmware of Debian 12. Later versions have dropped both the 2 MB firmware and Secure
 * Boot without System Management Mode.
 */
export const hasLegacyFirmware = (folder = ovmfFolder): boolean => existsSync(join(folder, 'OVMF_CODE.fd'));

function missingFirmware(name: string, folder: string): RyokanError {
  const text = existsSync(join(folder, 'OVMF_CODE_4M.fd'))
    ? `efidisk0: this machine has no UEFI firmware of 2 MB ('${name}'; Debian 13 has dropped it); use an EFI disk with efitype=4m`
    : `the UEFI firmware '${join(folder, name)}' is missing; install the Debian package 'ovmf'`;
  return new RyokanError('failed', text);
}
