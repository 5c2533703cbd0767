import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import * as members from '../cluster/members-document.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { registerGuest, updateGuestConfigFile, withoutConfigLock } from '../guests/core/guest-store.ts';
import { beginEpoch, epochOf } from '../guests/core/ha-start.ts';
import { testServices } from '../node/testing/services.ts';
import * as outbox from '../notifications/outbox.ts';
import { replicasCheck } from './health.ts';
import { updateReplicationJob } from './job-changes.ts';
import { changeReplicationState, setJobSource } from './job-state.ts';
import { replicaBlockingReason, replicationJobs, replicationState } from './jobs.ts';
import { ReplicationScheduler } from './scheduler.ts';

const job = { id: '100-0', target: 'pve2' };
const settings = { node: 'pve1' };
const run = vi.fn(async (_id: string) => {});
let store: MemoryStore;
let online: string[];
let isRunning: boolean;
let scheduler: ReplicationScheduler;

const setMembers = (...names: string[]) =>
  vi
    .spyOn(members, 'readMembers')
    .mockReturnValue(partial({ nodes: Object.fromEntries(names.map((name) => [name, {}])) }));
const addGuest = async (config = '', jobOptions = '') => {
  await registerGuest(store, 'qemu', 'pve1', 100, config, 'test');
  await store.commit(
    [],
    [{ path: 'replication.cfg', text: `local: 100-0\n\ttarget pve2\n\tsource pve1\n${jobOptions}` }],
  );
};

beforeEach(() => {
  vi.useFakeTimers();
  run.mockClear();
  store = new MemoryStore();
  online = ['pve2'];
  isRunning = false;
  setMembers('pve1', 'pve2');
  const locks = { holder: () => (isRunning ? 'UPID' : undefined) };
  const services = testServices({ store, settings, locks });
  const isOnline = (node: string) => online.includes(node);
  scheduler = new ReplicationScheduler({ services, isOnline, hasQuorum: () => true, run });
  scheduler.open();
});
afterEach(() => {
  scheduler.close();
  vi.useRealTimers();
  vi.restoreAllMocks();
});

test('postpones a job until the backup of its guest has finished', async () => {
  await addGuest('lock: backup\n');
  await vi.advanceTimersByTimeAsync(6000);
  expect(run).not.toHaveBeenCalled();
  await updateGuestConfigFile({ store, settings }, 100, 'test', withoutConfigLock);
  await vi.advanceTimersByTimeAsync(6000);
  expect(run).toHaveBeenCalledWith('100-0', { failoverOnly: false });
});

test.each([
  ['is offline', ['pve1', 'pve2']],
  ['is no longer in the cluster', ['pve1']],
])('notifies once when the target %s, and runs the job when it returns', async (reason, nodes) => {
  const notify = vi.spyOn(outbox, 'notify').mockResolvedValue(undefined);
  setMembers(...nodes);
  online = [];
  await addGuest();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(replicationState(store, job.id)).toMatchObject({
    failures: 1,
    error: expect.stringContaining(reason),
  });
  expect(notify).toHaveBeenCalledOnce();
  expect(run).not.toHaveBeenCalled();
  online = ['pve2'];
  await vi.advanceTimersByTimeAsync(5000);
  expect(run).toHaveBeenCalledOnce();
});

test('runs the jobs of other targets when one run has lasted ten minutes', async () => {
  setMembers('pve1', 'pve2', 'pve3');
  online = ['pve2', 'pve3'];
  const targets = { 100: 'pve2', 101: 'pve2', 102: 'pve3' };
  for (const vmid of Object.keys(targets))
    await registerGuest(store, 'qemu', 'pve1', Number(vmid), '', 'test');
  const sections = Object.entries(targets).map(([vmid, target]) => `local: ${vmid}-0\n\ttarget ${target}\n`);
  await store.commit([], [{ path: 'replication.cfg', text: sections.join('\n') }]);
  let endRun = () => {};
  run.mockImplementationOnce(
    () =>
      new Promise((resolve) => {
        endRun = resolve;
      }),
  );
  const started = () => [...new Set(run.mock.calls.map(([id]) => id))];
  await vi.advanceTimersByTimeAsync(9 * 60_000);
  expect(started()).toEqual(['100-0']);
  await vi.advanceTimersByTimeAsync(2 * 60_000);
  expect(started()).toEqual(['100-0', '102-0']);
  endRun();
  await vi.advanceTimersByTimeAsync(5000);
  expect(started()).toEqual(['100-0', '102-0', '101-0']);
});

