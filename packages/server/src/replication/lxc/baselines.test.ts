/** @module-tag safety */
import { expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { changeReplicationState, markRolledBack } from '../job-state.ts';
import { noState, replicationState } from '../jobs.ts';
import { Baselines } from './baselines.ts';

const volid = 'pool:200/subvol-200-disk-0.subvol';
const synced = { ...noState, lastSync: 100, volumes: [volid] };

test('looks for changes since the snapshot that the first run has just sent', () => {
  const baselines = new Baselines(noState);
  expect(baselines.next(volid, undefined, { name: 'first', time: 50 })).toBe(0);
  expect(baselines.next(volid, 'first')).toBe(50);
});

test('compares contents when a state does not descend from the one on the target', () => {
  const baselines = new Baselines(synced);
  expect(baselines.next(volid, undefined, { name: 'first', time: 50 })).toBe('unrelated');
  expect(baselines.next(volid, 'first', { name: 'second', time: 150 })).toBe(50);
  expect(baselines.next(volid, 'first')).toBe('unrelated');
  expect(new Baselines({ ...synced, lastSync: 0 }).next(volid, undefined)).toBe('unrelated');
});

test('compares contents after a rollback, and change times otherwise', async () => {
  const store = new MemoryStore();
  await store.commit([], [{ path: 'replication.cfg', text: 'local: 200-0\n\ttarget pve2\n' }]);
  await changeReplicationState(store, { id: '200-0', target: 'pve2' }, () => synced);
  const baseline = () => new Baselines(replicationState(store, '200-0')).next(volid, 'first');
  expect(baseline()).toBe(100);
  await markRolledBack(store, 200);
  expect(baseline()).toBe('unrelated');
});

test('compares contents when a volume has taken the name of a removed one', () => {
  expect(new Baselines({ ...synced, removedVolumes: [volid] }).next(volid, undefined)).toBe('unrelated');
});
