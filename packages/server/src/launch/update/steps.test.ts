import { expect, test } from 'vitest';
import { restorePointName } from './steps.ts';

test('gives updates within one second different snapshot names', () => {
  const now = new Date('2027-01-04T13:06:03Z');
  const snapshots = {};
  for (let update = 0; update < 3; update++)
    Object.assign(snapshots, { [restorePointName(snapshots, now)]: {} });
  expect(Object.keys(snapshots)).toEqual(['', '-2', '-3'].map((end) => `before-update-20270104130603${end}`));
});
