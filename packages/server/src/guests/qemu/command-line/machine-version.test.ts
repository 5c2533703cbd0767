import { describe, expect, test } from 'vitest';
import { requireQemuConfig } from '../config.ts';
import { isAtLeast, machineVersion, runningMachineType } from './machine-version.ts';

test.each([
  ['pc-i440fx-9.2', [9, 2, 0], true],
  ['pc-i440fx-9.2', [9, 2, 1], false],
  ['pc-q35-9.2+pve1', [9, 2, 1], true],
  ['pc-q35-10.0.2', [9, 2, 1], true],
  ['pc-5.1', [6, 0, 0], false],
  // An unversioned type resolves to the newest version of the installed QEMU.
  ['q35', [10, 0, 1], true],
  ['pc', [10, 1, 0], false],
] as const)('checks whether %s is at least %j (expects %s)', (type, [major, minor, revision], expected) => {
  expect(isAtLeast(machineVersion(type, [10, 0]), major, minor, revision)).toBe(expected);
});

describe('runningMachineType', () => {
  test.each([
    ['q35', 'pc-q35-9.2-machine', 'pc-q35-9.2+pve1'],
    ['pc-q35-9.2', 'pc-q35-9.2-machine', 'pc-q35-9.2'],
    ['pc-i440fx-9.2+pve1', 'pc-i440fx-9.2-machine', 'pc-i440fx-9.2+pve1'],
    [undefined, 'pc-i440fx-7.2-machine', 'pc-i440fx-7.2'],
  ])('resolves configured type %s and QOM type %s to %s', (machine, qomType, expected) => {
    const config = requireQemuConfig(machine === undefined ? {} : { machine }, 100);
    expect(runningMachineType(config, qomType)).toBe(expected);
  });
});
