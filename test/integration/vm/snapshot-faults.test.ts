/**
 * Injects faults into snapshots, rollbacks and suspend to disk. After each fault, the guest must keep running
 * or return to its previous state. The config, the images and QEMU must agree, and nothing may be left
 * behind.
 *
 * This file covers the most important steps. test/lab/snapshot-faults.test.ts covers all of them.
 *
 * @module-tag safety
 */
import { parseLogLine } from '@ryokan/server/host/log.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type FaultAction, type Faults, prepareFaults } from '../../support/node/faults.ts';
import { injectFaultAtStep, type OperationName } from '../../support/vm/snapshot-faults.ts';
import { SnapshotGuest } from '../../support/vm/snapshot-guest.ts';

let faults: Faults;
let guest: SnapshotGuest;

beforeAll(async () => {
  faults = await prepareFaults();
  guest = await SnapshotGuest.start(faults.env);
});
afterAll(async () => {
  await guest?.stop();
  await faults?.remove();
});

const cases: Readonly<Record<OperationName, readonly (readonly [step: string, action: FaultAction])[]>> = {
  'a snapshot with memory': [
    ['open vm-700-state-made.raw', 'kill-after'],
    ['qmp query-migrate', 'stall'],
    ['qmp transaction', 'kill-after'],
    ['commit (2)', 'kill-after'],
  ],
  'a snapshot of the disks': [
    ['rename .staging-vm-700-disk-0.qcow2', 'kill-after'],
    ['qmp transaction', 'cancel'],
  ],
  'the removal of a snapshot': [
    ['qmp blockdev-snapshot-delete-internal-sync', 'kill-after'],
    ['rename snap-made-vm-700-disk-0.qcow2', 'kill-after'],
    ['unlink vm-700-state-made.raw', 'kill-after'],
  ],
  'a rollback to a snapshot with memory': [
    ['rename .staging-vm-700-disk-0.qcow2', 'kill'],
    ['qmp migrate-incoming', 'cancel'],
  ],
  'suspending to disk': [
    ['qmp migrate', 'kill-after'],
    ['qmp quit', 'kill'],
  ],
  waking: [
    ['qmp migrate-incoming', 'fail'],
    ['commit', 'kill-after'],
    ['qmp cont', 'kill-after'],
  ],
};

for (const [name, steps] of Object.entries(cases) as [OperationName, (typeof cases)[OperationName]][]) {
  test.each(steps)(`${name}: recovers from a fault at '%s' (%s)`, async (step, action) => {
    const { broken } = await injectFaultAtStep(guest, faults, name, step, action);
    expect(broken).toBe(step);
  });
}

test('a state volume that cannot be removed on resume does not block the next suspend', async () => {
  await guest.run('POST', '/status/suspend', { todisk: 1 });
  const { vmstate = '' } = await guest.config();
  await faults.arm(`unlink ${vmstate.replace(/^.*\//, '')}`, 'fail');
  const { exitstatus, log } = await guest.attempt('POST', '/status/start');
  await faults.disarm();
  expect(exitstatus).toBe('WARNINGS: 1');
  expect(log.join('\n')).toContain(`WARN: failed to remove the saved memory '${vmstate}'`);
  await guest.run('POST', '/status/suspend', { todisk: 1 });
  expect((await guest.config()).vmstate).toBe(vmstate.replace('.raw', '-2.raw'));
  await guest.run('POST', '/status/start');
  await guest.removeVolume(vmstate);
  await guest.assertConsistent('after memory that could not be removed');
});

test('the injected faults exercised every undo action', async () => {
  const lines = (await guest.node.daemonLog()).split('\n').flatMap((text) => parseLogLine(text) ?? []);
  const undone = new Set(lines.filter(({ msg }) => msg === 'reverted').map(({ undo }) => String(undo)));
  const snapshot = ['abandon', 'abandon-memory', 'end-saving', 'end-removal', 'finish-rollback'];
  const wanted = [...snapshot.map((name) => `snapshot.${name}`), 'suspend.settle', 'suspend.settle-wake'];
  expect([...undone].filter((name) => wanted.includes(name)).sort()).toEqual(wanted.sort());
});
