import { expect, it } from 'vitest';
import type { BackupJob } from './guest-selection.ts';
import {
  changeToInclude,
  isSelectionComplete,
  selectionOf,
  selectionParams,
  willBackUpAny,
} from './guest-selection.ts';

const job = (selection: object) => ({ id: 'x', type: 'vzdump', enabled: 1, ...selection }) as BackupJob;

it('converts each selection mode from a job to API parameters', () => {
  for (const [selection, params] of [
    [{ all: 1 }, { all: true }],
    [{ vmid: '100,101' }, { vmid: '100,101' }],
    [
      { all: 1, exclude: '100,101' },
      { all: true, exclude: '100,101' },
    ],
    [{ tags: 'db,prod' }, { tags: 'db,prod' }],
    [{ pool: 'web' }, { pool: 'web' }],
    [
      { pool: 'web', exclude: '100' },
      { pool: 'web', exclude: '100' },
    ],
    [
      { tags: 'db', exclude: '100,101' },
      { tags: 'db', exclude: '100,101' },
    ],
  ] as const) {
    expect(selectionParams(selectionOf(job(selection)))).toEqual(params);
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

it.each([
  [{ vmid: '101' }, { vmid: '101,100' }],
  [{ all: 1, exclude: '100,101' }, { exclude: '101' }],
  [{ exclude: '100' }, { all: true, delete: 'exclude' }],
  [{ pool: 'web' }, undefined],
  [{}, { vmid: '100' }],
  [{ vmid: '101', enabled: 0 }, undefined],
  [{ vmid: '101', 'next-run': 0 }, undefined],
  [{ vmid: '101', 'test-only': 1 }, undefined],
  [{ vmid: '101', node: 'pve2' }, undefined],
] as const)('adds guest 100 to the job %j with the update %j', (options, update) => {
  const job = { id: 'nightly', type: 'vzdump', enabled: 1, 'next-run': 1, ...options } as const;
  expect(changeToInclude(job, { vmid: 100, node: 'pve1' })).toEqual(update);
});

it.each<[Partial<BackupJob>, boolean]>([
  [{ all: 1 }, true],
  [{ tags: 'db', node: 'a' }, true],
  [{}, false],
  [{ vmid: '999' }, false],
  [{ pool: 'empty' }, false],
  [{ all: 1, exclude: '100' }, false],
  [{ all: 1, node: 'b' }, false],
  [{ all: 1, enabled: 0 }, false],
  [{ all: 1, 'test-only': 1 }, false],
  [{ all: 1, 'next-run': 0 }, false],
])('a job with %j will back up the only guest: %s', (settings, expected) => {
  expect(willBackUpAny(job({ 'next-run': 1, ...settings }), [{ vmid: 100, node: 'a', tags: 'db' }])).toBe(
    expected,
  );
});
