import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { assertValidJoinToken, makeJoinToken } from '../../cluster/join-token.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { dataPaths } from '../../host/paths.ts';
import { testServices } from '../../node/testing/services.ts';
import { readRun } from '../../procedures/updates/rolling/record.ts';
import { backupRunRecords, clusterUpdateRecord, joinTokenRecords } from './records.ts';

const upgrade = { isUpgrade: true };

test.each(['a single token', 'a list'])(
  'keeps a join token valid that is stored as %s without a node',
  async (form) => {
    const services = testServices();
    const { store } = services;
    const path = 'priv/join-token.json';
    const token = await makeJoinToken(store, 'pve1');
    const [{ digest, until }] = JSON.parse(store.get(path)?.text ?? '');
    const old = form === 'a list' ? [{ digest, until }] : { digest, until };
    await store.commit([], [{ path, text: JSON.stringify(old) }]);
    expect(() => assertValidJoinToken(store, 'pve1', token)).toThrow('wrong or has expired');
    await joinTokenRecords.run(services, upgrade);
    expect(() => assertValidJoinToken(store, 'pve1', token)).not.toThrow();
  },
);

test('completes the record of a backup run, and leaves a damaged one alone', async () => {
  const root = await mkdtemp(join(tmpdir(), 'ryokan-runs-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const file = (name: string) => join(root, 'backup-runs', `${name}.json`);
  await mkdir(join(root, 'backup-runs'));
  await writeFile(file('old'), '{"upid":"UPID:1"}');
  await writeFile(file('damaged'), '{"upid');
  await backupRunRecords.run(testServices({ paths: dataPaths(root) }), upgrade);
  expect(JSON.parse(await readFile(file('old'), 'utf8'))).toEqual({
    upid: 'UPID:1',
    due: { vmids: [], since: 0 },
  });
  expect(await readFile(file('damaged'), 'utf8')).toBe('{"upid');
});

test('records the identity of the guests of an unfinished cluster update once', async () => {
  const services = testServices();
  const { store } = services;
  const path = 'cluster-update.json';
  await registerGuest(store, 'qemu', 'pve2', 100, 'meta: uid=a\n', 'test');
  const nodes = [{ node: 'pve1', step: 'install', expected: {}, guests: [{ vmid: 100, type: 'qemu' }] }];
  await store.commit([], [{ path, text: JSON.stringify({ state: 'failed', nodes }) }]);
  await clusterUpdateRecord.run(services, upgrade);
  expect(readRun(store)?.nodes[0]?.guests[0]?.identity?.uid).toBe('a');
  expect(readRun(store)?.nodes[0]?.expected).toEqual({ cephDown: [] });
  const completed = store.get(path);
  await clusterUpdateRecord.run(services, upgrade);
  expect(store.get(path)).toEqual(completed);
});
