/** @module-tag safety */
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, expect, test, vi } from 'vitest';
import type { Caller } from '../access/caller.ts';
import { membersPath } from '../cluster/members-document.ts';
import type { Section } from '../config-store/documents/section-document.ts';
import type { BulkAction } from '../guests/bulk-action.ts';
import { testServices, testTask } from '../node/testing/services.ts';
import { jobRuns } from '../tasks/jobs/history.ts';
import { JobScheduler } from '../tasks/jobs/job-scheduler.ts';
import { requireJob } from '../tasks/jobs/jobs.ts';
import { createOwnedJob, updateOwnedJob } from './changes.ts';
import { authorizeJob, selectedGuests } from './jobs.ts';
import { powerKind, updateKind } from './kinds.ts';
import { powerJobProblems, runPowerJob } from './power.ts';
import { ownedJobType } from './schedule.ts';

const root = partial<Caller>({ user: 'root@pam', can: () => true, authorize() {} });
const at = (time: string) => vi.setSystemTime(new Date(`2027-03-01T${time}Z`));

function clusterWith(features: string[]) {
  const pve2 = { id: 2, address: '192.0.2.2', port: 8006, fingerprint: '', publicKey: '', features };
  return { [membersPath]: JSON.stringify({ name: 'test', version: 1, nodes: { pve2 } }) };
}

async function setUp(documents: Record<string, string> = {}) {
  vi.useFakeTimers();
  at('12:00:00');
  const start = vi.fn(async () => 'UPID:test');
  const services = testServices({ tasks: { start, wait: () => new Promise(() => {}) } });
  const { store } = services;
  const guests = {
    'vmlist/100': 'qemu pve2\n',
    'nodes/pve2/qemu-server/100.conf': 'meta: uid=abcdef\n',
    'vmlist/101': 'qemu pve1\n',
    'nodes/pve1/qemu-server/101.conf': 'template: 1\n',
  };
  const writes = Object.entries({ ...guests, ...documents }).map(([path, text]) => ({ path, text }));
  await store.commit([], writes, { author: 'test' });
  await createOwnedJob(store, root, powerKind, {
    id: 'evening',
    action: 'shutdown',
    schedule: '18:00 UTC',
    all: true,
  });
  const job = (): Section => requireJob(store, 'power', 'evening');
  const openScheduler = async () => {
    const scheduler = new JobScheduler(store, [ownedJobType(services, powerKind)], services.log);
    scheduler.open();
    await vi.advanceTimersByTimeAsync(1);
    return scheduler;
  };
  const results = () => jobRuns(store, job(), () => true, Date.now() / 1000).map(({ status }) => status);
  return { services, store, start, job, openScheduler, results };
}

afterEach(() => void vi.useRealTimers());

test('makes up a run that a short restart has missed', async () => {
  const { start, openScheduler, results } = await setUp();
  at('18:02:00');
  (await openScheduler()).close();
  expect(start).toHaveBeenCalledExactlyOnceWith(expect.anything(), { id: 'evening' }, 'root@pam');
  expect(results()).toEqual(['running']);
});

test('records a run as missed if the node was off for hours', async () => {
  const { start, openScheduler, results } = await setUp();
  at('21:00:00');
  (await openScheduler()).close();
  expect(start).not.toHaveBeenCalled();
  expect(results()).toEqual(['missed']);
});

test('records a run as missed if the clock jumps past it', async () => {
  const { start, openScheduler, results } = await setUp();
  const scheduler = await openScheduler();
  at('21:00:00');
  await vi.advanceTimersByTimeAsync(3600_000);
  scheduler.close();
  expect(start).not.toHaveBeenCalled();
  expect(results()).toEqual(['missed']);
});

test('neither runs nor reports a time that had passed when the schedule was changed', async () => {
  const { store, start, openScheduler, results } = await setUp();
  at('15:01:00');
  await updateOwnedJob(store, root, powerKind, { id: 'evening', schedule: '15:00 UTC' });
  (await openScheduler()).close();
  expect(start).not.toHaveBeenCalled();
  expect(results()).toEqual([]);
});

test('selects the guests of other nodes, but no template', async () => {
  const { store, job } = await setUp();
  expect(selectedGuests(store, job()).map(({ vmid }) => vmid)).toEqual([100]);
});

test('shuts down an HA guest only with force-stop', async () => {
  const { services, store, job } = await setUp({
    ...clusterWith(['power-jobs']),
    'ha/resources.cfg': 'vm: 100\n\tstate started\n',
  });
  const act = async (_vmids: readonly number[], action: BulkAction) => Number(!action.appliesTo(true, 100));
  expect(powerJobProblems(store, job()).join()).toContain('force-stop');
  await expect(runPowerJob(services, job(), testTask(), act)).rejects.toThrow('force-stop');
  await updateOwnedJob(store, root, powerKind, { id: 'evening', 'force-stop': true });
  expect(powerJobProblems(store, job())).toEqual([]);
  await expect(runPowerJob(services, job(), testTask(), act)).resolves.toBeUndefined();
});

test('refuses a job while a node has the previous release', async () => {
  await expect(setUp(clusterWith([]))).rejects.toThrow('after all nodes have been upgraded');
});

const ann = (can: Caller['can']) => partial<Caller>({ user: 'ann@pve', can, authorize() {} });

test('starts an update job as its owner, and not once she is disabled', async () => {
  const { services, store, start } = await setUp({ 'user.cfg': 'user:ann@pve:1:0::::::\n' });
  await createOwnedJob(
    store,
    ann(() => true),
    updateKind,
    { id: 'patch', schedule: '12:00 UTC', vmid: '100' },
  );
  const run = () => ownedJobType(services, updateKind).start(requireJob(store, 'update', 'patch'));
  await run();
  await store.commit([], [{ path: 'user.cfg', text: 'user:ann@pve:0:0::::::\n' }], { author: 'test' });
  await expect(run()).rejects.toThrow("cannot run as its owner 'ann@pve'");
  expect(start).toHaveBeenCalledExactlyOnceWith(updateKind.run, { id: 'patch' }, 'ann@pve');
});

test('lets only the owner run a job without the permission for one of its guests', async () => {
  const { store, job } = await setUp();
  await updateOwnedJob(
    store,
    ann(() => true),
    powerKind,
    { id: 'evening', vmid: '100' },
  );
  const owner = ann((path) => path === '/');
  expect(() => authorizeJob(owner, powerKind, job())).not.toThrow();
  expect(() => authorizeJob({ ...owner, user: 'bob@pve' }, powerKind, job())).toThrow('VM.PowerMgmt');
  await expect(updateOwnedJob(store, owner, powerKind, { id: 'evening' })).rejects.toThrow('VM.PowerMgmt');
});
