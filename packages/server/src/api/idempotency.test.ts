import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { clusterOptionsSet } from '@ryokan/api/methods/cluster/cluster.ts';
import { qemuCreate, qemuDestroy } from '@ryokan/api/methods/qemu/qemu.ts';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { NodeDb } from '../tasks/node-db.ts';
import { IdempotentCalls, type KeyedCall } from './idempotency.ts';
import { type HttpReply, success } from './reply.ts';

let folder: string;
let db: NodeDb;
let time: number;
let calls: IdempotentCalls;
let executions: number;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-keys-'));
  db = new NodeDb(join(folder, 'node.db'));
  time = 1_000_000;
  executions = 0;
  restart();
});
afterEach(() => {
  db.close();
  rmSync(folder, { recursive: true });
});

/** Simulates a daemon restart with the same database. */
function restart(): void {
  calls = new IdempotentCalls(db.idempotency, () => time);
}

const call = (more: Partial<KeyedCall> = {}): KeyedCall => ({
  key: 'k-1',
  user: 'a@pve',
  method: qemuCreate,
  raw: { node: 'n', vmid: '100' },
  format: 'json',
  ...more,
});

const upid = 'UPID:n:00000001:00000002:00000003:qmcreate:100:a@pve:';

async function act(result: unknown = upid): Promise<HttpReply> {
  executions++;
  return success(result, 'json');
}

const data = async (reply: Promise<HttpReply>) => JSON.parse((await reply).body.toString()).data;

test('replays the first response for concurrent and later retries, also after a restart', async () => {
  const both = await Promise.all([data(calls.run(call(), act)), data(calls.run(call(), act))]);
  expect(both).toEqual([upid, upid]);
  // The order of the parameters does not matter.
  expect(await data(calls.run(call({ raw: { vmid: '100', node: 'n' } }), act))).toBe(upid);
  restart();
  expect(await data(calls.run(call(), act))).toBe(upid);
  expect(executions).toBe(1);
});

test('scopes keys to the caller and expires them after a day', async () => {
  await calls.run(call(), act);
  await calls.run(call({ user: 'b@pve' }), act);
  expect(executions).toBe(2);
  time += 24 * 3600 + 1;
  await calls.run(call(), act);
  expect(executions).toBe(3);
});

test('rejects a different request with the same key, before and after a restart', async () => {
  await calls.run(call(), act);
  const others = [
    call({ raw: { node: 'n', vmid: '101' } }),
    call({ method: qemuDestroy }),
    call({ format: 'extjs' }),
  ];
  for (const other of others) await expect(calls.run(other, act)).rejects.toThrow('different call');
  restart();
  for (const other of others) await expect(calls.run(other, act)).rejects.toThrow('different call');
  expect(executions).toBe(1);
});

test('allows a retry after a failure', async () => {
  const failing = () => Promise.reject(new RyokanError('state', 'not now'));
  await expect(calls.run(call(), failing)).rejects.toThrow('not now');
  expect(await data(calls.run(call(), act))).toBe(upid);
});

test('never persists a response that may contain a secret', async () => {
  const secret = { value: 'top-secret' };
  const request = call({ method: clusterOptionsSet });
  expect(await data(calls.run(request, () => act(secret)))).toEqual(secret);
  expect(await data(calls.run(request, act))).toEqual(secret);
  restart();
  await expect(calls.run(request, act)).rejects.toThrow('succeeded');
  expect(executions).toBe(1);
});

test('does not repeat a call that was interrupted by a restart', async () => {
  void calls.run(call(), () => new Promise<HttpReply>(() => {}));
  restart();
  await expect(calls.run(call(), act)).rejects.toThrow('server was stopped');
  expect(executions).toBe(0);
});

test.each(['', ' ', 'a b', 'x'.repeat(256), 'ü', 'a\n'])('rejects the invalid key %j', async (key) => {
  await expect(calls.run(call({ key }), act)).rejects.toThrow('1 to 255 printable');
});

test('evicts the oldest keys beyond 1000', async () => {
  for (let i = 0; i < 1005; i++) {
    db.idempotency.begin('a@pve', `k${i}`, 'f', i, 0);
  }
  expect(db.idempotency.find('a@pve', 'k4', 0)).toBeUndefined();
  expect(db.idempotency.find('a@pve', 'k5', 0)).toBeDefined();
  expect(db.idempotency.find('a@pve', 'k1004', 0)).toBeDefined();
});
