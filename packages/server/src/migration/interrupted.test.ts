/**
 * A migration that meets a fault, or follows one, leaves one owner, no lock and a consistent copy.
 *
 * @module-tag safety
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import * as members from '../cluster/members-document.ts';
import * as nodeCalls from '../cluster/rpc/node-calls.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { readGuest, registerGuest } from '../guests/core/guest-store.ts';
import { volumeExists } from '../guests/core/owned-volumes.ts';
import { handOver } from '../guests/core/ownership.ts';
import * as treeTransfer from '../guests/lxc/copy/tree-transfer.ts';
import { resumeUndo } from '../guests/qemu/copy/copy-undos.ts';
import * as power from '../guests/qemu/lifecycle/power.ts';
import * as qemuProcess from '../guests/qemu/lifecycle/process.ts';
import * as qemuStart from '../guests/qemu/lifecycle/start.ts';
import * as migrationJob from '../guests/qemu/qmp/migration-job.ts';
import { createLogger } from '../host/log.ts';
import { dataPaths } from '../host/paths.ts';
import { testGuestLock, testServices, testTask } from '../node/testing/services.ts';
import { requireReplicationJob } from '../replication/jobs.ts';
import * as promote from '../replication/target/promote.ts';
import * as nodeStream from '../storage/copy/streams/node-stream.ts';
import { createStorageManager } from '../storage/core/configured-storages.ts';
import type { TaskContext } from '../tasks/task.ts';
import { UndoTable } from '../tasks/undo.ts';
import * as endpoint from '../transfer/endpoint.ts';
import * as endpointFile from '../transfer/endpoint-file.ts';
import * as handover from './handover.ts';
import { receiveContainer } from './lxc/receive.ts';
import { migrateGuest } from './migrate.ts';
import * as listener from './qemu/listener.ts';
import { killSourceAfterHandover } from './qemu/live.ts';
import type { VmOffer } from './qemu/offer.ts';
import { receiveVm } from './qemu/receive.ts';
import * as sourceCleanup from './qemu/source-cleanup.ts';
import type { SourceState } from './qemu/source-state.ts';
import { migrationStrategies } from './strategies.ts';
import { finishContainerUndo, recoverMigrationSourceUndo, releaseSourceUndo } from './undo-names.ts';
import { migrationUndos } from './undos.ts';

const task = { signal: new AbortController().signal, user: 'test', undo() {}, log() {}, warn() {} };
let services: GuestServices;

beforeEach(async () => {
  services = testServices({
    paths: dataPaths(await mkdtemp(join(tmpdir(), 'ryokan-migration-'))),
    log: createLogger('test', 'silent'),
  });
  const nodes = { pve2: {}, pve3: {} };
  vi.spyOn(members, 'readMembers').mockReturnValue(partial({ nodes }));
  vi.spyOn(members, 'addressesOf').mockReturnValue([]);
});
afterEach(() => {
  vi.restoreAllMocks();
  return rm(services.paths.root, { recursive: true });
});

test('kills the paused source QEMU if the takeover wins against the undo', async () => {
  const { store } = services;
  await registerGuest(store, 'qemu', 'pve1', 100, 'lock: migrate\n', 'test');
  vi.spyOn(qemuProcess, 'vmProcess').mockReturnValue(partial({}));
  const kill = vi.spyOn(qemuProcess, 'signalProcess').mockImplementation(partial(() => {}));
  vi.spyOn(qemuProcess, 'waitForExit').mockResolvedValue(false);
  vi.spyOn(power, 'endProcess').mockResolvedValue(undefined);
  vi.spyOn(power, 'withQmp').mockResolvedValue(false);
  const commit = store.commit.bind(store);
  vi.spyOn(store, 'commit').mockImplementationOnce(async (...change) => {
    await handOver(store, { type: 'qemu', vmid: 100, from: 'pve1', to: 'pve2' }, 'test');
    return commit(...change);
  });
  const undos = new UndoTable();
  migrationUndos(undos, services);
  await undos.run({ name: recoverMigrationSourceUndo, args: { vmid: 100, paused: 0 } });
  expect(kill).toHaveBeenCalledOnce();
});

async function receiveRunningContainer(overrides: Partial<TaskContext>): Promise<void> {
  await registerGuest(services.store, 'lxc', 'pve2', 100, 'lock: migrate\n', 'test');
  vi.spyOn(endpoint, 'migrationAddress').mockResolvedValue('127.0.0.1');
  vi.spyOn(nodeStream, 'listenForNode').mockResolvedValue(partial({ server: { close: () => ({}) } }));
  vi.spyOn(treeTransfer, 'withTreeReceiver').mockResolvedValue(undefined);
  const origin = readGuest(services.store, 'lxc', 'pve2', 100);
  const offer = { source: 'pve2', digest: origin.digest, volumes: [], restart: true };
  const lock = await testGuestLock('lxc', 100);
  await receiveContainer({ services, vmid: 100, lock, origin, task: testTask(overrides) }, offer);
}

test('records the undo that unlocks a container before taking it over', async () => {
  vi.spyOn(handover, 'takeOver').mockRejectedValue(new Error('outcome unknown'));
  const undo = vi.fn();
  await expect(receiveRunningContainer({ undo })).rejects.toThrow('outcome unknown');
  expect(undo).toHaveBeenCalledWith(finishContainerUndo, { vmid: 100 });
});

test('retains the undo that unlocks a container when it commits the takeover', async () => {
  const keep = vi.fn(() => {
    throw new Error('killed');
  });
  await expect(receiveRunningContainer({ keep })).rejects.toThrow('killed');
  expect(keep).toHaveBeenCalledWith({ name: finishContainerUndo, args: { vmid: 100 } });
});

test.each([false, true])(
  'records the undo that resumes a VM when it commits the takeover (paused: %s)',
  async (paused) => {
    await registerGuest(services.store, 'qemu', 'pve2', 100, 'lock: migrate\nmemory: 64\n', 'test');
    vi.spyOn(endpoint, 'migrationAddress').mockResolvedValue('127.0.0.1');
    vi.spyOn(endpointFile, 'announceTargetEndpoint').mockReturnValue();
    vi.spyOn(listener, 'listenInQemu').mockResolvedValue(partial({}));
    vi.spyOn(migrationJob, 'waitForMigrationStatus').mockResolvedValue(partial({}));
    vi.spyOn(qemuStart, 'startVm').mockImplementation(async (_services, _lock, { incoming }) => {
      await incoming?.receive(partial({}));
    });
    const keep = vi.fn(() => {
      throw new Error('killed');
    });
    const origin = readGuest(services.store, 'qemu', 'pve2', 100);
    const lock = await testGuestLock('qemu', 100);
    const offer = partial<VmOffer>({ source: 'pve2', volumes: [], running: { paused } });
    await expect(
      receiveVm({ services, vmid: 100, lock, origin, task: testTask({ keep }) }, offer),
    ).rejects.toThrow('killed');
    expect(keep).toHaveBeenCalledWith({
      name: resumeUndo,
      args: { vmid: 100, ...(paused && { staysPaused: 1 }) },
    });
  },
);

test('retains the undo steps until the source QEMU has been killed', async () => {
  await registerGuest(services.store, 'qemu', 'pve2', 100, 'memory: 64\n', 'test');
  vi.spyOn(sourceCleanup, 'killSourceQemu').mockRejectedValue(new Error('killed'));
  const keep = vi.fn();
  const source = partial<SourceState>({
    services,
    vmid: 100,
    target: 'pve2',
    task: testTask(),
    volumesUndo: partial({ keepOnly: keep }),
  });
  await expect(killSourceAfterHandover(source, partial({}), Promise.resolve(), partial({}))).rejects.toThrow(
    'killed',
  );
  expect(keep).not.toHaveBeenCalled();
});

test('promotes the replica and reverses its job before a recovered guest migrates on', async () => {
  const { store } = services;
  await registerGuest(store, 'qemu', 'pve1', 100, 'memory: 64\n', 'test');
  await store.commit([], [{ path: 'replication.cfg', text: 'local: 100-0\n\ttarget pve1\n\tsource pve2\n' }]);
  const promoted = vi.spyOn(promote, 'promoteReplica').mockResolvedValue();
  vi.spyOn(migrationStrategies.qemu, 'needsReplicationSeed').mockResolvedValue(false);
  const send = vi.spyOn(migrationStrategies.qemu, 'send').mockResolvedValue();
  const request = partial<Parameters<typeof migrateGuest>[1]>({ type: 'qemu', vmid: 100, target: 'pve3' });
  await migrateGuest(services, request, () => undefined, testTask(task));
  expect(promoted).toHaveBeenCalledBefore(send);
  expect(requireReplicationJob(store, '100-0').target).toBe('pve2');
});

test('keeps the local volume of a container that failed over while its migration was running', async () => {
  const { store, paths, log } = services;
  const storage = createStorageManager({ store, paths, log, node: 'pve1' });
  const volid = await storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  await registerGuest(store, 'lxc', 'pve3', 100, `unused0: ${volid}\n`, 'test');
  const undos = new UndoTable();
  migrationUndos(undos, { ...services, storage });
  await undos.run({ name: releaseSourceUndo, args: { type: 'lxc', vmid: 100, volids: volid } });
  expect((await storage.info(volid)).setAside).toBeDefined();
});

const succeeded = { status: 'stopped', exitstatus: 'OK' };

test.each([
  ['removes', "the target's task has succeeded", 'pve2', succeeded],
  ['sets aside', "the target's task has failed", 'pve2', { status: 'stopped', exitstatus: 'killed' }],
  ['sets aside', 'the guest is on a third node', 'pve3', succeeded],
  ['keeps', "the target's task is still running", 'pve2', { status: 'running' }],
  ['keeps', 'the guest is on this node', 'pve1', succeeded],
])('%s the source volume of a killed migration if %s', async (expected, _title, owner, status) => {
  const { store, paths, log } = services;
  const storage = createStorageManager({ store, paths, log, node: 'pve1' });
  const volid = await storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  await registerGuest(store, 'qemu', owner, 100, `scsi0: ${volid}\n`, 'test');
  vi.spyOn(nodeCalls, 'callNode').mockResolvedValue(status);
  const undos = new UndoTable();
  migrationUndos(undos, { ...services, storage });
  const upid = 'UPID:pve2:00000001:00000001:00000001:qmigrate:100:root@pam:';
  const undo = undos.run({ name: releaseSourceUndo, args: { type: 'qemu', vmid: 100, volids: volid, upid } });
  await (status.status === 'running' ? expect(undo).rejects.toThrow('has not finished') : undo);
  const isKept = await volumeExists({ ...services, storage }, volid);
  expect(isKept ? ((await storage.info(volid)).setAside ? 'sets aside' : 'keeps') : 'removes').toBe(expected);
});
