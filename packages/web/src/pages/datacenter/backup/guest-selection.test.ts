import { expect, it } from 'vitest';
import type { BackupJob } from './backup-jobs.tsx';
import { isSelectionComplete, selectionOf, selectionParams } from './guest-selection.ts';

const job = (selection: object) => ({ id: 'x', type: 'vzdump', enabled: 1, ...selection }) as BackupJob;

it('converts each selection mode from a job to API parameters', () => {
  for (const [selection, params, gone] of [
    [{ all: 1 }, { all: true }, ['exclude']],
    [{ vmid: '100,101' }, { vmid: '100,101' }, ['exclude']],
    [{ all: 1, exclude: '100,101' }, { all: true, exclude: '100,101' }, []],
    [{ tags: 'db,prod' }, { tags: 'db,prod' }, ['exclude']],
    [{ pool: 'web' }, { pool: 'web' }, ['exclude']],
  ] as const) {
    expect(selectionParams(selectionOf(job(selection)))).toEqual({ params, gone });
  }
});

it('requires numeric VMIDs when guests are listed explicitly', () => {
  const some = { mode: 'some', pool: '', tags: '' } as const;
  expect(['100 101;102', '', 'abc'].map((ids) => isSelectionComplete({ ...some, ids }))).toEqual([
    true,
    false,
    false,
  ]);
});
