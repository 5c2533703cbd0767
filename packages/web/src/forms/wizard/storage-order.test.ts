import { expect, test } from 'vitest';
import { sharedFirst } from './storage-order.ts';

test('prefers the shared storages on which a volume can be created, and keeps the order of the rest', () => {
  const storages = [
    { type: 'dir', shared: 0, avail: 1 },
    { type: 'iscsi', shared: 1, avail: 1 },
    { type: 'cifs', shared: 1, avail: 0 },
    { type: 'nfs', shared: 1, avail: 1 },
  ];
  expect(sharedFirst(storages).map(({ type }) => type)).toEqual(['nfs', 'dir', 'iscsi', 'cifs']);
});

test('does not prefer a shared storage that a backup job writes to', () => {
  const storages = [
    { type: 'dir', shared: 0, avail: 1 },
    { type: 'nfs', shared: 1, avail: 1, 'backup-target': 1 },
  ];
  expect(sharedFirst(storages)).toEqual(storages);
});
