import { expect, test } from 'vitest';
import { requireQemuConfig } from '../config.ts';
import { addsRdrand } from './network-boot.ts';

const uefi = { bios: 'ovmf', scsi0: 'local:32', net0: 'virtio' };

test.each<[Record<string, string>, boolean, boolean]>([
  [{}, false, true],
  [{}, true, false],
  [{ cpu: 'x86-64-v3' }, false, true],
  [{ boot: 'order=ide3;scsi0;net0' }, false, true],
  [{ cpu: 'host' }, false, false],
  [{ bios: 'seabios' }, false, false],
  [{ meta: 'ctime=1' }, false, false],
  [{ rng0: 'source=/dev/urandom' }, false, false],
  [{ boot: 'order=scsi0' }, false, false],
])('a VM with %j on a node that lacks RDRAND (%s) gets the flag: %s', (values, lacksRdrand, expected) => {
  const config = requireQemuConfig({ ...uefi, meta: 'ctime=1,rdrand=1', boot: 'order=net0', ...values }, 100);
  expect(addsRdrand(config, { lacksRdrand })).toBe(expected);
});
