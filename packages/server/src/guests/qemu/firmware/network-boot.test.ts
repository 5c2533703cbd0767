import { expect, test } from 'vitest';
import { needsRandomSource } from './network-boot.ts';

const uefi = { bios: 'ovmf', scsi0: 'local:32', net0: 'virtio', boot: 'order=scsi0;net0' };
const imported = 'local:0,import-from=local:import/cloud.qcow2';

test.each<[Record<string, string>, boolean]>([
  [{}, true],
  [{ cpu: 'x86-64-v3' }, true],
  [{ scsi0: imported, boot: 'order=net0;scsi0' }, true],
  [{ scsi0: imported }, false],
  [{ cpu: 'host' }, false],
  [{ bios: 'seabios' }, false],
  [{ boot: 'order=scsi0' }, false],
  [{ rng0: 'source=/dev/hwrng' }, false],
])('a new UEFI VM with %j gets a random source: %s', (values, expected) => {
  expect(needsRandomSource({ ...uefi, ...values })).toBe(expected);
});
