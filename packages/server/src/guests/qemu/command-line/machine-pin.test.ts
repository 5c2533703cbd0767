import { describe, expect, test } from 'vitest';
import { requireQemuConfig } from '../config.ts';
import { machineTypeForStart, pinMachine } from './machine-pin.ts';

describe('pinMachine', () => {
  const windows = { ostype: 'win11' };
  test.each([
    [windows, {}, 'pc-i440fx-7.2'],
    [{ ...windows, machine: 'q35' }, {}, 'pc-q35-7.2'],
    [{ ...windows, machine: 'q35,viommu=virtio' }, {}, 'pc-q35-7.2,viommu=virtio'],
    [{ ...windows, machine: 'viommu=intel' }, {}, 'pc-i440fx-7.2,viommu=intel'],
    [{ ...windows, machine: 'pc-q35-6.1' }, {}, 'pc-q35-6.1'],
    [{ ostype: 'l26', machine: 'q35' }, {}, 'q35'],
    [{}, {}, undefined],
    // For an existing VM, the version is pinned only when `machine` itself changes.
    [{ machine: 'q35' }, windows, 'pc-q35-7.2'],
    [{ memory: '2048' }, windows, undefined],
  ])('given values %j and current config %j, sets machine to %s', (values, present, machine) => {
    expect(pinMachine(values, present, { major: 7, minor: 2 }).machine).toBe(machine);
  });
});

describe('machineTypeForStart', () => {
  const start = (properties: Record<string, string>, hardware: 1 | 2) =>
    machineTypeForStart(requireQemuConfig(properties, 100), [10, 0], hardware);
  test.each([
    // For Proxmox VE VMs, creation-qemu is honored only from 9.1 on.
    [{ ostype: 'win10', meta: 'creation-qemu=6.2.0,ctime=1' }, 'pc-i440fx-5.1', 'pc-i440fx-6.2'],
    [{ ostype: 'win10', machine: 'q35', meta: 'creation-qemu=6.2.0' }, 'pc-q35-5.1', 'pc-q35-6.2'],
    [{ ostype: 'win10', meta: 'creation-qemu=9.2.0' }, 'pc-i440fx-9.2+pve1', 'pc-i440fx-9.2+pve1'],
    [{ ostype: 'win10', meta: 'creation-qemu=10.1.2' }, 'pc-i440fx-10.0+pve1', 'pc-i440fx-10.0+pve1'],
    [{ ostype: 'win10' }, 'pc-i440fx-5.1', 'pc-i440fx-5.1'],
    [{ ostype: 'win10', machine: 'pc-q35-6.1' }, 'pc-q35-6.1', 'pc-q35-6.1'],
    [{ ostype: 'l26', machine: 'q35', meta: 'creation-qemu=6.2.0' }, 'q35', 'q35'],
    [{}, 'pc', 'pc'],
  ])('starts %j as %s with hardware version 2 and as %s with version 1', (properties, machine, older) => {
    expect([start(properties, 2), start(properties, 1)]).toEqual([machine, older]);
  });
});
