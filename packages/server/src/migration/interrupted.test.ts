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
import type { GuestServices } from '../guests/core/guest-services.ts';
import { readGuest, registerGuest } from '../guests/core/guest-store.ts';
import { handOver } from '../guests/core/ownership.ts';
import * as treeTransfer from '../guests/lxc/copy/tree-transfer.ts';
import * as power from '../guests/qemu/lifecycle/power.ts';
import * as qemuProcess from '../guests/qemu/lifecycle/process.ts';
import { createLogger } from '../host/log.ts';
import { dataPaths } from '../host/paths.ts';
import { testGuestLock, testServices, testTask } from '../node/testing/services.ts';
import { requireReplicationJob } from '../replication/jobs.ts';
import * as promote from '../replication/target/promote.ts';
import { createStorageManager } from '../storage/storage-manager.ts';
import * as nodeStream from '../storage/streams/node-stream.ts';
import { UndoTable } from '../tasks/undo.ts';
import * as endpoint from '../transfer/endpoint.ts';
import * as handover from './handover.ts';
import { receiveContainer } from './lxc/receive.ts';
import { migrateGuest } from './migrate.ts';
import { migrationStrategies } from './strategies.ts';
import { finishContainerUndo, recoverMigrationSourceUndo, settleContainerUndo } from './undo-names.ts';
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

test('records the undo that unlocks a container before taking it over', async () => {
  await registerGuest(services.store, 'lxc', 'pve2', 100, 'lock: migrate\n', 'test');
  vi.spyOn(endpoint, 'migrationAddress').mockResolvedValue('127.0.0.1');
  vi.spyOn(nodeStream, 'listenForNode').mockResolvedValue(partial({ server: { close: () => ({}) } }));
  vi.spyOn(treeTransfer, 'withTreeReceiver').mockResolvedValue(undefined);
  vi.spyOn(handover, 'takeOver').mockRejectedValue(new Error('outcome unknown'));
  const undo = vi.fn();
  const origin = readGuest(services.store, 'lxc', 'pve2', 100);
  const offer = { source: 'pve2', digest: origin.digest, volumes: [], restart: true };
  await expect(
    receiveContainer(
      {
        services,
        vmid: 100,
        lock: await testGuestLock('lxc', 100),
        origin,
        task: testTask({ ...task, undo }),
      },
      offer,
    ),
  ).rejects.toThrow('outcome unknown');
  expect(undo).toHaveBeenCalledWith(finishContainerUndo, { vmid: 100 });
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
  await undos.run({ name: settleContainerUndo, args: { vmid: 100, running: 1, volids: volid } });
  expect((await storage.info(volid)).setAside).toBeDefined();
});
