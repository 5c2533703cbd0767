/**
 * Tests live disk moves against a real QEMU that has no machine.
 *
 * @module-tag safety
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Testbed } from '../../../api/handlers/storage/testing/storage-testbed.ts';
import { run } from '../../../host/process/exec.ts';
import { claimPidFile } from '../../../host/process/pidfile.ts';
import type { Services } from '../../../node/services.ts';
import { NodeDb } from '../../../tasks/node-db.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { deferredPrefix, UndoTable } from '../../../tasks/undo.ts';
import { readGuest, registerGuest } from '../../core/guest-store.ts';
import { assertNotRunningElsewhere } from '../../core/start-without-quorum.ts';
import { guestUndos } from '../../guest-undos.ts';
import { qemuDriver } from '../driver.ts';
import { resumeVm, withQmp } from '../lifecycle/power.ts';
import { runningDiskSize } from '../qmp/block-graph.ts';
import { resizeDisk } from '../resize.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { settleDiskSwitch } from './copy-undos.ts';
import { moveDisk } from './move-disk.ts';

vi.setConfig({ testTimeout: 120_000 });

const mib = 1024 ** 2;
const [source, target] = ['local:100/vm-100-disk-0.qcow2', 'local:100/vm-100-disk-1.raw'];
const noQuorum = new RyokanError('unavailable', 'no quorum');
let bed: Testbed;
let services: Services;
let db: NodeDb;
let undos: UndoTable;
let task: TaskContext;
let failure: RyokanError | undefined;
let stopQemu: (() => Promise<unknown>) | undefined;

beforeEach(async () => {
  bed = await Testbed.make();
  ({ services } = bed);
  db = new NodeDb(services.paths.nodeDb);
  failure = undefined;
  const catchUp = () => (failure === noQuorum ? Promise.reject(failure) : Promise.resolve());
  undos = new UndoTable({ isClustered: true, catchUp });
  guestUndos(undos, services);
  task = {
    upid: 'UPID',
    user: 'test',
    signal: new AbortController().signal,
    log() {},
    warn: (line) => expect.fail(String(line)),
    progress() {},
    undo: (name, args) => db.addUndo('UPID', { name, args }),
    keep: () => db.clearUndos('UPID'),
    rollBack: () => undos.runAll(db, 'UPID', () => {}),
  };
});
afterEach(async () => {
  await stopQemu?.();
  db.close();
  await bed.cleanup();
});

async function startVm({ readOnly = false, written = 'write -P 7 0 1M' } = {}): Promise<void> {
  await services.storage.allocate('local', { vmid: 100, format: 'qcow2', size: mib });
  const image = await services.storage.path(source);
  await run('qemu-io', ['-f', 'qcow2', '-c', written, image]);
  const drive = `${source},aio=threads,cache=writeback,ro=${readOnly ? 1 : 0}`;
  await registerGuest(services.store, 'qemu', 'pve1', 100, `scsi0: ${drive}\n`, 'test');
  await mkdir(services.paths.qemuRun, { recursive: true });
  const paths = qemuRunPaths(services.paths, 100);
  const nodes = [
    'if=none,driver=throttle,throttle-group=throttle-scsi0,node-name=drive-scsi0',
    `read-only=${readOnly ? 'on' : 'off'},file.driver=qcow2,file.node-name=format-scsi0`,
    `file.file.driver=file,file.file.node-name=file-scsi0,file.file.filename=${image}`,
  ];
  const qemu = spawn('qemu-system-x86_64', [
    ...['-machine', 'none', '-nodefaults', '-display', 'none'],
    ...['-qmp', `unix:${paths.qmp},server=on,wait=off`],
    ...['-object', 'throttle-group,id=throttle-scsi0', '-drive', nodes.join(',')],
  ]);
  const exited = once(qemu, 'exit');
  stopQemu = () => {
    qemu.kill('SIGKILL');
    return exited;
  };
  claimPidFile(paths.pid, qemu.pid);
  await vi.waitFor(status, { timeout: 60_000 });
}

const status = async () =>
  (await withQmp(services, 100, (qmp) => qmp.execute<{ status: string }>('query-status'))).status;
const sizeInGuest = () => withQmp(services, 100, (qmp) => runningDiskSize(qmp, 'scsi0'));
const configured = () => readGuest(services.store, 'qemu', 'pve1', 100).file.properties.scsi0?.split(',')[0];
const move = () =>
  moveDisk(services, { vmid: 100, disk: 'scsi0', storage: 'local', format: 'raw' }, () => undefined, task);
const readTarget = async () =>
  run('qemu-io', ['-r', '-U', '-f', 'raw', '-c', 'read -P 7 0 1M', await services.storage.path(target)]);

/** Runs a move whose commits fail from the first one that has at least `minWrites` writes, and then its undos. */
async function failMove(error: RyokanError, minWrites = 1): Promise<void> {
  const commit = services.store.commit.bind(services.store);
  let hasFailed = false;
  services.store.commit = (conditions, writes, options) => {
    if (!hasFailed && writes.length >= minWrites) [hasFailed, failure] = [true, error];
    return failure ? Promise.reject(failure) : commit(conditions, writes, options);
  };
  await expect(move()).rejects.toBe(error);
  await task.rollBack();
}

