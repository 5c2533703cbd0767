import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { processStat } from '../host/process/procfs.ts';
import { NodeDb } from './node-db.ts';
import { NodeLocks } from './node-locks.ts';
import type { TaskRow } from './tasks.ts';
import { UndoTable } from './undo.ts';

let folder: string;
let db: NodeDb;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'nodedb-'));
  db = new NodeDb(join(folder, 'node.db'));
});
afterEach(() => {
  db.close();
  rmSync(folder, { recursive: true });
});

const row = (n: number, more: Partial<TaskRow> = {}): TaskRow => ({
  upid: `UPID:n:${n}`,
  node: 'n',
  pid: 1,
  pstart: 1,
  starttime: 1000 + n,
  type: 'qmstart',
  id: '100',
  user: 'a@pve',
  ...more,
});

test('lists the jobs that have worked on a guest, but no successful replication', () => {
  const tasks = [
    row(1),
    row(2, { type: 'vzdump', id: '' }),
    row(3, { type: 'replicate', id: '100-0' }),
    row(4, { type: 'vzdump', id: '' }),
  ];
  for (const task of tasks) {
    db.insertTask(task, 'm');
    db.addTaskGuests(task.upid, task === tasks[3] ? [101] : [100, 101]);
    db.endTask(task.upid, 'OK', 2000);
  }
  const listed = (withJobs: boolean) => db.list({ vmid: 100, withJobs }).rows.map(({ upid }) => upid);
  expect(listed(true)).toEqual(['UPID:n:2', 'UPID:n:1']);
  expect(listed(false)).toEqual(['UPID:n:1']);
});

test('accepts the largest 64-bit integer as a limit or offset', () => {
  const huge = Number('9223372036854775807');
  db.insertTask(row(1), 'm');
  db.endTask('UPID:n:1', 'OK', 2000);
  expect(db.list({ limit: huge }).rows).toHaveLength(1);
  expect(db.list({ start: huge }).rows).toEqual([]);
  expect(db.logLines(huge)).toEqual([]);
});

describe('task index', () => {
  test('lists running tasks first, then the newest, with filters and a total', () => {
    for (let n = 0; n < 5; n++)
      db.insertTask(row(n, { type: n % 2 ? 'qmstop' : 'qmstart', user: n === 4 ? 'b@pve!t' : 'a@pve' }), 'm');
    for (const [n, status] of [
      [0, 'OK'],
      [1, 'failed: x'],
      [2, 'WARNINGS: 1'],
      [4, 'OK'],
    ] as const)
      db.endTask(`UPID:n:${n}`, status, 2000 + n);
    const ids = (filter: Parameters<NodeDb['list']>[0]) =>
      db
        .list(filter)
        .rows.map((task) => task.upid.slice(-1))
        .join('');
    expect(ids({ source: 'all' })).toBe('34210');
    expect(ids({})).toBe('4210');
    expect(ids({ source: 'active' })).toBe('3');
    expect(ids({ errors: true })).toBe('1');
    expect(ids({ statusfilter: ['warning', 'error'] })).toBe('21');
    expect(ids({ statusfilter: ['toString'] })).toBe('');
    expect(ids({ typefilter: 'qmstop' })).toBe('1');
    expect(ids({ owner: 'b@pve' })).toBe('4');
    expect(ids({ user: 'A@P' })).toBe('210');
    expect(ids({ since: 1002, until: 1003, source: 'all' })).toBe('32');
    expect(db.list({ limit: 2, start: 1 })).toMatchObject({
      total: 4,
      rows: [{ upid: 'UPID:n:2' }, { upid: 'UPID:n:1' }],
    });
    expect(db.list({ limit: 0 }).rows).toHaveLength(4);
  });

  test('keeps the first end status of a task', () => {
    db.insertTask(row(1), 'm');
    expect(db.endTask('UPID:n:1', 'OK', 5)).toBe(true);
    expect(db.endTask('UPID:n:1', 'late', 6)).toBe(false);
    expect(db.task('UPID:n:1')).toMatchObject({ status: 'OK', endtime: 5 });
  });

  test('trims the oldest finished tasks and keeps running tasks', () => {
    for (let n = 0; n < 10; n++) db.insertTask(row(n), 'm');
    for (let n = 1; n < 10; n++) db.endTask(`UPID:n:${n}`, 'OK', 1);
    expect(db.trim(4, 2)).toHaveLength(5);
    expect(db.running()).toHaveLength(1);
    expect(db.list({ source: 'all' }).total).toBe(5);
  });
});

