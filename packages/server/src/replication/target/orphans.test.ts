/**
 * Replication overwrites and removes only its own unchanged copy.
 *
 * @module-tag safety
 */
import { mkdtemp, readFile, rm, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { readGuest, registerGuest } from '../../guests/core/guest-store.ts';
import { unusedVmid } from '../../guests/core/next-vmid.ts';
import { handOver } from '../../guests/core/ownership.ts';
import { removeWithVolumes } from '../../guests/core/removal.ts';
import { createLogger } from '../../host/log.ts';
import { dataPaths } from '../../host/paths.ts';
import { testServices, testTask } from '../../node/testing/services.ts';
import { createStorageManager } from '../../storage/core/configured-storages.ts';
import { changeReplicationState } from '../job-state.ts';
import { replicationJobs, replicationState, requestReplicaRemoval, requireReplicationJob } from '../jobs.ts';
import type { ReplicaOffer } from '../protocol.ts';
import { ReplicationScheduler } from '../scheduler.ts';
import { forgetMissingReplicaVolumes } from './missing-volumes.ts';
import { modificationTimes } from './ownership.ts';
import { promoteReplica } from './promote.ts';
import { prepareReplicaVolumes, removeObsoleteVolumes } from './receive.ts';
import { endReplica } from './removal.ts';
import { markReplicaTaken, readReplica, removeReplicaMetadata, writeReplica } from './replica.ts';
import { reportLostVolumes } from './report.ts';
import * as snapshots from './snapshots.ts';

const volid = 'local:100/vm-100-disk-0.raw';
const guest = { type: 'qemu', uid: 'old' } as const;
const task = testTask();
let services: GuestServices;

beforeEach(async () => {
  const paths = dataPaths(await mkdtemp(join(tmpdir(), 'ryokan-orphans-')));
  const [store, log] = [new MemoryStore(), createLogger('test', 'silent')];
  const storage = createStorageManager({
    ...{ store, paths, log, node: 'pve2' },
    forgetMissingVolumes: (storage, vmid) => forgetMissingReplicaVolumes(services, storage, vmid),
  });
  services = testServices({ store, settings: { node: 'pve2' }, log, paths, storage });
  await storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  await writeFile(await storage.path(volid), 'data', { flag: 'r+' });
  const modified = await modificationTimes(services, [volid]);
  await writeReplica(paths, '100-0', { vmid: 100, guest, moments: ['a'], volumes: [volid], modified });
});
afterEach(() => rm(services.paths.root, { recursive: true }));

/** Returns where the data of the original replica is now. */
async function fateOfData(): Promise<'set aside' | 'in place' | 'gone'> {
  for (const volume of await services.storage.list('local', { content: 'images' }))
    if ((await readFile(await services.storage.path(volume.volid), 'latin1')).startsWith('data'))
      return volume.setAside ? 'set aside' : 'in place';
  return 'gone';
}

function receive(changes: Partial<ReplicaOffer> = {}, job = '100-0') {
  const volumes = [{ key: 'scsi0', volid, format: 'raw', size: 1024 ** 2 }] as const;
  const offer = { vmid: 100, volumes, snapshots: [], hadGuest: false, guest, isFirstRun: false };
  return prepareReplicaVolumes(services, job, { ...offer, ...changes }, task);
}

const recordRun = () =>
  changeReplicationState(services.store, { id: '100-0', target: 'pve2' }, (state) => ({
    ...state,
    ...{ lastSync: 1, lastTry: 1, volumes: [volid], uid: guest.uid },
  }));

const addJob = (extra = '') =>
  services.store.commit(
    [],
    [{ path: 'replication.cfg', text: `local: 100-0\n\ttarget pve2\n\tsource pve1\n${extra}` }],
  );

function pollOnce(): void {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const scheduler = new ReplicationScheduler({
    services,
    isOnline: () => true,
    hasQuorum: () => true,
    run: async () => {},
  });
  scheduler.open();
  vi.advanceTimersByTime(5000);
  scheduler.close();
  vi.useRealTimers();
}

/** Runs the target's scheduler once and waits until it has dealt with the job and the replica. */
async function runScheduler(): Promise<void> {
  pollOnce();
  await vi.waitFor(() => {
    expect(replicationJobs(services.store)).toEqual([]);
    expect(readReplica(services.paths, '100-0') ?? { isOrphaned: true }).toHaveProperty('isOrphaned');
  }, 10_000);
}

test.each([
  ['its guest is missing', () => addJob()],
  ['its job is missing', () => registerGuest(services.store, 'qemu', 'pve1', 100, '', 'test')],
  ['its job is removed with --keep', () => addJob('\tremove_job local\n')],
])('keeps a replica when %s', async (_title, prepare) => {
  await prepare();
  await runScheduler();
  expect(await fateOfData()).toBe('set aside');
});

test('keeps the job and the replica of a guest whose config is renamed', async () => {
  const { store } = services;
  // The job of guest 101, which is really gone, shows when the poll has ended.
  await addJob('\nlocal: 101-0\n\ttarget pve2\n');
  await store.commit([], [{ path: 'nodes/pve1/qemu-server/100.conf~', text: 'memory: 64\n' }]);
  pollOnce();
  await vi.waitFor(() => expect(replicationJobs(store).map(({ id }) => id)).toEqual(['100-0']), 10_000);
  expect(await fateOfData()).toBe('in place');
});

test('updates its own unchanged replica in place', async () => {
  expect(await receive()).toMatchObject({ fresh: [], replica: { moments: ['a'], guest } });
  expect(await fateOfData()).toBe('in place');
});

const withoutRecord = () => removeReplicaMetadata(services.paths, '100-0');

test.each([
  ['belongs to another guest', () => receive({ guest: { type: 'qemu', uid: 'new' } })],
  ['comes from an earlier job with the same ID', () => receive({ isFirstRun: true })],
  ['comes from another job', () => receive({}, '100-1')],
  ['is orphaned', () => runScheduler().then(() => receive())],
  ['was kept with --keep', () => endReplica(services, '100-0', { keep: true }).then(() => receive())],
  ['was modified', async () => utimes(await services.storage.path(volid), 1, 1).then(() => receive())],
  ['is the disk from before a failover', () => withoutRecord().then(() => receive({ hadGuest: true }))],
])('sets a volume aside and starts a new replica if the volume %s', async (_title, run) => {
  expect(await run()).toMatchObject({ fresh: ['scsi0'], replica: { unfinished: [volid] } });
  expect(await fateOfData()).toBe('set aside');
});

test('keeps the replica of a moved disk until the run that replaces it is complete', async () => {
  const moved = 'local:100/vm-100-disk-1.raw';
  const volumes = [{ key: 'scsi0', volid: moved, format: 'raw', size: 1024 ** 2 }] as const;
  // The first run is interrupted.
  await receive({ volumes });
  expect(await receive({ volumes })).toMatchObject({ replica: { unfinished: [moved] } });
  expect(await fateOfData()).toBe('in place');
  await removeObsoleteVolumes(
    services,
    '100-0',
    { vmid: 100, volumes, snapshots: [], hadGuest: false, isFirstRun: false },
    task,
  );
  expect(await fateOfData()).toBe('gone');
  expect(readReplica(services.paths, '100-0')?.volumes).toEqual([moved]);
});

test('refuses a volume of unknown origin, and one that a local guest uses', async () => {
  await withoutRecord();
  await expect(receive()).rejects.toThrow('is no copy of this guest');
  await registerGuest(services.store, 'qemu', 'pve2', 200, `scsi0: ${volid}\n`, 'test');
  await expect(receive({ hadGuest: true })).rejects.toThrow('guest 200');
  expect(await fateOfData()).toBe('in place');
});

test('keeps the replica when a later job with the same ID is removed before its first run', async () => {
  await addJob('\tremove_job full\n');
  expect(await endReplica(services, '100-0')).toBe(false);
  expect(await fateOfData()).toBe('set aside');
});

test('keeps the replica when a new guest with the same VMID starts on this node', async () => {
  await registerGuest(services.store, 'qemu', 'pve2', 100, 'memory: 64\n', 'test');
  await promoteReplica(services, 100, task);
  expect(await fateOfData()).toBe('set aside');
});

test('makes the job due when the replica has lost its volume', async () => {
  await addJob();
  await recordRun();
  const report = () => reportLostVolumes(services, requireReplicationJob(services.store, '100-0'));
  await report();
  expect(replicationState(services.store, '100-0').lastSync).toBe(1);
  await rm(await services.storage.path(volid));
  await report();
  expect(replicationState(services.store, '100-0')).toMatchObject({ lastSync: 0, lastTry: 0 });
});

test('removes the replica of a guest that was destroyed while the target was offline', async () => {
  await registerGuest(services.store, 'qemu', 'pve1', 100, '', 'test');
  await addJob();
  await recordRun();
  const source = testServices({
    ...services,
    settings: { node: 'pve1' },
    beforeConfigRemoval: (vmid: number, author: string) =>
      requestReplicaRemoval(services.store, vmid, author),
  });
  await removeWithVolumes(
    source,
    partial({ type: 'qemu' }),
    100,
    new Set(),
    partial({
      undo() {},
      user: 'test',
    }),
  );
  await runScheduler();
  expect(await fateOfData()).toBe('gone');
});

test.each(['', '\tremove_job local\n'])(
  'a new guest cannot inherit a leftover job with %j',
  async (extra) => {
    const create = () => registerGuest(services.store, 'qemu', 'pve1', 100, '', 'test');
    await addJob(extra);
    expect(await unusedVmid(services)).toBe(101);
    await expect(create()).rejects.toThrow(/replication job '100-0'/);
    await runScheduler();
    await create();
    expect(await fateOfData()).toBe('set aside');
  },
);

test('the VMID of a destroyed guest can be reused at once', async () => {
  await addJob();
  await requestReplicaRemoval(services.store, 100, 'test');
  await expect(registerGuest(services.store, 'qemu', 'pve1', 100, '', 'test')).resolves.toBeUndefined();
});

test.each([
  ['sets the disk on the former node aside after a failover', false, false],
  ['sets the disk on the former node aside after a failover that follows a failed migration', true, false],
  ['leaves the disk on the former node alone during a migration', true, true],
])('%s', async (_title, isTaken, isMigration) => {
  const { store, paths, log } = services;
  await registerGuest(
    store,
    'qemu',
    'pve2',
    100,
    `${isMigration ? 'lock: migrate\n' : ''}scsi0: ${volid}\n`,
    'test',
  );
  await addJob();
  if (isTaken) await markReplicaTaken(paths, '100-0');
  await promoteReplica(services, 100, task);
  const former = createStorageManager({ store, paths, log, node: 'pve1' });
  expect((await former.info(volid)).setAside === undefined).toBe(isMigration);
  expect(await fateOfData()).toBe('in place');
});

/** The guest fails over from pve1 to pve3, whose replica is from second 100. This node is pve2. */
async function failOverToThirdNode(lastSync: number): Promise<void> {
  const { store } = services;
  const paths = dataPaths(join(services.paths.root, 'pve3'));
  const storage = createStorageManager({ store, paths, log: services.log, node: 'pve3' });
  await registerGuest(store, 'qemu', 'pve3', 100, `scsi0: ${volid}\n`, 'test');
  await addJob('\nlocal: 100-1\n\ttarget pve3\n\tsource pve1\n');
  const state = (lastSync: number) => JSON.stringify({ lastSync, volumes: [volid] });
  await store.commit(
    [],
    [
      { path: 'replication-state/100-0.json', text: state(lastSync) },
      { path: 'replication-state/100-1.json', text: state(100) },
    ],
  );
  await writeReplica(paths, '100-1', { vmid: 100, guest, moments: ['b'], volumes: [volid] });
  await promoteReplica(testServices({ ...services, paths, storage, settings: { node: 'pve3' } }), 100, task);
}

test.each([
  ['sets a newer replica aside', 101, ['scsi0'], 'set aside'],
  ['updates an older replica in place', 99, [], 'in place'],
])('%s after a failover to a third node', async (_title, lastSync, fresh, fate) => {
  await failOverToThirdNode(lastSync);
  expect(await receive()).toMatchObject({ fresh });
  expect(await fateOfData()).toBe(fate);
});

test('keeps a newer replica when its job is removed after a failover to a third node', async () => {
  await failOverToThirdNode(101);
  expect(await endReplica(services, '100-0')).toBe(false);
  expect(await fateOfData()).toBe('set aside');
});

test('uses a replica that was set aside as newer if the guest fails over to it next', async () => {
  await failOverToThirdNode(101);
  await handOver(services.store, { type: 'qemu', vmid: 100, from: 'pve3', to: 'pve2' }, 'test');
  await promoteReplica(services, 100, task);
  expect(await fateOfData()).toBe('in place');
  expect(replicationState(services.store, '100-1').formerNode).toBe('pve3');
});

test('sets a replicated disk aside that the config of the recovered guest does not list', async () => {
  const { store, storage, paths } = services;
  const listed = await storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  await writeReplica(paths, '100-0', { vmid: 100, guest, moments: ['a'], volumes: [listed, volid] });
  await registerGuest(store, 'qemu', 'pve2', 100, `scsi0: ${listed}\n`, 'test');
  await addJob();
  await promoteReplica(services, 100, task);
  expect(await fateOfData()).toBe('set aside');
  expect((await storage.info(listed)).setAside).toBeUndefined();
});

test.each([
  ['keeps an unlisted snapshot if the config was restored after it', 2_000_000, false],
  ['removes an unlisted snapshot that was taken after the last restore', 500_000, true],
])('%s', async (_title, time, isRemoved) => {
  const { store, paths } = services;
  const remove = vi.spyOn(snapshots, 'removeReplicaSnapshots').mockResolvedValue();
  onTestFinished(() => remove.mockRestore());
  await store.commit([], [{ path: 'cluster.json', text: JSON.stringify({ nodes: {}, restored: { time } }) }]);
  const copied = [{ name: 'later', time: 1000, disks: [{ volid, size: 0 }] }];
  await writeReplica(paths, '100-0', { vmid: 100, moments: ['a'], volumes: [volid], snapshots: copied });
  await registerGuest(store, 'qemu', 'pve2', 100, `scsi0: ${volid}\n`, 'test');
  await promoteReplica(services, 100, task);
  expect(remove.mock.calls.map(([, , shouldRemove]) => shouldRemove('later'))).toEqual([isRemoved]);
});

test.each([
  ['is on a shared storage', true],
  ['stayed on the failed node', false],
])('boots a hibernated VM from its replica without the saved memory that %s', async (_title, exists) => {
  const { store, storage } = services;
  const name = 'vm-100-state-suspend-2026-01-31.raw';
  const memory = `local:100/${name}`;
  if (exists) await storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2, name });
  const text = `lock: suspended\nrunningcpu: kvm64\nscsi0: ${volid}\nvmstate: ${memory}\n`;
  await registerGuest(store, 'qemu', 'pve2', 100, text, 'test');
  const warn = vi.fn();
  await promoteReplica(services, 100, { signal: new AbortController().signal, undo() {}, warn });
  expect(readGuest(store, 'qemu', 'pve2', 100).file.properties).toEqual({ scsi0: volid });
  expect(String(warn.mock.calls[0])).toContain(memory);
  if (exists) expect((await storage.info(memory)).setAside).toBeDefined();
});

test('keeps the saved memory of a hibernated VM that does not use the replica', async () => {
  const text = 'lock: suspended\nvmstate: local:100/vm-100-state-suspend-2026-01-31.raw\n';
  await registerGuest(services.store, 'qemu', 'pve2', 100, text, 'test');
  await promoteReplica(services, 100, task);
  expect(readGuest(services.store, 'qemu', 'pve2', 100).file.properties.lock).toBe('suspended');
});
