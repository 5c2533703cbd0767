import { expect, test } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { registerGuest } from '../../../guests/core/guest-store.ts';
import { diskCoverageOf } from './disks.ts';

test.each([
  ['lacks it', { volume: 'last', keys: ['scsi0'] }, ['scsi1']],
  ['has it', { volume: 'last', keys: ['scsi0', 'scsi1'] }, []],
  ['is not the recorded one', { volume: 'removed', keys: ['scsi0'] }, []],
  ['is from an older release', undefined, []],
])('judges an added disk if the last backup %s', async (_name, included, expected) => {
  const store = new MemoryStore();
  const config = 'scsi0: local:100/vm-100-disk-0.raw\nscsi1: local:100/vm-100-disk-1.raw\n';
  await registerGuest(store, 'qemu', 'pve1', 100, config, 'test');
  const state = { backup: { time: 1, volume: 'last' }, included };
  expect(diskCoverageOf(store, 100, state).excludedDisks).toEqual(expected);
});