test.each([
  ['off', false],
  ['falloc', true],
])('moves the zeros of a disk to a storage with preallocation=%s', async (preallocation, keepsSpace) => {
  await startVm({ written: 'write -z 0 1M' });
  expect((await bed.call('PUT', '/storage/local', { preallocation })).status).toBe(200);
  await move();
  const { blocks } = await stat(await services.storage.path(target));
  expect(blocks * 512 >= mib).toBe(keepsSpace);
});

test('keeps the VM paused until the quorum returns if it was lost at the switch', async () => {
  await startVm();
  await failMove(noQuorum);
  expect([await status(), configured()]).toEqual(['paused', source]);
  await expect(resumeVm(services, 100, task)).rejects.toThrow('could not be saved');
  await writeFile(join(services.paths.run, 'no-quorum'), JSON.stringify({ time: Date.now(), missing: [] }));
  const start = assertNotRunningElsewhere(services, qemuDriver.config, 100, true);
  await expect(start).rejects.toThrow('during a disk move');
  failure = undefined;
  await undos.runAll(db, `${deferredPrefix}UPID`, () => {}, { interrupted: true });
  expect([await status(), configured()]).toEqual(['running', target]);
});

test('keeps the VM running on its source if the quorum was lost during the copy', async () => {
  await startVm();
  await failMove(noQuorum, 0);
  expect([await status(), configured()]).toEqual(['running', source]);
});

test('completes the switch at the next resume if the config could not be saved', async () => {
  await startVm();
  await failMove(new RyokanError('no-space', 'disk full'));
  expect(await status()).toBe('paused');
  failure = undefined;
  await settleDiskSwitch(services, 100);
  await resumeVm(services, 100, task);
  expect([await status(), configured()]).toEqual(['running', target]);
});

test('does not switch to a target that was removed during the copy', async () => {
  await startVm();
  let removal: Promise<void> | undefined;
  const info = services.storage.info.bind(services.storage);
  task.progress = () => {
    removal ??= services.storage.remove(target, 'requested');
  };
  services.storage.info = async (volid) => removal?.then(() => info(volid)) ?? info(volid);
  await expect(move()).rejects.toThrow('vm-100-disk-1.raw');
  await task.rollBack();
  expect([await status(), configured()]).toEqual(['running', source]);
});

test('moves a read-only disk', async () => {
  await startVm({ readOnly: true });
  await move();
  await readTarget();
  const nodes = await withQmp(services, 100, (qmp) =>
    qmp.execute<{ ro: boolean }[]>('query-named-block-nodes'),
  );
  expect(nodes.map(({ ro }) => ro)).toEqual([true, true, true]);
});

test('moves a disk to a storage that rounds its size up, and can resize it there', async () => {
  await startVm();
  const allocate = services.storage.allocate.bind(services.storage);
  services.storage.allocate = (storage, request) => allocate(storage, { ...request, size: 4 * mib });
  await move();
  await readTarget();
  expect(await sizeInGuest()).toBe(4 * mib);
  await resizeDisk(services, 100, { disk: 'scsi0', size: '8M' }, task);
  expect(await sizeInGuest()).toBe(8 * mib);
});

test('completes a resize that grew only the volume', async () => {
  await startVm();
  await move();
  await truncate(await services.storage.path(target), 2 * mib);
  await resizeDisk(services, 100, { disk: 'scsi0', size: '2M' }, task);
  expect(readGuest(services.store, 'qemu', 'pve1', 100).file.properties.scsi0).toContain('size=2M');
  expect(await sizeInGuest()).toBe(2 * mib);
});
