/** @module-tag safety */
import { partial } from '@ryokan/api/testing/partial.ts';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import * as drivers from '../../guests/drivers.ts';
import { createLogger } from '../../host/log.ts';
import { applyViews, claimRunningGuests, type NodeView } from './owners.ts';

const log = createLogger('test', 'silent');
let store: MemoryStore;

const write = (path: string, text: string) => store.commit([], [{ path, text }]);
const view = (node: string, isCurrent: boolean, owner: string, status: string): NodeView => ({
  node,
  isCurrent,
  guests: [{ vmid: 100, type: 'qemu', node: owner, status }],
});

beforeEach(async () => {
  store = new MemoryStore();
  await write('vmlist/100', 'qemu pve1\n');
  await write('nodes/pve1/qemu-server/100.conf', 'memory: 32\n');
});

test.each([
  [
    'the node that runs it',
    [view('pve3', true, 'pve3', 'stopped'), view('pve2', false, 'pve2', 'running')],
    'pve2',
  ],
  ['its owner according to a node with quorum', [view('pve3', true, 'pve2', 'stopped')], 'pve2'],
  ['its restored owner if only an outdated node disagrees', [view('pve2', false, 'pve2', 'stopped')], 'pve1'],
])('gives a guest to %s', async (_who, views, owner) => {
  await applyViews({ store, log }, views);
  expect(guestOwner(store, 100)?.node).toBe(owner);
  expect(store.get(`nodes/${owner}/qemu-server/100.conf`)).toBeDefined();
});

test('drops the HA orders that were pending at the time of the backup', async () => {
  const service_status = { 'vm:100': { state: 'migrate', target: 'pve2' }, 'vm:101': { state: 'started' } };
  await write('ha/manager_status', JSON.stringify({ service_status }));
  await write('ha/crm_commands', 'stop vm:101 0\n');
  await applyViews({ store, log }, []);
  expect(store.get('ha/manager_status')?.text).toBe('{"service_status":{"vm:101":{"state":"started"}}}\n');
  expect(store.get('ha/crm_commands')).toBeUndefined();
});

test.each([
  ['running', 'started', {}],
  ['stopped', 'stopped', { 'vm:100': { state: 'stopped' } }],
])('requests a guest that was stopped in the backup and is %s now to be %s', async (now, state, services) => {
  await write('ha/resources.cfg', 'vm: 100\n\tstate stopped\n');
  await write('ha/manager_status', JSON.stringify({ service_status: { 'vm:100': { state: 'stopped' } } }));
  await applyViews({ store, log }, [view('pve1', true, 'pve1', now)]);
  expect(store.get('ha/resources.cfg')?.text).toContain(`state ${state}`);
  expect(JSON.parse(store.get('ha/manager_status')?.text ?? '')).toEqual({ service_status: services });
});

test('arms HA if it was disarmed at the time of the backup', async () => {
  const disarm = { mode: 'freeze', state: 'disarmed' };
  await write('ha/manager_status', JSON.stringify({ service_status: {}, disarm }));
  await write('ha/network-trials', 'pve2\n');
  await applyViews({ store, log }, []);
  expect(store.get('ha/manager_status')?.text).toBe('{"service_status":{}}\n');
  expect(store.get('ha/network-trials')).toBeUndefined();
});

test.each([
  ['backup', undefined, false],
  ['backup', 'backup', true],
  ['rollback', undefined, true],
  ['mounted', undefined, true],
])('restored lock %s, present lock %s: keeps it: %s', async (restored, lock, isKept) => {
  const path = 'nodes/pve1/qemu-server/100.conf';
  await write(path, `lock: ${restored}\nmemory: 32\n`);
  const guest = { vmid: 100, type: 'qemu' as const, node: 'pve1', ...(lock ? { lock } : {}) };
  await applyViews({ store, log }, [{ node: 'pve2', isCurrent: true, guests: [guest] }]);
  expect(store.get(path)?.text.includes('lock:')).toBe(isKept);
});

test.each([
  ['claims a running guest although all revisions are raised meanwhile', '', 'pve2'],
  ['leaves a running guest to an owner that begins a new epoch meanwhile', 'vmlist/100', 'pve1'],
])('%s', async (_title, raisedPrefix, owner) => {
  onTestFinished(() => void vi.restoreAllMocks());
  await write('cluster.json', JSON.stringify({ nodes: { pve1: {}, pve2: {} } }));
  await write('cluster-unclaimed/pve2', '1\n');
  vi.spyOn(drivers, 'isGuestRunning').mockReturnValue(true);
  const [get, commit] = [store.get.bind(store), store.commit.bind(store)];
  vi.spyOn(store, 'commit').mockImplementation((_conditions, writes) => commit([], writes));
  // The request to the owner fails before it is sent, because this node has no cluster key.
  vi.spyOn(log, 'warn').mockImplementation(() => {
    vi.spyOn(store, 'get').mockImplementation((path) => {
      const doc = get(path);
      return doc && path.startsWith(raisedPrefix) ? { ...doc, revision: doc.revision + 1000 } : doc;
    });
  });
  await claimRunningGuests({ store, log, paths: partial({}), settings: { node: 'pve2' } });
  expect(log.warn).toHaveBeenCalledOnce();
  expect(guestOwner(store, 100)?.node).toBe(owner);
});
