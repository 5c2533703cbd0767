import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { RyokanError } from '@ryokan/api/errors.ts';
import { expect, onTestFinished, test } from 'vitest';
import { EtcdClient } from '../config-store/etcd/client.ts';
import { type Undo, UndoTable, undoRecords } from './undo.ts';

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
    'will be reverted when the cluster has a quorum: unlock 100',
  ]);
});

test('does not wait for the cluster if a storage is unavailable', async () => {
  expect(await logOf(() => Promise.reject(new RyokanError('unavailable', 'offline')))).toEqual([
    'failed to revert: unlock 100: offline',
  ]);
});
