/** Tests how the selection of a backup job follows changes. */
import { expect, test } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { jobs } from '../tasks/jobs.ts';
import { purgeFromBackupJobs, updateBackupJob } from './jobs.ts';

async function storeWith(...selections: string[]): Promise<MemoryStore> {
  const store = new MemoryStore();
  const text = selections.map((lines, i) => `vzdump: job${i}\n\tschedule daily\n\t${lines}\n`).join('\n');
  await store.commit([], [{ path: 'jobs.cfg', text }]);
  return store;
}

const selectionsIn = (store: MemoryStore) => jobs(store).map(({ lines }) => lines.slice(1).flat().join(' '));

test('purging a guest removes it from all lists, and removes a job that has no guest left', async () => {
  const store = await storeWith('vmid 100,101', 'vmid 101', 'exclude 101', 'exclude 101,1010', 'pool web');
  await purgeFromBackupJobs(store, 101, 'test');
  expect(selectionsIn(store)).toEqual(['vmid 100', 'all 1', 'exclude 1010', 'pool web']);
});

test('a new selection mode drops the exclusions of the previous one', async () => {
  const store = await storeWith('all 1\n\texclude 101');
  await updateBackupJob(store, 'job0', { vmid: '100,101' }, [], 'test');
  expect(selectionsIn(store)).toEqual(['vmid 100,101']);
});
