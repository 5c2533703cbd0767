import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { NodeDb } from './node-db.ts';
import { NodeLocks } from './node-locks.ts';

test('a background holder cleans up and gives way, except to work that allows it to continue', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-locks-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const db = new NodeDb(join(folder, 'node.db'));
  const [run, other] = [new NodeLocks(db, () => 'run'), new NodeLocks(db, () => 'other')];
  const steps: string[] = [];
  const step = (name: string) => async () => void steps.push(name);
  let onWanted = () => {};
  const wanted = new Promise<void>((resolve) => {
    onWanted = resolve;
  });
  const background = run.with('qemu-100', () => wanted.then(() => run.with('qemu-100', step('clean up'))), {
    onWanted,
  });
  await other.with('qemu-100', step('set'), { allowsBackground: true });
  await other.with('qemu-100', step('stop'));
  await background;
  expect(steps).toEqual(['set', 'clean up', 'stop']);
});

function twoTasks() {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-locks-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const db = new NodeDb(join(folder, 'node.db'));
  return { db, job: new NodeLocks(db, () => 'job'), user: new NodeLocks(db, () => 'user') };
}

test('a task outwaits its timeout for a reservation, and goes before the next one', async () => {
  const { job, user } = twoTasks();
  const steps: string[] = [];
  const step = (name: string) => async () => void steps.push(name);
  const snapshot = () => sleep(300).then(() => job.with('qemu-100', step('snapshot')));
  const first = job.with('qemu-100', snapshot, { reserves: true });
  const stop = user.with('qemu-100', step('stop'), { timeout: 100 });
  await first;
  await Promise.all([job.with('qemu-100', step('prune'), { reserves: true }), stop]);
  expect(steps).toEqual(['snapshot', 'stop', 'prune']);
});

test('a reservation does not interrupt a background holder', async () => {
  const { job, user } = twoTasks();
  const onWanted = vi.fn();
  const reserve = () => job.with('qemu-100', async () => {}, { reserves: true, timeout: 250 });
  await expect(user.with('qemu-100', reserve, { onWanted })).rejects.toMatchObject({ code: 'locked' });
  expect(onWanted).not.toHaveBeenCalled();
});

test('the reservation of a dead worker lasts until the daemon has run its undos', async () => {
  const { db, user } = twoTasks();
  db.lock('qemu-100:reserved', { owner: 'job#1', pid: process.pid, pstart: 1 });
  db.addUndo('job', { name: 'snapshot.abandon', args: {} });
  const start = user.with('qemu-100', async () => db.newestUndo('job'));
  await new NodeLocks(db, () => 'daemon').with('qemu-100', async () => db.clearUndos('job'));
  expect(await start).toBeUndefined();
});

describe('waits that could deadlock', () => {
  const nothing = async () => {};
  const anHour = { timeout: 3600_000 };

  test.each([{}, { reserves: true }])('refuses to wait for a run lock with a guest (%o)', async (options) => {
    const { job, user } = twoTasks();
    const run = job.with('vzdump', () => sleep(100));
    const backUp = () => user.with('vzdump', nothing, { ...anHour, isRunLock: true });
    await expect(user.with('lxc-100', backUp, options)).rejects.toThrow(/held by job.*'lxc-100'/);
    await run;
    await user.with('lxc-100', backUp, options);
  });

  test('fails one of three tasks that wait in a circle, and lets the others finish', async () => {
    const { db } = twoTasks();
    const cross = (own: string, other: string, delayMs: number) => {
      const locks = new NodeLocks(db, () => own);
      return locks.with(own, () => sleep(delayMs).then(() => locks.with(other, nothing, anHour)));
    };
    const results = await Promise.allSettled([cross('a', 'b', 10), cross('b', 'c', 20), cross('c', 'a', 30)]);
    expect(results.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'rejected']);
    expect(db.lockNames('')).toEqual([]);
  });

  test('does not mistake the concurrent branches of a task for a circle', async () => {
    const { job, user } = twoTasks();
    const results = await Promise.allSettled([
      job.with('qemu-100', () => sleep(150)),
      user.with('qemu-101', () => sleep(50).then(() => user.with('qemu-100', nothing))),
      job.with('qemu-101', nothing),
    ]);
    expect(results.filter(({ status }) => status === 'rejected')).toEqual([]);
  });
});
