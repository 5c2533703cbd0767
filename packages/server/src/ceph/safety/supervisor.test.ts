/** Except with `managedNode`, the node in these tests does not own Ceph's folders, so it does not run `ceph`. */
import { pino } from 'pino';
import { expect, it, onTestFinished, vi } from 'vitest';
import { membersPath } from '../../cluster/members-document.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { update } from '../../config-store/store.ts';
import { dataPaths } from '../../host/paths.ts';
import type { TaskRow } from '../../tasks/tasks.ts';
import * as units from '../daemons/units.ts';
import { fakeCeph, managedNode } from '../testing/ceph-testbed.ts';
import { lastingFor } from './claim.ts';
import { type Hold, heldDaemons, holdsPath, placeHold, readHolds } from './holds.ts';
import * as localState from './local-state.ts';
import { flagChanges } from './noout.ts';
import { HoldSupervisor, offlineTimeoutMs } from './supervisor.ts';

const hold = (node: string, reason: Hold['reason'], more: Partial<Hold> = {}): Hold => ({
  id: `${node}/${reason}`,
  node,
  reason,
  daemons: [{ type: 'osd', id: '9001' }],
  noout: true,
  ...more,
});

async function nodeWith(placed: Hold) {
  const store = new MemoryStore();
  await update(store, 'ceph.conf', () => '[global]\nfsid = one\n');
  await update(store, membersPath, () =>
    JSON.stringify({ name: 'lab', nodes: { a: { id: 1 }, b: { id: 2 } } }),
  );
  await placeHold(store, placed);
  const state = { isOnline: true, isInMaintenance: false, isShuttingDown: false, taskRuns: false };
  const supervisor = new HoldSupervisor(
    {
      store,
      paths: dataPaths('/nonexistent'),
      settings: { node: 'a' },
      log: pino({ enabled: false }),
      tasks: { get: () => ({ status: state.taskRuns ? undefined : 'interrupted' }) as TaskRow },
    },
    {
      isOnline: () => state.isOnline,
      isInMaintenance: () => state.isInMaintenance,
      isShuttingDown: () => state.isShuttingDown,
      maintenancePaths: [],
    },
  );
  return { store, state, isHeldAt: (nowMs: number) => supervisor.check(nowMs) };
}

it.each([
  ['restart', 'taskRuns'],
  ['power', 'isShuttingDown'],
  ['maintenance', 'isInMaintenance'],
] as const)('keeps a %s hold exactly as long as its cause', async (reason, cause) => {
  const { store, state, isHeldAt } = await nodeWith(hold('a', reason));
  state[cause] = true;
  expect([await isHeldAt(0), await isHeldAt(2 * offlineTimeoutMs)]).toEqual([true, true]);
  state[cause] = false;
  expect(await isHeldAt(2 * offlineTimeoutMs)).toBe(false);
  expect(store.get(holdsPath)).toBeUndefined();
});

it('keeps the hold of a requested reboot until the node has booted again', async () => {
  const before = await nodeWith(hold('a', 'power', { until: lastingFor(60_000) }));
  expect(await before.isHeldAt(0)).toBe(true);
  const after = await nodeWith(hold('a', 'power', { until: { bootId: 'old', timeMs: Date.now() + 60_000 } }));
  expect(await after.isHeldAt(0)).toBe(false);
});

it('releases the hold of a node that stays offline, unless it is in maintenance mode', async () => {
  const { state, isHeldAt } = await nodeWith(hold('b', 'power'));
  Object.assign(state, { isOnline: false, isInMaintenance: true });
  expect([await isHeldAt(0), await isHeldAt(offlineTimeoutMs)]).toEqual([true, true]);
  state.isInMaintenance = false;
  expect(await isHeldAt(offlineTimeoutMs)).toBe(true);
  expect(await isHeldAt(2 * offlineTimeoutMs - 1)).toBe(true);
  expect(await isHeldAt(2 * offlineTimeoutMs)).toBe(false);
});

