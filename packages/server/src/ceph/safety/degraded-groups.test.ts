/** @module-tag safety */
import { expect, it } from 'vitest';
import { managedNode } from '../testing/ceph-testbed.ts';
import { fakePrograms } from '../testing/fake-programs.fixture.ts';
import { findObjection } from './ask.ts';
import { placeHold } from './holds.ts';

/** `shards` lists the OSDs that have the objects which are still being recovered. */
const group = (acting: number[], shards: string) => ({
  pg_stats: [{ pgid: '2.1f', acting, object_location_counts: [{ shards, objects: 5 }] }],
});

/** Ceph's own check agrees to the stop of osd.1. */
async function verdict(groups: object, held: string[] = [], profile = ''): Promise<string> {
  const pools = [{ pool: 2, pool_name: 'vms', min_size: 2, erasure_code_profile: profile }];
  fakePrograms({
    ceph: {
      'ok-to-stop': '',
      'osd dump': { flags: '', osds: [], pools, erasure_code_profiles: { ec: { k: '2' } } },
      'pg ls degraded recovering recovery_wait': groups,
    },
  });
  const services = await managedNode();
  const daemons = held.map((id) => ({ type: 'osd', id }) as const);
  await placeHold(services.store, { id: 'b/power', node: 'b', reason: 'power', daemons, noout: true });
  const objection = await findObjection(services, { action: 'stop', daemons: [{ type: 'osd', id: '1' }] });
  return String(objection ?? 'allowed');
}

it.each([
  ['is needed for min_size', group([0, 1], '0')],
  ['is needed for min_size of an erasure-coded pool', group([0, 1, 2147483647], '0(0)')],
  ['has the only copy of some objects', group([0, 2, 3], '1')],
])('refuses to stop an OSD that %s during a recovery', async (_role, groups) => {
  expect(await verdict(groups)).toContain('placement group 2.1f');
});

it.each([
  ['no group is degraded', { pg_ready: true }],
  ['enough OSDs remain', group([0, 1, 2], '0,2')],
  ['a group that is already blocked does not use it', group([0], '')],
])('allows the stop of an OSD if %s', async (_state, groups) => {
  expect(await verdict(groups)).toBe('allowed');
});

it('counts the recovering OSD of a rebooting node as stopped', async () => {
  expect(await verdict(group([0, 1, 2], '0'), ['2'])).toContain('placement group 2.1f');
});

it('refuses the stop if the degraded groups cannot be listed', async () => {
  expect(await verdict(new Error('no response'))).toContain('is unknown');
});

it.each([
  ['refuses a stop that leaves fewer than k chunks', '0(0),1(1)', 'placement group 2.1f'],
  ['counts two copies of one chunk once', '0(0),1(1),4(0)', 'placement group 2.1f'],
  ['allows a stop that leaves k chunks', '0(0),1(1),3(2)', 'allowed'],
  ['allows a stop that does not affect objects with too few chunks', '0(0)', 'allowed'],
])('%s in an erasure-coded pool', async (_title, shards, expected) => {
  expect(await verdict(group([0, 2, 3], shards), [], 'ec')).toContain(expected);
});
