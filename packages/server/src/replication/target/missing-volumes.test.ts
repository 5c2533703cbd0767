/**
 * A replica record never claims a new volume that reuses the name of a freed one.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { createLogger } from '../../host/log.ts';
import { dataPaths } from '../../host/paths.ts';
import { createStorageManager } from '../../storage/core/configured-storages.ts';
import { bytesOf, endRecord } from '../../transfer/increment/format.ts';
import { replicaPaths } from '../replica-files.ts';
import { commitIncrement } from '../staging/pending.ts';
import { forgetMissingReplicaVolumes } from './missing-volumes.ts';
import { promoteReplica } from './promote.ts';
import { readReplica, writeReplica } from './replica.ts';

const job = '100-0';
const first = 'local:100/vm-100-disk-0.raw';
const second = 'local:100/vm-100-disk-1.raw';
const task = { signal: new AbortController().signal, undo() {}, warn() {} };
let services: GuestServices;

const allocate = (vmid = 100) => services.storage.allocate('local', { vmid, format: 'raw', size: 1024 ** 2 });
const firstByte = async (volid: string) => (await readFile(await services.storage.path(volid)))[0];
const removeFile = async (volid: string) => rm(await services.storage.path(volid));
const recorded = () => readReplica(services.paths, job)?.volumes;

beforeEach(async () => {
  const paths = dataPaths(await mkdtemp(join(tmpdir(), 'ryokan-missing-')));
  const store = new MemoryStore();
  const log = createLogger('test', 'silent');
  services = {
    beforeStart: async () => {},
    beforeConfigRemoval: async () => {},
    settings: { node: 'here', port: 8006, controlGroup: 'ryokan-test' },
    paths,
    store,
    storage: createStorageManager({
      store,
      paths,
      node: 'here',
      log,
      forgetMissingVolumes: (storage, vmid) => forgetMissingReplicaVolumes(services, storage, vmid),
    }),
    locks: { with: (_name, work) => work(), holder: () => undefined },
    log,
  };
  const volumes = [await allocate(), await allocate()];
  await writeReplica(paths, job, { vmid: 100, moments: ['a'], volumes, isOrphaned: true });
});
afterEach(() => rm(services.paths.root, { recursive: true }));

test('drops each freed volume from the record, and the record with the last one', async () => {
  await services.storage.remove(first, 'requested');
  expect(recorded()).toEqual([second]);
  await services.storage.remove(second, 'requested');
  expect(recorded()).toBeUndefined();
});

test('drops a volume that was deleted by hand before a rename reuses its name', async () => {
  await removeFile(first);
  expect(await services.storage.rename(await allocate(200), 100, { name: 'vm-100-disk-0.raw' })).toBe(first);
  expect(recorded()).toEqual([second]);
});

test('keeps the record and creates nothing when a volume cannot be checked', async () => {
  vi.spyOn(services.storage, 'info').mockRejectedValue(new Error('EIO'));
  await expect(allocate()).rejects.toThrow('EIO');
  expect(recorded()).toEqual([first, second]);
});

test('merges a pending increment into the remaining copy, but not into a new disk with a reused name', async () => {
  const { paths, store } = services;
  await mkdir(paths.run, { recursive: true });
  const records = [0, 1].map((disk) => ({ disk, offset: 0, length: 512, data: Buffer.alloc(512, disk + 1) }));
  await writeFile(replicaPaths(paths, job).increment, [...records.flatMap(bytesOf), endRecord()]);
  await commitIncrement(paths, job, { moment: 'b', volumes: [first, second] });
  await removeFile(first);
  const request = { vmid: 100, format: 'raw', size: 1024 ** 2, name: 'vm-100-disk-0.raw' } as const;
  await services.storage.allocate('local', request);
  await registerGuest(store, 'qemu', 'here', 100, `scsi0: ${first}\nscsi1: ${second}\n`, 'test');
  await promoteReplica(services, 100, task);
  expect([await firstByte(first), await firstByte(second)]).toEqual([0, 2]);
});
