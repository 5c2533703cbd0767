import { expect, test } from 'vitest';
import { requireQemuConfig } from '../config.ts';
import { addsRdrand, needsRandomSource } from './network-boot.ts';

const uefi = { bios: 'ovmf', scsi0: 'local:32', net0: 'virtio' };
const imported = 'local:0,import-from=local:import/cloud.qcow2';

test.each<[Record<string, string>, boolean]>([
  [{}, true],
  [{ cpu: 'x86-64-v3' }, true],
  [{ scsi0: imported, boot: 'order=net0;scsi0' }, true],
  [{ scsi0: imported }, false],
  [{ boot: 'order=scsi0;net0' }, true],
  [{ scsi0: 'local:iso/setup.iso,media=cdrom' }, false],
  [{ scsi0: 'local:100/vm-100-disk-0.raw' }, false],
  [{ ide2: 'none,media=cdrom', boot: 'order=scsi0;ide2;net0' }, true],
  [{ ide2: 'local:cloudinit', boot: 'order=scsi0;ide2;net0' }, true],
  [{ boot: 'order=ide3;scsi0;net0' }, true],
  [{ hostpci0: '01:00.0', boot: 'order=hostpci0;net0' }, false],
  [{ usb0: 'host=1234:5678', boot: 'order=usb0;net0' }, false],
  [{ cpu: 'host' }, false],
  [{ bios: 'seabios' }, false],
  [{ boot: 'order=scsi0' }, false],
  [{ rng0: 'source=/dev/hwrng' }, false],
])('a new UEFI VM with %j gets a random source: %s', (values, expected) => {
  expect(needsRandomSource({ ...uefi, ...values }, values.boot ?? 'order=scsi0;net0')).toBe(expected);
});

test.each<[Record<string, string>, boolean, boolean]>([
  [{}, false, true],
  [{}, true, false],
  [{ meta: 'ctime=1' }, false, false],
  [{ rng0: 'source=/dev/urandom' }, false, false],
  [{ boot: 'order=scsi0' }, false, false],
])('a VM with %j on a node that lacks RDRAND (%s) gets the flag: %s', (values, lacksRdrand, expected) => {
  const config = requireQemuConfig({ ...uefi, meta: 'ctime=1,rdrand=1', boot: 'order=net0', ...values }, 100);
  expect(addsRdrand(config, { lacksRdrand })).toBe(expected);
});
