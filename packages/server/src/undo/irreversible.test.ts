import '@ryokan/api/methods/index.ts';
import { allMethods } from '@ryokan/api/method.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { isDestructive, ownIrreversibles, type TaskRow } from './irreversible.ts';

const config = 'nodes/pve1/qemu-server/100.conf';
const entry = 'nodes/pve1/trash/0a1b2c3d.json';
const user = 'ann@pve';

/** Each action is its operation and the paths that it writes. The oldest comes first, and its index is its ID. */
function irreversibles(actions: string[][], trashed: string[] = [], tasks: TaskRow[] = []): string[] {
  const writes = actions.flatMap(([operation, ...paths], index) => {
    const action = JSON.stringify({ id: String(index), operation, target: '0a1b2c3d' });
    return paths.map((path) => ({ path, action, revision: index, time: index, author: user }));
  });
  const guest = { vmid: 100, type: 'qemu', name: 'web', fingerprint: '' };
  const record = JSON.stringify({ kind: 'guest', timeMs: 1, user, guest, volumes: [] });
  const upTo = (path: string) => [{ text: null }, { text: path === entry ? record : 'name: web\n' }];
  const store = {
    historyIndex: { actionWrites: () => writes.toReversed(), actionRevisions: () => [], upTo },
  };
  return ownIrreversibles(partial(store), user, new Set(trashed), tasks, []).map(({ describe }) =>
    String(describe()),
  );
}

test.each([
  [['qemu.snapshot.rollback', config], ['rollback of VM 100 (web)']],
  [['qemu.snapshot.delete', config], ["removal of the snapshot '0a1b2c3d' of VM 100 (web)"]],
  [['qemu.destroy', config], ['removal of VM 100 (web)']],
  [['qemu.create', config], ['restore of VM 100 (web)']],
  [['trash.delete', entry], ['removal of a trash entry (removed VM 100 (web))']],
  [['qemu.resize', config], ['resize of a disk of VM 100 (web)']],
  [['qemu.template', config], ['conversion of VM 100 (web) to a template']],
  [['storage.delete', 'storage.cfg'], ["removal of the storage '0a1b2c3d'"]],
  [['qemu.create', 'vmlist/100', config], []],
  [['qemu.start', config], []],
  [['backup.run', config], []],
  [['access.groupDelete', 'user.cfg'], []],
])('the action %j is irreversible as %j', (action, expected) => {
  expect(irreversibles([action])).toEqual(expected);
});

test('has words for every destructive API method', () => {
  const ids = allMethods()
    .map(({ id }) => id)
    .filter(isDestructive);
  expect(ids.length).toBeGreaterThan(50);
  expect(ids.filter((id) => / item /.test(irreversibles([[id, config]])[0] ?? ' item '))).toEqual([]);
});

test('a removal is irreversible only if its entry has left the trash without a restore', () => {
  const removal = ['qemu.destroy', entry, config];
  expect(irreversibles([removal], ['0'])).toEqual([]);
  expect(irreversibles([removal, ['trash.restore', entry, config]])).toEqual([]);
  expect(irreversibles([removal])).toEqual(['removal of VM 100 (web)']);
});

test("includes the caller's tasks that delete data without a write", () => {
  const task = (type: string, owner = user): TaskRow =>
    partial({ type, user: owner, upid: type, id: '100@local', starttime: 1 });
  const tasks = [task('imgdel'), task('vzdump'), task('prunebackups', 'bob@pve')];
  expect(irreversibles([], [], tasks)).toEqual([
    "removal of a disk or backup of guest 100 from storage 'local'",
  ]);
});
