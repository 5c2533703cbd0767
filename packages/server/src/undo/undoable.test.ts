import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import type { Caller } from '../access/caller.ts';
import type { Action } from '../config-store/action.ts';
import { openSqliteStore } from '../config-store/sqlite/store.ts';
import { configEntries } from '../node/logs/timeline-config.ts';
import { withUndoIds } from './timeline.ts';
import { findUndoable, ownActions } from './undoable.ts';

const folder = mkdtempSync(join(tmpdir(), 'ryokan-undoable-'));
const store = openSqliteStore(join(folder, 'config.db'));
const caller = (user: string) =>
  partial<Caller>({ user, isRoot: true, can: () => true, canEverywhere: () => true });
const context = (user: string) => ({ store, caller: caller(user), trash: [], node: 'a' });
const upid = 'UPID:a:1:1:1:qmconfig:100:アン@pve:';

function write(author: string, action: Action, vmid: number, text: string) {
  const writes = [{ path: `nodes/a/qemu-server/${vmid}.conf`, text }];
  return store.commit([], writes, { author, action: JSON.stringify(action) });
}

beforeAll(async () => {
  const operation = 'qemu.config.set';
  for (let vmid = 100; vmid < 120; vmid++) {
    await store.commit([], [{ path: `vmlist/${vmid}`, text: 'qemu a\n' }]);
    await write('root@pam', { id: `new${vmid}`, operation: 'qemu.create' }, vmid, 'memory: 64\n');
  }
  await write('ann@pve', { id: 'kept', operation, upid }, 100, 'memory: 128\n');
  await write('ann@pve', { id: 'undone', operation }, 101, 'memory: 128\n');
  await write('bob@pve', { id: 'undo', operation, reverts: 'undone' }, 101, 'memory: 64\n');
  for (let run = 0; run < 600; run++) {
    const text = `memory: 64\nlock: ${run % 20 < 10 ? 'backup' : 'snapshot'}\n`;
    await write('ann@pve', { id: `run${run}`, operation: 'backup.run' }, 110 + (run % 10), text);
  }
  await write('bob@pve', { id: 'last', operation }, 102, 'memory: 128\n');
}, 120_000);

afterAll(async () => {
  await store.close();
  rmSync(folder, { recursive: true });
});

test('lists an action behind hundreds of others, but not one that another user has undone', async () => {
  expect((await ownActions(context('ann@pve'), 2, [])).map(({ id }) => id)).toEqual(['kept']);
});

test.each(['kept', upid, `000000000001000-a${encodeURI(upid)}`])('finds an old action by %s', async (id) => {
  expect(await findUndoable(context('bob@pve'), id)).toMatchObject({ id: 'kept' });
});

test('offers the undo of old timeline entries, except of those that were undone', async () => {
  const admin = caller('root@pam');
  const entries = await configEntries(store, admin, { limit: 4 });
  const marked = withUndoIds({ store, settings: { node: 'a' } }, admin, entries, () => true);
  expect(marked.map(({ undo }) => undo)).toEqual(['last', 'undo', undefined, 'kept']);
});

test('reads only the actions of the caller and the undos', async () => {
  const read = vi.spyOn(store.historyIndex, 'actionWrites');
  onTestFinished(() => read.mockRestore());
  expect(await ownActions(context('bob@pve'), 1, [])).toMatchObject([{ id: 'last' }]);
  expect(read.mock.results.flatMap(({ value }) => value).length).toBeLessThan(10);
});
