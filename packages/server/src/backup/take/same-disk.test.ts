import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { expect, onTestFinished, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { update } from '../../config-store/store.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { testServices } from '../../node/testing/services.ts';
import { isOnDiskOf } from './same-disk.ts';

test('checks the other disks of a guest that has a volume without a path', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-same-disk-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'image'), '');
  const store = new MemoryStore();
  const text = 'scsi0: ceph:vm-100-disk-0\nscsi1: local:100/vm-100-disk-0.raw\n';
  await registerGuest(store, 'qemu', 'pve1', 100, text, 'test');
  const storage = {
    driver: async () => ({
      capabilities: { localPath: true, content: ['backup'] as const },
      path: () => join(folder, 'backup'),
    }),
    config: () => ({ properties: {} }),
    async path(volid: string) {
      if (volid.startsWith('ceph:')) throw new RyokanError('unsupported', 'no path');
      return join(folder, 'image');
    },
  };
  const services = testServices({ store, storage });
  expect(await isOnDiskOf(services, 100, 'local')).toBe(true);
});

test.each([
  [undefined, undefined, true],
  [undefined, '192.0.2.2:6789', true],
  [undefined, '198.51.100.1', false],
  ['ceph-a ceph-b', 'ceph-b', true],
  ['ceph-a', undefined, false],
])('compares a pool with the monitors %s and a CephFS with %s: %s', async (ofPool, ofBackups, isSame) => {
  const store = new MemoryStore();
  await update(store, 'ceph.conf', () => '[global]\nmon_host = 192.0.2.1 192.0.2.2\n');
  await registerGuest(store, 'qemu', 'pve1', 100, 'scsi0: pool:vm-100-disk-0\n', 'test');
  const storage = {
    driver: async () => ({
      capabilities: { localPath: true, content: ['backup'] as const },
      path: () => join(tmpdir(), 'backup'),
    }),
    config: (name: string) =>
      name === 'pool'
        ? { type: 'rbd', properties: { monhost: ofPool } }
        : { type: 'cephfs', properties: { monhost: ofBackups } },
    path: () => Promise.reject(new RyokanError('unsupported', 'no path')),
  };
  const services = testServices({ store, storage });
  expect(await isOnDiskOf(services, 100, 'backups')).toBe(isSame);
});