it('releases the hold of a node that has left the cluster', async () => {
  expect(await (await nodeWith(hold('c', 'power'))).isHeldAt(0)).toBe(false);
});

it('ignores the holds of a Ceph cluster that was purged', async () => {
  const { store } = await nodeWith(hold('b', 'power'));
  expect(heldDaemons(readHolds(store))).toHaveLength(1);
  await update(store, 'ceph.conf', () => '[global]\nfsid = two\n');
  expect(heldDaemons(readHolds(store))).toEqual([]);
});

it('replaces a record that was written while ceph.conf was missing', async () => {
  const store = new MemoryStore();
  await placeHold(store, hold('a', 'power'));
  await update(store, 'ceph.conf', () => '[global]\nfsid = one\n');
  await placeHold(store, hold('b', 'power'));
  expect(readHolds(store).holds).toEqual([hold('b', 'power')]);
});

it('reports a damaged record instead of treating it as empty', async () => {
  const { store } = await nodeWith(hold('b', 'power'));
  await update(store, holdsPath, () => '{');
  expect(() => readHolds(store)).toThrow('damaged');
});

it('clears only the noout flags that were set for a hold that has ended', () => {
  const daemons = ['0', '1'].map((id) => ({ type: 'osd', id }) as const);
  const record = { holds: [hold('a', 'power', { daemons })], flagged: ['1', '2'] };
  const osds = [0, 1, 2, 3].map((osd) => ({ osd, up: 1, up_from: 1, state: osd > 0 ? ['noout'] : [] }));
  expect(flagChanges(record, { osds })).toEqual({ toSet: ['0'], toClear: ['2'] });
});

it('sets the flags of a hold whose own attempt has failed', async () => {
  const calls = fakeCeph(`echo '{"osds":[{"osd":9001,"state":[]}]}'`);
  const node = await managedNode();
  const supervisor = new HoldSupervisor(
    { ...node, tasks: { get: () => undefined } },
    { isOnline: () => true, isInMaintenance: () => false, isShuttingDown: () => true, maintenancePaths: [] },
  );
  await supervisor.check();
  await placeHold(node.store, hold('a', 'power'));
  await supervisor.check();
  await supervisor.check();
  expect(calls()).toEqual(['--format json osd dump', 'osd set-group noout osd.9001']);
});

it('sets noout on OSDs that start during maintenance mode, and keeps it when they stop', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  fakeCeph(`echo '{"osds":[{"osd":1,"state":[]},{"osd":2,"state":[]}]}'`);
  const node = await managedNode();
  const supervisor = new HoldSupervisor(
    { ...node, tasks: { get: () => undefined } },
    { isOnline: () => true, isInMaintenance: () => true, isShuttingDown: () => false, maintenancePaths: [] },
  );
  const flaggedWith = async (existing: string[], running: string[]) => {
    vi.spyOn(units, 'localDaemons').mockReturnValue(existing.map((id) => ({ type: 'osd', id })));
    vi.spyOn(units, 'daemonState').mockImplementation(async ({ id }) => ({
      running: running.includes(id),
      enabled: true,
    }));
    expect.soft(await supervisor.check()).toBe(true);
    return readHolds(node.store).flagged;
  };
  expect(await flaggedWith(['1'], [])).toEqual([]);
  expect(await flaggedWith(['1'], ['1'])).toEqual(['1']);
  expect(await flaggedWith(['1', '2'], ['2'])).toEqual(['1', '2']);
  expect(await flaggedWith(['2'], [])).toEqual(['2']);
});

it('keeps the hold of the previous reboot if the next one begins during the check', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const { state, isHeldAt } = await nodeWith(hold('a', 'power'));
  vi.spyOn(localState, 'returnObstacle').mockImplementation(async () => {
    state.isShuttingDown = true;
    return undefined;
  });
  expect(await isHeldAt(0)).toBe(true);
});
