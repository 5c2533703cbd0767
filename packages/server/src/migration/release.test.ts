/**
 * A replica that something else has written to is never the base of an increment.
 *
 * @module-tag safety
 */
import { mkdtemp, rm, utimes } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { readGuest, registerGuest } from '../guests/core/guest-store.ts';
import { volumeExists } from '../guests/core/owned-volumes.ts';
import { handOver } from '../guests/core/ownership.ts';
import { loadLocalGuest } from '../guests/guest.ts';
import { createLogger } from '../host/log.ts';
import { dataPaths } from '../host/paths.ts';
import { testServices, testTask } from '../node/testing/services.ts';
import { requireReplicationJob } from '../replication/jobs.ts';
import { replicationStrategies } from '../replication/strategies.ts';
import { prepareReplicaVolumes, receiveReplica } from '../replication/target/receive.ts';
import { createStorageManager } from '../storage/core/configured-storages.ts';
import { releaseSource } from './release.ts';
import type { OutgoingMigration } from './strategy.ts';

const volid = 'local:100/vm-100-disk-0.raw';
const volumes = [{ key: 'scsi0', volid, format: 'raw', size: 1024 ** 2 }] as const;
const offer = { vmid: 100, volumes, snapshots: [], hadGuest: false, isFirstRun: false };
const { signal } = new AbortController();
const task = testTask({ signal });
let services: GuestServices;

/** Leaves the disk of a VM that has migrated to pve2 as the replica on pve1. */
beforeEach(async () => {
  const paths = dataPaths(await mkdtemp(join(tmpdir(), 'ryokan-release-')));
  const [store, log] = [new MemoryStore(), createLogger('test', 'silent')];
  const storage = createStorageManager({ store, paths, log, node: 'pve1' });
  services = testServices({ store, log, paths, storage });
  await storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  await registerGuest(store, 'qemu', 'pve1', 100, `scsi0: ${volid}\n`, 'test');
  await store.commit(
    [],
    [
      { path: 'replication.cfg', text: 'local: 100-0\n\ttarget pve2\n\tsource pve1\n' },
      { path: 'cluster.json', text: JSON.stringify({ nodes: { pve1: {}, pve2: {} } }) },
    ],
  );
  const [guest, origin] = [loadLocalGuest(services, 'qemu', 100), readGuest(store, 'qemu', 'pve1', 100)];
  await handOver(store, { type: 'qemu', vmid: 100, from: 'pve1', to: 'pve2' }, 'test', (file) => file);
  const replica = { job: requireReplicationJob(store, '100-0'), isSeed: false };
  const migration = partial<OutgoingMigration>({ services, guest, replica, target: 'pve2', task });
  await releaseSource(migration, origin, { copied: [], replicated: [volid], moment: 'a' }, { keepOnly() {} });
});
afterEach(() => rm(services.paths.root, { recursive: true }));

async function failRun(): Promise<void> {
  const receive = vi.spyOn(replicationStrategies.qemu, 'receive').mockRejectedValue(new Error('interrupted'));
  onTestFinished(() => receive.mockRestore());
  await expect(receiveReplica(services, '100-0', offer, task)).rejects.toThrow();
  expect(receive).toHaveBeenCalled();
}

const replacedDisks = async () => (await prepareReplicaVolumes(services, '100-0', offer, task)).fresh;

test.each([
  ['a migration', async () => {}],
  ['a failed run', failRun],
])('replaces a replica that was modified after %s', async (_title, before) => {
  await before();
  await utimes(await services.storage.path(volid), 1, 1);
  expect(await replacedDisks()).toEqual(['scsi0']);
});

test('keeps an unmodified replica after a migration and a failed run', async () => {
  await failRun();
  expect(await replacedDisks()).toEqual([]);
});

test('removes the copied volumes but not the replica if the job cannot be reversed', async () => {
  const { store, storage } = services;
  const allocate = () => storage.allocate('local', { vmid: 101, format: 'raw', size: 1024 ** 2 });
  const [copied, replicated] = [await allocate(), await allocate()];
  await registerGuest(
    store,
    'qemu',
    'pve1',
    101,
    `scsi0: ${replicated}\nscsi1: ${copied},replicate=0\n`,
    'test',
  );
  await store.commit([], [{ path: 'replication.cfg', text: 'local: 101-0\n\ttarget pve2\n\tsource pve1\n' }]);
  const [guest, origin] = [loadLocalGuest(services, 'qemu', 101), readGuest(store, 'qemu', 'pve1', 101)];
  await handOver(store, { type: 'qemu', vmid: 101, from: 'pve1', to: 'pve2' }, 'test', (file) => file);
  const replica = { job: requireReplicationJob(store, '101-0'), isSeed: false };
  const migration = partial<OutgoingMigration>({ services, guest, replica, target: 'pve2', task });
  vi.spyOn(store, 'commit').mockRejectedValue(new Error('no quorum'));
  await expect(
    releaseSource(
      migration,
      origin,
      { copied: [copied], replicated: [replicated], moment: 'a' },
      { keepOnly() {} },
    ),
  ).rejects.toThrow('no quorum');
  expect(await volumeExists(services, copied)).toBe(false);
  expect(await volumeExists(services, replicated)).toBe(true);
});
