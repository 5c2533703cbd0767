import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { expect, onTestFinished, test } from 'vitest';
import { EtcdClient } from '../config-store/etcd/client.ts';
import { TemporaryError } from './temporary-error.ts';
import { type Undo, UndoSkipped, UndoTable, undoRecords } from './undo.ts';

/** Runs an undo in a cluster whose quorum passes every check, and returns the task's log. */
async function logOf(undo: Undo): Promise<string[]> {
  const undos = new UndoTable({ isClustered: true, catchUp: async () => {} });
  undos.on('unlock', undo);
  const lines: string[] = [];
  const records = undoRecords([{ name: 'unlock', args: { vmid: 100 } }]);
  await undos.runAll(records, 'UPID', (line) => lines.push(String(line)));
  return lines;
}

test('defers an undo whose write failed just before the quorum returned', async () => {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const client = new EtcdClient([`http://127.0.0.1:${(server.address() as AddressInfo).port}`]);
  expect(await logOf(() => client.request('/v3/kv/txn', {}, performance.now() + 100))).toEqual([
    'changes will be reverted when the cluster has a quorum',
  ]);
});

test('does not wait for the cluster if a storage is unavailable', async () => {
  expect(await logOf(() => Promise.reject(new RyokanError('unavailable', 'offline')))).toEqual([
    "failed to revert a change (see the node's log): offline",
  ]);
});

test("names the undos in the node's log, and never in the task's log", async () => {
  const logged: unknown[] = [];
  const note = (fields: unknown) => void logged.push(fields);
  const undos = new UndoTable(undefined, undefined, { info: note, warn: note });
  undos.on('internal.done', async () => {});
  undos.on('internal.skipped', () =>
    Promise.reject(new UndoSkipped(msg`[task.guestMoved] guest ${100} is now on node '${'b'}'`)),
  );
  undos.on('internal.busy', () => Promise.reject(new TemporaryError('locked', 'busy')));
  const names = ['internal.done', 'internal.done', 'internal.skipped', 'internal.unknown', 'internal.busy'];
  const lines: string[] = [];
  const records = undoRecords(names.toReversed().map((name) => ({ name, args: {} })));
  await undos.runAll(records, 'UPID', (line) => lines.push(String(line)));
  expect(lines).toEqual([
    "not reverted: guest 100 is now on node 'b'",
    "failed to revert a change (see the node's log): this version of Ryokan does not know the change",
    'a change will be reverted as soon as possible: busy',
    'reverted the other changes',
  ]);
  expect(logged).toMatchObject(names.map((undo) => ({ upid: 'UPID', undo })));
});
