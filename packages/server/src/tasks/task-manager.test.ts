import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { qemuStart } from '@ryokan/api/methods/qemu/qemu.ts';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { NodeDb } from './node-db.ts';
import { TaskManager } from './task-manager.ts';
import { UndoTable } from './undo.ts';

let folder: string;
let db: NodeDb;
let undone: string[];

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'task-manager-'));
  db = new NodeDb(join(folder, 'node.db'));
  undone = [];
});
afterEach(() => {
  db.close();
  rmSync(folder, { recursive: true, force: true });
});

async function openManager(): Promise<TaskManager> {
  const undos = new UndoTable();
  undos.on('test', async (args) => void undone.push(String(args.what)));
  const manager = new TaskManager({
    node: 'n',
    db,
    logFolder: join(folder, 'tasks'),
    socket: join(folder, 'worker.sock'),
    workerCommand: ['/bin/false'],
    workerTimeoutMs: 200,
    undos,
    log: pino({ level: 'silent' }),
    onTask: () => {},
    onLog: () => {},
  });
  await manager.open();
  return manager;
}

test('undoes the preparation steps in reverse order and records no task if the worker fails to start', async () => {
  const manager = await openManager();
  const undo = ['claim', 'file'].map((what) => ({ name: 'test', args: { what } }));
  const params = { node: 'n', vmid: 100 };
  await expect(manager.start(qemuStart, params, 'root@pam', undo)).rejects.toThrow('got no worker upid');
  expect(undone).toEqual(['file', 'claim']);
  expect(manager.list({ source: 'all' }).total).toBe(0);
  manager.close();
});

test('stopping an inline task ends it and calls its stop callback without signaling a process', async () => {
  const manager = await openManager();
  let stopped = 0;
  const task = manager.inline('vncproxy', '100', 'root@pam', () => stopped++);
  await manager.stop(task.upid);
  expect(stopped).toBe(1);
  expect(manager.get(task.upid)).toMatchObject({ status: 'interrupted by signal' });
  task.end('OK');
  expect(manager.get(task.upid)).toMatchObject({ status: 'interrupted by signal' });
  manager.close();
});

test('ends the inline tasks of a dead daemon without killing its process group', async () => {
  const first = await openManager();
  const task = first.inline('vncproxy', '100', 'root@pam', () => {});
  // Skip `close` to simulate a killed daemon. The test process acts as the process group that must not be
  // killed.
  const second = await openManager();
  expect(second.get(task.upid)).toMatchObject({ status: 'the node was stopped' });
  second.close();
});

test('retries recording the end of a task after a database error', async () => {
  const manager = await openManager();
  const task = manager.inline('vncproxy', '100', 'root@pam', () => {});
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  try {
    vi.spyOn(db, 'endTask').mockImplementationOnce(() => {
      throw new Error('database is locked');
    });
    task.end('OK');
    expect(manager.list({ source: 'active' }).total).toBe(1);
    await vi.advanceTimersByTimeAsync(10_000);
    expect(manager.get(task.upid)).toMatchObject({ status: 'OK' });
    expect(manager.list({ source: 'active' }).total).toBe(0);
  } finally {
    vi.useRealTimers();
    manager.close();
  }
});
