import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { ownIrreversibles, type TaskRow } from './irreversible.ts';

const config = 'nodes/pve1/qemu-server/100.conf';
const entry = 'nodes/pve1/trash/0a1b2c3d.json';
const user = 'ann@pve';

/** Each action is its operation and the paths that it writes. The oldest comes first, and its index is its ID. */
function irreversibles(actions: string[][], trashed: string[] = [], tasks: TaskRow[] = []): string[] {
  const writes = actions.flatMap(([operation, ...paths], index) => {
    const action = JSON.stringify({ id: String(index), operation });
    return paths.map((path) => ({ path, action, revision: index, time: index, author: user }));
  });
  const store = { historyIndex: { actionWrites: () => writes.toReversed() } };
  return ownIrreversibles(partial(store), user, new Set(trashed), tasks).map(({ text }) => String(text));
}

test.each([
  [['qemu.snapshot.rollback', config], ['rollback of VM 100']],
  [['qemu.snapshot.delete', config], ['removal of a snapshot of VM 100']],
  [['qemu.destroy', config], ['removal of VM 100']],
  [['qemu.create', config], ['restore of VM 100']],
  [['trash.delete', entry], ["request 'trash.delete'"]],
  [['qemu.create', 'vmlist/100', config], []],
  [['qemu.start', config], []],
  [['backup.run', config], []],
  [['access.groupDelete', 'user.cfg'], []],
])('the action %j is irreversible as %j', (action, expected) => {
  expect(irreversibles([action])).toEqual(expected);
});

test('a removal is irreversible only if its entry has left the trash without a restore', () => {
  const removal = ['qemu.destroy', entry, config];
  expect(irreversibles([removal], ['0'])).toEqual([]);
  expect(irreversibles([removal, ['trash.restore', entry, config]])).toEqual([]);
  expect(irreversibles([removal])).toEqual(['removal of VM 100']);
});

test("includes the caller's tasks that delete data without a write", () => {
  const task = (type: string, owner = user): TaskRow =>
    partial({ type, user: owner, upid: type, starttime: 1 });
  const tasks = [task('imgdel'), task('vzdump'), task('prunebackups', 'bob@pve')];
  expect(irreversibles([], [], tasks)).toEqual(["task 'imgdel'"]);
});
