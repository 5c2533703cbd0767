import { describe, expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { formatSize, parseSize } from '../core/config/disk-size.ts';
import { generateUniqueMac } from '../core/config/mac-address.ts';
import { nextVmid } from '../core/next-vmid.ts';
import { parseStartup } from '../startup-order.ts';
import { parseCpuModels, parseMachines } from './capabilities.ts';
import { newVolumeRequest, parseDrive } from './drive-value.ts';
import { withMac } from './lifecycle/create.ts';

describe('startup order', () => {
  test.each([
    ['order=2,up=30,down=60', { order: 2, up: 30, down: 60 }],
    ['3', { order: 3, up: 0, down: undefined }],
    [undefined, { order: Number.MAX_SAFE_INTEGER, up: 0, down: undefined }],
    ['up=5', { order: Number.MAX_SAFE_INTEGER, up: 5, down: undefined }],
  ])('parses %s', (text, wanted) => expect(parseStartup(text)).toEqual(wanted));
});

describe('size parsing and formatting', () => {
  test.each([
    ['32G', 32 * 1024 ** 3],
    ['1.5M', 1.5 * 1024 ** 2],
    ['512', 512],
    ['x', undefined],
  ])('parses %s', (text, bytes) => expect(parseSize(text)).toBe(bytes));
  test.each([
    [1024 ** 4, '1T'],
    [3 * 1024 ** 3, '3G'],
    [528 * 1024, '528K'],
    [1000, '1000'],
  ])('formats %d bytes', (bytes, text) => expect(formatSize(bytes)).toBe(text));
});

test('recognizes storage:size as a request for a new volume, but not an existing volume or none', () => {
  expect(newVolumeRequest(parseDrive('scsi0', 'local:32,discard=on'))).toEqual({ storage: 'local', gib: 32 });
  expect(newVolumeRequest(parseDrive('scsi0', 'local-lvm:0.5'))).toEqual({ storage: 'local-lvm', gib: 0.5 });
  expect(newVolumeRequest(parseDrive('scsi0', 'local:100/vm-100-disk-0.raw'))).toBeUndefined();
  expect(newVolumeRequest(parseDrive('ide2', 'none,media=cdrom'))).toBeUndefined();
});

test('generates a missing MAC address and formats the device as model=MAC', () => {
  const store = new MemoryStore();
  expect(withMac('virtio,bridge=vmbr0', store)).toMatch(/^virtio=BC:24:11(:[0-9A-F]{2}){3},bridge=vmbr0$/);
  expect(withMac('e1000=aa:bb:cc:dd:ee:f0,firewall=1', store)).toBe('e1000=aa:bb:cc:dd:ee:f0,firewall=1');
});

test.each(['02:12', '02:12:', '02:12:34:'])('generates MAC addresses with the prefix %s', async (prefix) => {
  const store = new MemoryStore();
  await store.commit([], [{ path: 'datacenter.cfg', text: `keyboard: ja\nmac_prefix: ${prefix}\n` }], {
    author: 'test',
  });
  const address = generateUniqueMac(store);
  expect(address).toMatch(/^([0-9A-F]{2}:){5}[0-9A-F]{2}$/);
  expect(address.startsWith(prefix)).toBe(true);
});

test('finds the next free VMID within the configured range', () => {
  expect(nextVmid(new Set([100, 101, 103]), undefined)).toBe(102);
  expect(nextVmid(new Set([500]), 'lower=500,upper=502')).toBe(501);
  expect(() => nextVmid(new Set([500, 501]), 'lower=500,upper=502')).toThrow(
    'unable to get any free VMID in range [500,502)',
  );
});

test("parses QEMU's lists of machine types and CPU models", () => {
  const machines = parseMachines(
    'pc                   Standard PC (alias of pc-i440fx-7.2)\npc-i440fx-2.12       Standard PC\npc-q35-7.2           Standard PC\n',
  );
  expect(machines.map((machine) => machine.id)).toEqual(['pc-q35-7.2', 'pc-i440fx-2.12']);
  // Since version 9, QEMU no longer prints the architecture prefix.
  for (const start of ['x86 ', '  ']) {
    const models = ['EPYC                  (alias)', 'EPYC-v2  x', 'Skylake-Server  y', 'qemu64', 'max  z'];
    const list = models.map((model) => `${start}${model}\n`).join('');
    const cpus = parseCpuModels(`Available CPUs:\n${list}\nRecognized CPUID flags:\n  3dnow aes\n`);
    expect(cpus.slice(cpus.findIndex((cpu) => cpu.name === 'max') + 1)).toEqual([
      { name: 'EPYC', vendor: 'AuthenticAMD' },
      { name: 'Skylake-Server', vendor: 'GenuineIntel' },
      { name: 'qemu64', vendor: 'default' },
    ]);
  }
});
