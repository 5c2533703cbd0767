import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { assertFirmwareInstalled, withSupportedEfiType } from './efi-disk.ts';
import { assertSecureBootPossible, warnIfSecureBootIsOff } from './secure-boot.ts';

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

it('rejects resuming a VM with 2 MB firmware on Debian 13 and explains why', () => {
  const config = { bios: 'ovmf', efidisk0: 'local:100/vm-100-disk-1.qcow2,size=128K' } as const;
  expect(() => assertFirmwareInstalled(config, firmwareDir('debian12'))).not.toThrow();
  expect(() => assertFirmwareInstalled(config, firmwareDir('debian13'))).toThrow('Debian 13 has dropped it');
  expect(() => assertFirmwareInstalled({ ...config, bios: 'seabios' }, firmwareDir('bare'))).not.toThrow();
  expect(() => assertFirmwareInstalled({ bios: 'ovmf' }, firmwareDir('debian13'))).not.toThrow();
});

describe('Secure Boot with the machine type pc', () => {
  const pc = { bios: 'ovmf', efidisk0: 'local:1,efitype=4m,pre-enrolled-keys=1' } as const;
  const q35 = { ...pc, machine: 'q35' };

  it('is refused on Debian 13, whichever option completes the combination', () => {
    for (const before of [{}, q35, { ...pc, bios: 'seabios' }])
      expect(() => assertSecureBootPossible(before, pc, firmwareDir('debian13'))).toThrow('Secure Boot');
    assertSecureBootPossible({}, q35, firmwareDir('debian13'));
    assertSecureBootPossible({}, { ...pc, efidisk0: 'local:1,efitype=4m' }, firmwareDir('debian13'));
    assertSecureBootPossible({}, pc, firmwareDir('debian12'));
  });

  it('does not block an existing VM, but causes a warning at its start', () => {
    assertSecureBootPossible(pc, { ...pc, name: 'renamed' }, firmwareDir('debian13'));
    const warnings: string[] = [];
    for (const machine of ['debian12', 'debian13'])
      warnIfSecureBootIsOff(
        pc,
        { warn: (text) => warnings.push(`${machine}: ${text}`) },
        firmwareDir(machine),
      );
    expect(warnings).toEqual([expect.stringContaining('debian13: Secure Boot is off')]);
  });
});
