import { afterEach, expect, it, vi } from 'vitest';
import * as units from '../../ceph/daemons/units.ts';
import { managedNode } from '../../ceph/testing/ceph-testbed.ts';
import { type FakePrograms, fakePrograms } from '../../ceph/testing/fake-programs.fixture.ts';
import { testServices } from '../../node/testing/services.ts';
import { readiness } from './status.ts';

afterEach(() => vi.restoreAllMocks());

const groupsIn = (name: string) => ({ pg_summary: { num_pg_by_state: [{ name, num: 8 }] } });

/** Returns the pending recovery of a node with one running daemon. The monitors still report clean groups. */
async function recoveryWith(outputs: FakePrograms[string], type: units.DaemonType = 'osd') {
  vi.spyOn(units, 'localDaemons').mockReturnValue([{ type, id: '0' }]);
  vi.spyOn(units, 'daemonState').mockResolvedValue({ running: true, enabled: true });
  fakePrograms({
    ceph: {
      'osd dump': { osds: [{ osd: 0, up: 1 }] },
      quorum_status: { quorum_names: ['0'] },
      status: { pgmap: { pgs_by_state: [{ state_name: 'active+clean', count: 8 }] } },
      'pg stat': groupsIn('active+clean'),
      ...outputs,
    },
  });
  return (await readiness(testServices(await managedNode())))['ceph-recovery'];
}

it.each(['unknown', 'active+recovering+degraded', 'active+recovery_toofull+degraded'])(
  'reports a pending recovery while the manager lists groups as %s',
  async (state) => {
    expect(await recoveryWith({ 'pg stat': groupsIn(state) })).toContain('8 placement groups');
  },
);

it.each(['active+clean', 'active+undersized+degraded', 'active+remapped+backfilling'])(
  'reports no pending recovery for groups that are %s',
  async (state) => {
    expect(await recoveryWith({ 'pg stat': groupsIn(state) })).toBeUndefined();
  },
);

it.each(['osd dump', 'quorum_status', 'pg stat'])('reports a pending recovery if %s fails', async (query) => {
  expect(await recoveryWith({ [query]: new Error('no response') })).toContain('no response');
});

it('needs no manager to finish the reboot of a node without OSDs', async () => {
  expect(await recoveryWith({ 'pg stat': new Error('no response') }, 'mon')).toBeUndefined();
});

it.each([
  ['waits for degraded groups right after an OSD has come up', 2000, true],
  ['ignores degraded groups that have had time to report', 60_000, false],
])('%s', async (_title, ageMs, isPending) => {
  const last_up_change = new Date(Date.now() - ageMs).toISOString().replace('Z', '123+0000');
  const recovery = await recoveryWith({
    'osd dump': { flags: '', osds: [], pools: [], last_up_change },
    'pg stat': groupsIn('active+undersized+degraded'),
  });
  expect(recovery).toEqual(isPending ? expect.stringContaining('8 placement groups') : undefined);
});
