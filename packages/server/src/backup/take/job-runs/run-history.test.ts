/** Tests that the parts of a run on several nodes are merged into one result. */
import { mkdtemp, rm } from 'node:fs/promises';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { createLogger } from '../../../host/log.ts';
import { testServices } from '../../../node/testing/services.ts';
import { completeRecords, jobRuns, recordRun } from '../../../tasks/jobs/history.ts';
import { removeJob, runsFolder } from '../../../tasks/jobs/jobs.ts';
import type { BackupServices } from '../../core/services.ts';
import { backupJobType } from '../jobs.ts';
import { startJobEverywhere } from './run-now.ts';

const job = { type: 'vzdump', id: 'nightly', lines: [['all', '1']] as const };
let store: MemoryStore;
let root: string;

beforeEach(async () => {
  store = new MemoryStore();
  root = await mkdtemp('/tmp/ryokan-runs-');
  await store.commit(
    [],
    [
      { path: 'vmlist/100', text: 'qemu pve1\n' },
      { path: 'vmlist/101', text: 'qemu pve2\n' },
      { path: 'jobs.cfg', text: 'vzdump: nightly\n\tall 1\n' },
    ],
  );
});
afterEach(() => rm(root, { recursive: true }));

function servicesOf(node: string, status = 'OK'): BackupServices {
  const tasks = { start: async () => `UPID:${node}`, get: () => ({}), wait: async () => ({ status }) };
  return testServices({
    store,
    log: createLogger('test', 'silent'),
    settings: { node },
    paths: { root },
    tasks,
  });
}
const runOn = (node: string, status?: string) => backupJobType(servicesOf(node, status)).start(job, 5000_000);
const runs = (now = 9000, isOnline = true) => jobRuns(store, job, () => isOnline, now);

it('fails a run if one of its nodes fails, and omits nodes without guests', async () => {
  await runOn('pve1');
  await runOn('pve2', 'the storage is full');
  await runOn('pve3');
  expect(runs()).toEqual([
    {
      id: 'nightly',
      time: 5000,
      status: 'failed',
      nodes: [
        { node: 'pve1', guests: 1, status: 'ok', upid: 'UPID:pve1' },
        { node: 'pve2', guests: 1, status: 'failed', upid: 'UPID:pve2', problem: 'the storage is full' },
      ],
    },
  ]);
});

it('does not count a run as successful while a node with guests has not reported', async () => {
  await runOn('pve1');
  expect([runs(5001), runs(5001, false), runs()].map(([run]) => run?.status)).toEqual([
    'running',
    'unknown',
    'unknown',
  ]);
});

it('adds a repeated part to the run that the node has missed', async () => {
  await runOn('pve1');
  await backupJobType(servicesOf('pve2', 'WARNINGS: 1')).start(job, 8000_000, 1000_000);
  expect(runs()).toMatchObject([{ time: 5000, status: 'warning' }]);
});

it('records the result of a task that an earlier daemon started', async () => {
  const services = servicesOf('pve1');
  await recordRun(services, job, { time: 1, guests: { pve1: 1 }, status: 'running', upid: 'UPID:pve1' });
  expect(runs(9000, false)).toMatchObject([{ status: 'unknown' }]);
  await completeRecords(services, [job]);
  expect(runs()).toMatchObject([{ status: 'ok' }]);
});

it('names the node that did not start a manual run, and records the others', async () => {
  await expect(startJobEverywhere(servicesOf('pve1'), job)).rejects.toThrow(/other nodes.*'pve2'/);
  await expect
    .poll(() => runs(0, false)[0]?.nodes.map(({ status }) => status), { timeout: 60_000 })
    .toEqual(['ok', 'unknown']);
}, 90_000);

it.each(['[{"time":', '{}', '[null]', ''])(
  'reports the damaged records %j until the next run',
  async (text) => {
    await store.commit([], [{ path: `${runsFolder(job)}pve2`, text }]);
    const unreadable = { node: 'pve2', status: 'unknown', problem: expect.stringContaining('is damaged') };
    expect(runs()).toMatchObject([{ status: 'unknown', nodes: [unreadable] }]);
    await runOn('pve1');
    expect(runs()).toMatchObject([{ time: 5000, status: 'unknown', nodes: [{ status: 'ok' }, unreadable] }]);
    await runOn('pve2');
    expect(runs()).toMatchObject([{ status: 'ok' }]);
  },
);

it('removes the results together with the job', async () => {
  await runOn('pve1');
  await removeJob(store, 'vzdump', 'nightly', 'root@pam');
  expect(store.list('jobs-state/')).toEqual([]);
});