test('runs the removal of a job whose target has left the cluster', async () => {
  setMembers('pve1');
  online = [];
  await addGuest('', '\tremove_job full\n');
  await vi.advanceTimersByTimeAsync(5000);
  expect(run).toHaveBeenCalledOnce();
});

test('ignores the result of a run for a job that has been reversed', async () => {
  await addGuest();
  await changeReplicationState(store, { ...job, target: 'pve3' }, (state) => ({ ...state, lastSync: 1 }));
  expect(replicationState(store, job.id).lastSync).toBe(0);
});

test('records the new node of a guest as the source of its jobs', async () => {
  await addGuest();
  await setJobSource(store, 100, 'pve3');
  await setJobSource(store, 100, 'pve2');
  expect(replicationJobs(store)).toMatchObject([{ source: 'pve3', target: 'pve2' }]);
});

test.each([
  [{ uid: 'other' }, 'has no copy'],
  [{ lacksFinalRun: true }, 'lacks the last writes'],
])('blocks a failover to a copy with %j', async (extra, reason) => {
  await addGuest('meta: uid=mine\n');
  await changeReplicationState(store, job, (state) => ({ ...state, lastSync: Date.now() / 1000, ...extra }));
  const wanted = { vmid: 100, node: 'pve2', volids: [], atAnyAge: false };
  expect(String(replicaBlockingReason(store, wanted))).toContain(reason);
});

test('accepts a copy of any age if the guest has not run since a cluster shutdown', async () => {
  await addGuest();
  const stoppedEpoch = epochOf(store, 100);
  await changeReplicationState(store, job, (state) => ({ ...state, lastSync: 1, stoppedEpoch }));
  const reason = () => replicaBlockingReason(store, { vmid: 100, node: 'pve2', volids: [], atAnyAge: false });
  expect(String(reason())).toContain('minutes old');
  await store.commit([], [{ path: 'nodes/pve1/lrm_status', text: '{"cluster_shutdown":1}' }]);
  expect(reason()).toBeUndefined();
  await beginEpoch(testServices({ store }), 'qemu', 100);
  expect(String(reason())).toContain('minutes old');
});

test.each([
  [{}, ['target']],
  [{}, ['source']],
  [{ source: 'pve2' }, []],
])('rejects a job update that sets %j and deletes %j', async (options, removed) => {
  await addGuest();
  await expect(
    updateReplicationJob(store, job.id, { options, removed, digest: undefined }, 'test'),
  ).rejects.toThrow();
  expect(replicationJobs(store)).toMatchObject([{ source: 'pve1', target: 'pve2' }]);
});

test('completes a failover while the run of another guest is in progress', async () => {
  await addGuest();
  run.mockImplementationOnce(() => new Promise(() => {}));
  await vi.advanceTimersByTimeAsync(5000);
  await registerGuest(store, 'qemu', 'pve1', 200, '', 'test');
  const text = `${store.get('replication.cfg')?.text}\nlocal: 200-0\n\ttarget pve1\n\tsource pve3\n`;
  await store.commit([], [{ path: 'replication.cfg', text }]);
  await vi.advanceTimersByTimeAsync(5000);
  expect(run.mock.calls).toEqual([
    ['100-0', { failoverOnly: false }],
    ['200-0', { failoverOnly: true }],
  ]);
});

async function severitiesAfterTwoHours() {
  await vi.advanceTimersByTimeAsync(10_000);
  vi.setSystemTime(Date.now() + 7200_000);
  return (await replicasCheck(testServices({ store }), () => true).run()).map(({ severity }) => severity);
}

test('warns of a first run that does not start, but not of one that takes long', async () => {
  await addGuest('lock: backup\n');
  expect(await severitiesAfterTwoHours()).toEqual(['warning']);
  isRunning = true;
  expect(await severitiesAfterTwoHours()).toEqual(['info']);
});

test('warns of a first run that does not start because the node of the guest is offline', async () => {
  await registerGuest(store, 'qemu', 'pve2', 100, '', 'test');
  await store.commit([], [{ path: 'replication.cfg', text: 'local: 100-0\n\ttarget pve1\n' }]);
  expect(await severitiesAfterTwoHours()).toEqual(['info']);
  online = [];
  expect(await severitiesAfterTwoHours()).toEqual(['warning']);
});
