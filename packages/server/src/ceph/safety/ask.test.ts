/** @module-tag safety */
import { expect, it } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { update } from '../../config-store/store.ts';
import { fakePrograms } from '../testing/fake-programs.fixture.ts';
import { authorizeOverride, findObjection, monitorObjection } from './ask.ts';

it.each([
  ['stops one of three', 'abc', 'abc', 'stop', 'a', '', true],
  ['keeps the second of three running', 'abc', 'ab', 'stop', 'a', '', false],
  ['stops one that has left the quorum', 'abc', 'ab', 'stop', 'c', '', true],
  ['counts a held one as stopped', 'abc', 'abc', 'stop', 'a', 'b', false],
  ['keeps both of two running', 'ab', 'ab', 'stop', 'a', '', false],
  ['stops two of five', 'abcde', 'abcde', 'stop', 'a', 'b', true],
  ['destroys one of two', 'ab', 'ab', 'destroy', 'a', '', true],
  ['destroys a dead one', 'abc', 'ab', 'destroy', 'c', '', true],
  ['keeps a live one while another is dead', 'abc', 'ab', 'destroy', 'a', '', false],
  ['keeps a live one while another is held', 'abc', 'abc', 'destroy', 'a', 'b', false],
  ['keeps the last one', 'a', 'a', 'destroy', 'a', '', false],
] as const)('the monitor check %s', (_title, members, quorum, action, ids, held, isSafe) => {
  const status = { quorum_names: [...quorum], monmap: { mons: [...members].map((name) => ({ name })) } };
  expect(monitorObjection(status, action, [...ids], [...held]) === undefined).toBe(isSafe);
});

it('allows an override only for root@pam itself', () => {
  for (const user of ['admin@pve', 'root@pam!token', 'root@pve'])
    expect(() => authorizeOverride(user, true)).toThrow('only root@pam');
  expect(() => authorizeOverride('root@pam', true)).not.toThrow();
  expect(() => authorizeOverride('admin@pve', false)).not.toThrow();
});

it.each(['stop', 'destroy'] as const)(
  "lets an OSD %s if only the manager's pool needs it",
  async (action) => {
    const objectionWith = (dump: object | Error) => {
      fakePrograms({ ceph: { 'osd dump': dump, '': new Error('Error EBUSY: still needed') } });
      return findObjection({ store: new MemoryStore() }, { action, daemons: [{ type: 'osd', id: '0' }] });
    };
    const pools = (...names: string[]) => ({ osds: [], pools: names.map((pool_name) => ({ pool_name })) });
    expect(await objectionWith(pools('.mgr'))).toBeUndefined();
    expect(String(await objectionWith(pools('.mgr', 'vms')))).toContain('still needed');
    expect(String(await objectionWith(new Error('no response')))).toContain('unknown');
  },
);

it.each([
  ['refuses the stop of an OSD while nodown is set for all', ['nodown'], { osd: 0, up: 1, state: [] }, true],
  ['refuses the stop of an OSD that has nodown', [], { osd: 0, up: 1, state: ['nodown'] }, true],
  ['allows the stop of an OSD if another has nodown', [], { osd: 1, up: 1, state: ['nodown'] }, false],
  ['allows the stop of an OSD that is down despite nodown', ['nodown'], { osd: 0, up: 0, state: [] }, false],
])('%s', async (_title, flags, osd, isRefused) => {
  fakePrograms({
    ceph: {
      'osd dump': { flags: ['sortbitwise', ...flags].join(), osds: [osd], pools: [] },
      'ok-to-stop': '',
    },
  });
  const objection = await findObjection(
    { store: new MemoryStore() },
    { action: 'stop', daemons: [{ type: 'osd', id: '0' }] },
  );
  expect(objection?.toString()).toEqual(isRefused ? expect.stringContaining('flag nodown') : undefined);
});

it.each(['stop', 'destroy'] as const)(
  "refuses to %s an OSD if a storage uses the manager's pool",
  async (action) => {
    const store = new MemoryStore();
    await update(store, 'storage.cfg', () => 'rbd: vms\n\tpool .mgr\n');
    const dump = { osds: [], pools: [{ pool_name: '.mgr' }] };
    fakePrograms({ ceph: { 'osd dump': dump, '': new Error('Error EBUSY: still needed') } });
    const objection = await findObjection({ store }, { action, daemons: [{ type: 'osd', id: '0' }] });
    expect(String(objection)).toContain('still needed');
  },
);

it.each(['crush_node_flags', 'device_class_flags'])(
  'refuses the stop of an OSD with nodown in %s',
  async (key) => {
    const dump = { flags: '', osds: [{ osd: 0, up: 1, state: [] }], pools: [], [key]: { group: ['nodown'] } };
    fakePrograms({ ceph: { 'osd dump': dump, 'ok-to-stop': '' } });
    const objection = await findObjection(
      { store: new MemoryStore() },
      { action: 'stop', daemons: [{ type: 'osd', id: '0' }] },
    );
    expect(String(objection)).toContain('flag nodown');
  },
);
