import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { assertFirmwareInstalled, withSupportedEfiType } from './efi-disk.ts';

let folder: string;
const firmwareDir = (machine: string) => join(folder, machine);
/** Firmware files in the ovmf packages of Debian 12 and 13, and on a host without the package. */
const machines: Record<string, readonly string[]> = {
  debian12: [
    'OVMF_CODE.fd',
    'OVMF_CODE.secboot.fd',
    'OVMF_VARS.fd',
    'OVMF_VARS.ms.fd',
    'OVMF_CODE_4M.fd',
    'OVMF_CODE_4M.secboot.fd',
    'OVMF_VARS_4M.fd',
    'OVMF_VARS_4M.ms.fd',
  ],
  debian13: ['OVMF_CODE_4M.fd', 'OVMF_CODE_4M.secboot.fd', 'OVMF_VARS_4M.fd', 'OVMF_VARS_4M.ms.fd'],
  bare: [],
};
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'efi-disk-'));
  for (const [machine, names] of Object.entries(machines)) {
    mkdirSync(firmwareDir(machine));
    for (const name of names) writeFileSync(join(firmwareDir(machine), name), '');
  }
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

describe('firmware type of a new EFI disk', () => {
  it('is unchanged if the matching firmware is installed', () => {
    for (const drive of [{ file: 'local:1' }, { file: 'local:1', efitype: '2m' }]) {
      expect(withSupportedEfiType(drive, firmwareDir('debian12'))).toBe(drive);
    }
    const drive = { file: 'local:1', efitype: '4m', 'pre-enrolled-keys': true };
    expect(withSupportedEfiType(drive, firmwareDir('debian13'))).toBe(drive);
  });

  it('defaults to 4m if no type is given and the 2m firmware is missing', () => {
    expect(withSupportedEfiType({ file: 'local:1' }, firmwareDir('debian13'))).toEqual({
      file: 'local:1',
      efitype: '4m',
    });
  });

  it('is rejected if the matching firmware is not installed', () => {
    expect(() => withSupportedEfiType({ file: 'local:1', efitype: '2m' }, firmwareDir('debian13'))).toThrow(
      'efitype=4m',
    );
    expect(() => withSupportedEfiType({ file: 'local:1' }, firmwareDir('bare'))).toThrow(
      "install the Debian package 'ovmf'",
    );
  });
});

it('rejects starting a VM with 2 MB firmware on Debian 13 and explains why', () => {
  const config = { bios: 'ovmf', efidisk0: 'local:100/vm-100-disk-1.qcow2,size=128K' } as const;
  expect(() => assertFirmwareInstalled(config, firmwareDir('debian12'))).not.toThrow();
  expect(() => assertFirmwareInstalled(config, firmwareDir('debian13'))).toThrow('Debian 13 has dropped it');
  expect(() => assertFirmwareInstalled({ ...config, bios: 'seabios' }, firmwareDir('bare'))).not.toThrow();
  expect(() => assertFirmwareInstalled({ bios: 'ovmf' }, firmwareDir('debian13'))).not.toThrow();
});
