import { expect, test } from 'vitest';
import { replicationStrategies } from '../strategies.ts';

const volumesBeside = (scsi1: string) =>
  replicationStrategies.qemu.volumesIn({ scsi0: 'local:100/vm-100-disk-0.raw', scsi1 });

test.each(['shared=1', 'replicate=0'])('skips a host disk with %s', (option) => {
  expect(volumesBeside(`/dev/sdb,${option}`)).toMatchObject([{ key: 'scsi0', isWanted: true }]);
});

test('does not assume that a host disk with a WWN is shared', () => {
  expect(() => volumesBeside('/dev/disk/by-id/wwn-0x5000c50012345678')).toThrow('Set replicate=0');
});
