import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, it, onTestFinished, vi } from 'vitest';
import * as command from '../command.ts';
import { fakePrograms } from '../testing/fake-programs.fixture.ts';
import { planPools, withNewPools } from './create.ts';

/** Creates the pool `a-data` with an existing profile that has k=3 and m=1. */
async function createWithProfile(profile: string) {
  const pool = { pool_name: 'a-data', size: 4, min_size: 3, flags_names: '' };
  fakePrograms({
    ceph: {
      'profile ls': [profile],
      'profile get': { k: '3', m: '1', 'crush-device-class': 'ssd' },
      'pool ls': [{ ...pool, options: {}, application_metadata: {} }],
      'rule dump': [],
    },
  });
  const change = vi.spyOn(command, 'cephChange').mockResolvedValue(partial({}));
  onTestFinished(() => change.mockRestore());
  const task = { user: 'root@pam', signal: new AbortController().signal, log() {}, warn: vi.fn() };
  const { pools } = planPools({ name: 'a', 'erasure-coding': `k=2,m=2,profile=${profile}` });
  await withNewPools(task, pools.slice(0, 1), []);
  return { changes: change.mock.calls.join('\n'), warnings: task.warn.mock.calls.join('\n') };
}

it('does not replace a requested profile that has the default name', async () => {
  expect((await createWithProfile('pve_ec_a')).changes).not.toContain('erasure-code-profile');
});

it('checks the redundancy of the requested profile, which overrides k and m', async () => {
  expect((await createWithProfile('custom')).warnings).toContain('without any redundancy');
});
