/** Tests how the selection and the last run of a backup job follow changes. */
import { expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { claimRun, jobs, lastRun, nextRun, requireJob } from '../../tasks/jobs/jobs.ts';
import { purgeFromJobs, updateGuestJob } from './job-changes.ts';

const firstJob = { type: 'vzdump', id: 'job0', author: 'test' };

async function storeWith(...selections: string[]): Promise<MemoryStore> {
  const store = new MemoryStore();
  const text = selections.map((lines, i) => `vzdump: job${i}\n\tschedule daily\n\t${lines}\n`).join('\n');
  await store.commit([], [{ path: 'jobs.cfg', text }]);
  return store;
}

const selectionsIn = (store: MemoryStore) => jobs(store).map(({ lines }) => lines.slice(1).flat().join(' '));

test('purging a guest removes it from all lists, and removes a job that has no guest left', async () => {
  const store = await storeWith('vmid 100,101', 'vmid 101', 'exclude 101', 'exclude 101,1010', 'pool web');
  await purgeFromJobs(store, 101, 'test');
  expect(selectionsIn(store)).toEqual(['vmid 100', 'all 1', 'exclude 1010', 'pool web']);
});

test('a new selection mode drops the exclusions of the previous one', async () => {
  const store = await storeWith('all 1\n\texclude 101');
  await updateGuestJob(store, firstJob, { vmid: '100,101' }, []);
  expect(selectionsIn(store)).toEqual(['vmid 100,101']);
});

test.each([
  ['enabled 0', { enabled: true }, false],
  ['enabled 1', { enabled: true, comment: 'nightly' }, true],
])(
  'after a job with "%s" is changed by %j, its past runs count as missed: %s',
  async (line, change, missed) => {
    const store = await storeWith(`all 1\n\t${line}`);
    const job = requireJob(store, 'vzdump', 'job0');
    await claimRun(store, job, Date.now() - 3 * 86_400_000, 'pve2');
    await updateGuestJob(store, firstJob, change, []);
    const due = nextRun(job, (lastRun(store, job, 'pve2') ?? 0) * 1000) ?? 0;
    expect(due < Date.now() - 60_000).toBe(missed);
  },
);

test.each([
  { vmid: '100', pool: 'web' },
  { vmid: '100', tags: 'db' },
  { vmid: '100', all: true },
  { pool: 'web', tags: 'db' },
])('a job refuses the selection %j instead of dropping a part of it', async (selection) => {
  const store = await storeWith('vmid 101');
  await expect(updateGuestJob(store, firstJob, selection, [])).rejects.toMatchObject({
    code: 'parameter',
  });
  expect(selectionsIn(store)).toEqual(['vmid 101']);
});

test.each([
  [{ vmid: '100', all: false }, 'vmid 100'],
  [{ pool: 'web', all: true }, 'pool web'],
])('a job accepts the selection %j', async (selection, stored) => {
  const store = await storeWith('vmid 101');
  await updateGuestJob(store, firstJob, selection, []);
  expect(selectionsIn(store)).toEqual([stored]);
});
