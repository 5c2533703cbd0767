/** Managers and metadata servers that fail while Ceph's maps still list them, with real daemons on one node. */
import type { CephSummary } from '@ryokan/api/methods/ceph/summary.ts';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { repeatWhileCephIsSlow } from '../../../packages/server/src/ceph/setup/steps.ts';
import { fakePrograms } from '../../../packages/server/src/ceph/testing/fake-programs.fixture.ts';
import { assertNotOlderThanCluster } from '../../../packages/server/src/ceph/version.ts';
import { CephLab, labDisks } from '../../support/ceph/ceph-lab.ts';
import { tokenSession } from '../../support/node/api-session.ts';
import { waitFor } from '../../support/node/wait.ts';

const lab = new CephLab(1);
beforeAll(() => lab.start('monitors'), 400_000);
afterAll(() => lab.remove());

const poll = { timeout: 60_000, interval: 1000 };
/** A request gives Ceph 15 s, which a busy machine can exceed. */
const task = (path: string, params = {}) =>
  repeatWhileCephIsSlow(() => lab.api.run('POST', `/nodes/pve1/ceph/${path}`, params, 120));
const summary = () => lab.api.get<CephSummary>('/cluster/ceph/summary');
const states = async (wanted: string) =>
  Object.fromEntries(
    (await summary()).daemons.flatMap(({ type, id, state }) => (type === wanted ? [[id, state]] : [])),
  );

test('fails the restart of a manager that does not come back', async () => {
  await task('restart', { service: 'mgr.pve1' });
  await task('mgr/second');
  // The new process runs, but the monitors ignore it.
  await lab.ceph('auth', 'caps', 'mgr.second', 'mon', 'allow r');
  await expect(task('restart', { service: 'mgr.second', timeout: 30 })).rejects.toThrow('gave up');
}, 300_000);

test('refuses an override of an API token for the removal of a daemon', async () => {
  const token = await lab.api.call<{ 'full-tokenid': string; value: string }>(
    'POST',
    '/access/users/root@pam/token/test',
    { privsep: 0 },
  );
  const api = tokenSession(lab.node().url ?? '', `${token['full-tokenid']}=${token.value}`);
  onTestFinished(() => api.close());
  for (const path of ['mon/pve1', 'mgr/pve1', 'mds/only'])
    await expect(api.call('DELETE', `/nodes/pve1/ceph/${path}`, { override: 1 })).rejects.toThrow(
      'only root@pam',
    );
});

test('refuses a daemon of an older release than that of the monitors', async () => {
  fakePrograms({ ceph: { 'mon versions': { 'ceph version 99.2.0 (abc) future (stable)': 3 } } });
  await expect(assertNotOlderThanCluster('ceph-mgr')).rejects.toThrow('the cluster runs Ceph 99.2.0');
});

test('lists a stopped manager as down', async () => {
  await task('stop', { service: 'mgr.second' });
  await lab.ceph('mgr', 'fail', 'second');
  await expect.poll(() => states('mgr'), poll).toEqual({ pve1: 'up', second: 'down' });
}, 200_000);

test('refuses to destroy the only metadata server of a file system', async () => {
  for (const dev of labDisks) await task('osd', { dev });
  const { disks } = await lab.api.get<{ disks: { osd: number }[] }>('/nodes/pve1/ceph/inventory');
  expect(disks.map(({ osd }) => osd)).toEqual([1, 1, 1]);
  await task('mds/only');
  for (const pool of ['meta', 'data']) await lab.ceph('osd', 'pool', 'create', pool, '8');
  await lab.ceph('fs', 'new', 'files', 'meta', 'data');
  await waitFor(async () => (await lab.ceph('mds', 'stat')).includes('up:active'), {
    timeout: 120,
    every: 1000,
    what: 'an active metadata server',
  });
  const destroy = () => lab.api.call('DELETE', '/nodes/pve1/ceph/mds/only').catch(String);
  await expect.poll(destroy, poll).toContain('file system could become unavailable');
}, 300_000);

test('reports the crash of the only metadata server', async () => {
  await lab.run('pve1', ['sh', '-c', 'read -r pid _ < /run/ceph/ryokan/mds.only.pid; kill -KILL "$pid"']);
  await expect.poll(() => lab.ceph('mds', 'stat'), poll).toContain('laggy');
  await expect.poll(() => states('mds'), poll).toEqual({ only: 'down' });
  expect((await summary()).problems.map(({ text }) => text)).toContainEqual(
    expect.stringContaining('lacks an active metadata server'),
  );
}, 200_000);