test('runs each undo step once, newest first, and continues after a failure', async () => {
  const ran: string[] = [];
  const table = new UndoTable();
  table.on('note', async ({ text }) => void ran.push(String(text)));
  table.on('fail', async () => {
    throw new Error('no way');
  });
  for (const text of ['a', 'b']) db.addUndo('t', { name: 'note', args: { text } });
  db.addUndo('t', { name: 'fail', args: {} });
  db.addUndo('t', { name: 'unknown', args: {} });
  db.addUndo('other', { name: 'note', args: { text: 'x' } });
  const lines: string[] = [];
  await table.runAll(db, 't', (line) => lines.push(String(line)));
  expect(ran).toEqual(['b', 'a']);
  expect(lines.join('\n')).toMatch(/does not know the change[\s\S]*no way/);
  await table.runAll(db, 't', () => {});
  expect(ran).toEqual(['b', 'a']);
});

test('reruns an undo step whose process was killed while running it', async () => {
  db.addUndo('t', { name: 'remove', args: { volid: 'first' } });
  db.addUndo('t', { name: 'remove', args: { volid: 'second' } });
  const killed = new UndoTable();
  let started = '';
  killed.on('remove', ({ volid }) => {
    started = String(volid);
    return new Promise(() => {});
  });
  void killed.runAll(db, 't', () => {});
  await expect.poll(() => started).toBe('second');
  const removed: string[] = [];
  const next = new UndoTable();
  next.on('remove', async ({ volid }) => void removed.push(String(volid)));
  await next.runAll(db, 't', () => {});
  expect(removed).toEqual(['second', 'first']);
});

describe('locks', () => {
  test('allows one holder at a time, within a process and across database handles', async () => {
    const second = new NodeDb(join(folder, 'node.db'));
    const locks = [new NodeLocks(db, () => 'one'), new NodeLocks(second, () => 'two')];
    let inside = 0;
    let maxInside = 0;
    await Promise.all(
      Array.from({ length: 12 }, (_, i) =>
        locks[i % 2]?.with('x', async () => {
          maxInside = Math.max(maxInside, ++inside);
          await new Promise((done) => setTimeout(done, 2));
          inside--;
        }),
      ),
    );
    expect(maxInside).toBe(1);
    second.close();
  });

  test('names the holder when waiting times out', async () => {
    const locks = new NodeLocks(db, () => 'UPID:holder');
    await locks.with('x', async () => {
      expect(locks.holder('x')).toBe('UPID:holder');
      await expect(locks.with('x', async () => {}, { timeout: 50 })).rejects.toThrow(
        /can't lock 'x' - got timeout: held by UPID:holder/,
      );
    });
    expect(locks.holder('x')).toBeUndefined();
  });

  test('treats the lock of a dead process as free', async () => {
    db.lock('x', { owner: 'dead', pid: process.pid, pstart: (processStat(process.pid)?.startTime ?? 0) - 1 });
    await new NodeLocks(db, () => 'me').with('x', async () => {}, { timeout: 50 });
  });

  test('releases the lock when the callback fails', async () => {
    const locks = new NodeLocks(db, () => 'me');
    await expect(locks.with('x', () => Promise.reject(new Error('inside')))).rejects.toThrow('inside');
    expect(locks.holder('x')).toBeUndefined();
  });
});

test('releases a lock once a full node.db accepts writes again', async () => {
  const locks = new NodeLocks(db, () => 'daemon');
  const unlock = vi.spyOn(db, 'unlock').mockImplementation(() => {
    throw new Error('database or disk is full');
  });
  expect(await locks.with('guest', async () => 'first')).toBe('first');
  expect(locks.holder('guest')).toBe('daemon');
  unlock.mockRestore();
  expect(await locks.with('guest', async () => 'second')).toBe('second');
});
