/**
 * Tests freezing file systems with a real guest agent during a snapshot. They must be clean in the snapshot
 * and must be thawed no matter how the task ends. test/lab/freeze-limit.test.ts covers the timeout for a hung
 * agent.
 */
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type Faults, prepareFaults } from '../../support/node/faults.ts';
import { FreezeGuest } from '../../support/vm/freeze-guest.ts';

let faults: Faults;
let guest: FreezeGuest;

beforeAll(async () => {
  faults = await prepareFaults();
  guest = await FreezeGuest.start(faults.env);
});
afterAll(async () => {
  await guest?.stop();
  await faults?.remove();
});

test("includes the guest's cached writes in the snapshot, on a clean file system", async () => {
  await guest.shell('echo kept > /disk/word');
  const { log, exitstatus } = await guest.snapshot('clean');
  expect(exitstatus).toBe('OK');
  expect(log.join('\n')).toMatch(/^froze 1 file systems of the guest$/m);
  await guest.assertThawed();
  const copy = join(guest.node.dataDir, 'copy.raw');
  await run('qemu-img', ['convert', '-U', '-l', 'clean', '-f', 'qcow2', '-O', 'raw', guest.image, copy]);
  expect((await run('debugfs', ['-R', 'cat /word', copy])).stdout).toBe('kept\n');
  // dumpe2fs reports needs_recovery for a file system that was mounted and not frozen.
  const { stdout } = await run('dumpe2fs', ['-h', copy]);
  expect(stdout).toMatch(/Filesystem features:/);
  expect(stdout).not.toMatch(/needs_recovery/);
});

test.each(['fail', 'cancel', 'kill', 'kill-after'] as const)(
  'thaws the guest after a fault between freeze and thaw: %s',
  async (action) => {
    await faults.arm('qmp transaction', action);
    const { log, exitstatus } = await guest.snapshot('broken');
    expect(await faults.disarm()).toBe('qmp transaction');
    expect(exitstatus).not.toBe('OK');
    expect(log.join('\n')).toMatch(/^froze 1 file system/m);
    expect(log.join('\n')).toMatch(/^reverted temporary and unfinished changes/m);
    await guest.assertThawed();
    expect(await guest.snapshots()).toEqual(['clean']);
  },
);

test.each(['stop', 'kill'] as const)(
  'thaws the guest once a hung agent responds again, after the task is ended by %s',
  async (end) => {
    await guest.hang();
    const upid = await guest.begin('hung');
    await guest.waitForFreezeHook();
    await guest.end(upid, end);
    const { log } = await guest.admin.waitForTask(upid);
    expect(log.join('\n')).toMatch(/failed to revert a change .* are thawed when it responds again/);
    expect(await guest.snapshots()).toEqual(['clean']);
    await guest.wakeAgent();
    await guest.assertThawed();
  },
);

test('freezes and thaws normally in the next snapshot', async () => {
  const { log, exitstatus } = await guest.snapshot('again');
  expect(exitstatus).toBe('OK');
  expect(log.join('\n')).toMatch(/^froze 1 file system/m);
  await guest.assertThawed();
});
