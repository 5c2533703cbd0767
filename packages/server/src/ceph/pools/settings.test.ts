import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, it, onTestFinished, vi } from 'vitest';
import * as localFiles from '../config/local-files.ts';
import { fakePrograms } from '../testing/fake-programs.fixture.ts';
import { checkPoolUpdate } from './settings.ts';

it.each([
  ['all copies exist', { pg_stats: [{ acting: [0, 1, 2] }] }, 'allowed'],
  ['an OSD is down', { pg_stats: [{ acting: [0, 1, 2] }, { acting: [0, 1] }] }, 'would block I/O now'],
  ['a chunk is missing', { pg_stats: [{ acting: [0, 2147483647, 2] }] }, 'would block I/O now'],
  ['no manager responds', new Error('timed out'), 'is unknown'],
])('checks a higher min_size while %s', async (_state, groups, expected) => {
  const requireCeph = vi.spyOn(localFiles, 'requireCeph').mockReturnValue(partial({}));
  onTestFinished(() => requireCeph.mockRestore());
  const pools = [{ pool_name: 'vms', type: 1, size: 3, min_size: 2 }];
  fakePrograms({
    ceph: {
      'ls-by-pool': groups,
      'pool ls': pools,
      'osd dump': { pools },
      'osd tree': { nodes: [] },
      'rule dump': [],
    },
  });
  const check = (override: boolean) =>
    checkPoolUpdate(partial({}), { name: 'vms', min_size: 3, override }).then(() => 'allowed', String);
  expect(await check(false)).toContain(expected);
  expect(await check(true)).toBe('allowed');
});
