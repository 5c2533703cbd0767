import { errorBody } from '@ryokan/api/error-body.ts';
import { httpStatus, ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { replicaRemove } from '@ryokan/api/methods/migration/replication.ts';
import { localize, Text } from '@ryokan/api/text.ts';
import { expect, test, vi } from 'vitest';
import { ClusterClient, type Transport } from './cluster-client.ts';
import { dataOf } from './node-refusal.ts';

const upid = 'UPID:pve2:00000001:00000001:00000001:test::root@pam:';
const full = new Text('test.full', 'disk full');
const inJapanese = (error: unknown) =>
  localize(textOf(error), { 'cluster.nodeRefused': '{0}: {1}', 'test.full': '満杯' });
const clientOf = (transport: Transport) =>
  new ClusterClient({ transport, user: 'ann@pve', retrySeconds: 4, pause: async () => {} });
const refusing = (error: RyokanError) => async () =>
  dataOf(
    { status: httpStatus(error), reason: '', body: Buffer.from(JSON.stringify(errorBody(error))) },
    'pve2',
  );

test("keeps the code and the translation of another node's error", async () => {
  const error = await refusing(new RyokanError('no-space', full))().catch((thrown) => thrown);
  expect(error).toMatchObject({ code: 'no-space', message: "node 'pve2' responded: disk full" });
  expect(inJapanese(error)).toBe('pve2: 満杯');
});

test('separates the parameter errors of another node', async () => {
  await expect(refusing(new ParameterError({ name: 'too long', size: 'too small' }))()).rejects.toThrow(
    'Parameter verification failed. name: too long; size: too small',
  );
});

test("does not report a rejected node token as the end of the user's session", async () => {
  await expect(refusing(new RyokanError('unauthenticated', full))()).rejects.toMatchObject({
    code: 'failed',
  });
});

test("sends a DELETE request with the user's permissions and its parameters in the query", async () => {
  const transport = vi.fn<Transport>();
  await clientOf(transport).send('pve2', replicaRemove, { node: 'pve2', id: '100-0', keep: true });
  const path = '/nodes/pve2/replication/100-0/arrival?keep=1';
  expect(transport).toHaveBeenCalledWith('pve2', { method: 'DELETE', path, user: 'ann@pve' });
});

test('waits for a task through repeated outages and rejects with its translatable error', async () => {
  let polls = 0;
  const client = clientOf(async () => {
    if (++polls % 2 === 1) throw new RyokanError('unavailable', 'offline');
    return {
      status: polls < 10 ? 'running' : 'stopped',
      exitstatus: 'disk full',
      texts: { status: full.toJSON() },
    };
  });
  expect(await client.waitForTask(upid).catch(inJapanese)).toBe('満杯');
});

test('stops waiting for a task when its node stays silent', async () => {
  await expect(clientOf(() => Promise.reject(new Error('offline'))).waitForTask(upid)).rejects.toThrow(
    'offline',
  );
});

test('stops waiting at once for a task that the node does not know', async () => {
  const transport = vi.fn(refusing(new ParameterError({ upid: 'no such task' })));
  await expect(clientOf(transport).waitForTask(upid)).rejects.toThrow('upid: no such task');
  expect(transport).toHaveBeenCalledOnce();
});

test('notices the end of a short task long before the polling interval has passed', async () => {
  const states = [{ status: 'running' }, { status: 'running' }, { status: 'stopped', exitstatus: 'OK' }];
  const client = new ClusterClient({ transport: async () => states.shift(), pollMs: 600_000 });
  expect(await client.waitForTaskEnd('pve1', 'UPID:1')).toMatchObject({ outcome: 'ok' });
});

test('asks the node to respond when the task ends', async () => {
  const transport = vi.fn<Transport>(async () => ({ status: 'stopped', exitstatus: 'OK' }));
  await clientOf(transport).waitForTask(upid);
  expect(transport).toHaveBeenCalledExactlyOnceWith('pve2', expect.objectContaining({ waitSeconds: 2 }));
});
