/** @module-tag safety */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { createLogger } from '../../host/log.ts';
import { dataPaths } from '../../host/paths.ts';
import { testServices } from '../../node/testing/services.ts';
import { createStorageManager } from '../../storage/core/configured-storages.ts';
import { replicaAge, statePath } from '../jobs.ts';
import { markRemovedVolumes } from './removed-volumes.ts';

test('does not count the replica of a removed disk for a new disk with the same name', async () => {
  const paths = dataPaths(await mkdtemp(join(tmpdir(), 'ryokan-removed-')));
  onTestFinished(() => rm(paths.root, { recursive: true }));
  const store = new MemoryStore();
  const storage = createStorageManager({
    store,
    paths,
    node: 'pve1',
    log: createLogger('test', 'silent'),
    forgetMissingVolumes: (name, vmid) => markRemovedVolumes(services, name, vmid),
  });
  const services = testServices({ store, storage });
  const allocate = () => storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  const [detached, attached] = [await allocate(), await allocate()];
  await store.commit(
    [],
    [
      { path: 'vmlist/100', text: 'qemu pve1\n' },
      { path: 'nodes/pve1/qemu-server/100.conf', text: `scsi0: ${attached}\n` },
      { path: 'replication.cfg', text: 'local: 100-0\n\ttarget pve2\n' },
      { path: statePath('100-0'), text: JSON.stringify({ lastSync: 1, volumes: [detached, attached] }) },
    ],
  );
  for (const volid of [detached, attached]) await storage.remove(volid, 'requested');
  expect(await allocate()).toBe(detached);
  expect(replicaAge(store, 100, 'pve2', [detached])).toBeUndefined();
  expect(replicaAge(store, 100, 'pve2', [attached])).toBeDefined();
});
