/** @module-tag safety */
import { expect, it } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { waitUntilDrained } from '../osd/drain.ts';
import { fakePrograms } from '../testing/fake-programs.fixture.ts';
import { findObjection } from './ask.ts';

const recovering = 'active+recovering+degraded';
const backfilling = 'active+remapped+backfilling';

/** osd.0 is up and out, and Ceph's own check releases it. */
function cephWith(state: string, stored: number | Error) {
  fakePrograms({
    ceph: {
      'safe-to-destroy': '',
      'osd dump': { flags: '', osds: [{ osd: 0, up: 1, in: 0, state: [] }] },
      'pg stat': { pg_summary: { num_pg_by_state: [{ name: 'active+clean' }, { name: state }] } },
      'tell osd.0 status': stored instanceof Error ? stored : { num_pgs: stored },
      status: { pgmap: {}, health: {} },
    },
  });
}

it.each([
  [recovering, 8, false],
  [backfilling, 8, false],
  ['stale+active+clean', 8, false],
  [recovering, new Error('no response'), false],
  [recovering, 0, true],
  ['active+clean+scrubbing', 8, true],
] as const)(
  'checks the removal of an out OSD while a group is %s (stored: %s)',
  async (state, stored, isSafe) => {
    cephWith(state, stored);
    const objection = await findObjection(
      { store: new MemoryStore() },
      { action: 'destroy', daemons: [{ type: 'osd', id: '0' }] },
    );
    expect(objection === undefined).toBe(isSafe);
  },
);

it('keeps a replacement waiting while the recovery may read from the old OSD', async () => {
  const task = { signal: new AbortController().signal, log: () => {}, progress: () => {} };
  const wait = () =>
    waitUntilDrained(0, task, () => {
      throw new Error('still waiting');
    });
  for (const stored of [8, new Error('no response')]) {
    cephWith(recovering, stored);
    await expect(wait()).rejects.toThrow('still waiting');
  }
  cephWith('active+clean', 8);
  await wait();
});
