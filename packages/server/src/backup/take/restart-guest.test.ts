import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { updateQuota } from '../../guests/core/quota/quotas.ts';
import { quotaReport } from '../../guests/core/quota/report.ts';
import { reserveStart } from '../../guests/core/quota/reserve.ts';
import { holdRunningShare } from '../../guests/core/quota/restart.ts';
import { settleIdleGuests } from '../../guests/core/quota/settle.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { withGuestHooks } from '../../guests/transaction-hooks.ts';
import { testServices, testTask } from '../../node/testing/services.ts';
import { NodeDb } from '../../tasks/node-db.ts';
import { NodeLocks } from '../../tasks/node-locks.ts';
import { deferredPrefix } from '../../tasks/undo.ts';
import { guestPause, restartAfterBackup, restartAfterBackupUndo } from './restart-guest.ts';

/** The task `backup` has shut down CT 100, and the pool has then got a limit that is too low for the container. */
async function setUp() {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-restart-'));
  const db = new NodeDb(join(folder, 'node.db'));
  const start = vi
    .spyOn(guestDrivers.lxc.lifecycle, 'start')
    .mockImplementation((services) => reserveStart(services, 100));
  onTestFinished(() => {
    start.mockRestore();
    db.close();
    rmSync(folder, { recursive: true });
  });
  const store = withGuestHooks(new MemoryStore());
  await store.commit([], [{ path: 'user.cfg', text: 'pool:a::100::\n' }]);
  await registerGuest(store, 'lxc', 'pve1', 100, 'cores: 2\n', 'root@pam');
  const row = {
    node: 'pve1',
    pid: 1,
    pstart: 1,
    starttime: 1,
    type: 'test',
    id: '100',
    user: 'root@pam',
  };
  for (const upid of ['backup', 'reboot']) db.insertTask({ ...row, upid }, 'test');
  const servicesOf = (owner: string) => testServices({ store, locks: new NodeLocks(db, () => owner) });
  const done = async () => {};
  const pause = guestPause(
    servicesOf('backup'),
    partial({ type: 'lxc', vmid: 100 }),
    partial({ beforePause: done, beforeResume: done, afterResume: done }),
    testTask(),
  );
  await pause.shutDown(partial({ shutdown: done }), 1);
  await updateQuota(store, 'a', 'root@pam', () => ({ limits: { 'running-cpus': 1 } }));
  const runningCpus = async () => {
    await settleIdleGuests(servicesOf('daemon'), () => false);
    return quotaReport(store, () => true)[0]?.used['running-cpus'];
  };
  /** Another start time makes the owner of each row count as dead. */
  const loseProcesses = () => {
    for (const name of db.lockNames('')) {
      const owner = db.lockHolder(name)?.owner ?? '';
      db.unlock(name, owner);
      db.lock(name, { owner, pid: process.pid, pstart: 1 });
    }
  };
  return { db, start, pause, servicesOf, runningCpus, loseProcesses };
}

test('starts a guest above a running limit after the worker and the daemon have died', async () => {
  const { start, servicesOf, loseProcesses } = await setUp();
  loseProcesses();
  await restartAfterBackup(servicesOf('daemon'), 100, testTask());
  expect(start).toHaveBeenCalledOnce();
});

test('keeps the running share until the last of two overlapping restarts has ended', async () => {
  const { db, pause, servicesOf, runningCpus } = await setUp();
  expect(await runningCpus()).toBe(2);
  holdRunningShare(servicesOf('reboot'), 100);
  await pause.end();
  expect(await runningCpus()).toBe(2);
  db.endTask('reboot', 'OK', 2);
  expect(await runningCpus()).toBe(0);
});

test('keeps the running share while the undo waits for quorum', async () => {
  const { db, runningCpus } = await setUp();
  db.addUndo(`${deferredPrefix}backup`, { name: restartAfterBackupUndo, args: { vmid: 100 } });
  db.endTask('backup', 'failed', 2);
  expect(await runningCpus()).toBe(2);
  db.clearUndos(`${deferredPrefix}backup`);
  expect(await runningCpus()).toBe(0);
});

test('keeps the running share of a dead daemon only for the task that it has started', async () => {
  const { db, pause, servicesOf, runningCpus, loseProcesses } = await setUp();
  await pause.end();
  holdRunningShare(servicesOf('daemon'), 100);
  expect(await runningCpus()).toBe(2);
  holdRunningShare(servicesOf('daemon'), 100, { upid: 'reboot' });
  loseProcesses();
  expect(await runningCpus()).toBe(2);
  db.endTask('reboot', 'OK', 2);
  expect(await runningCpus()).toBe(0);
});

test('gives no running share to a guest that was stopped', async () => {
  const { db, servicesOf } = await setUp();
  db.endTask('backup', 'OK', 2);
  holdRunningShare(servicesOf('reboot'), 100);
  await expect(reserveStart(servicesOf('reboot'), 100)).rejects.toThrow('running guests');
});

test('logs that it waits for the shutdown before the guest has shut down', async () => {
  const { servicesOf } = await setUp();
  const lines: string[] = [];
  const task = testTask({ log: (line) => void lines.push(String(line)) });
  const hooks = { beforePause: async () => {} };
  const pause = guestPause(servicesOf('backup'), partial({ type: 'lxc', vmid: 100 }), partial(hooks), task);
  await pause.shutDown(partial({ shutdown: async () => void lines.push('shutdown') }), 600);
  expect(lines).toEqual([
    expect.stringContaining('up to 600 seconds'),
    'shutdown',
    'the guest has shut down',
  ]);
});
