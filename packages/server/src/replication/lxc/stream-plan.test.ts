/** @module-tag safety */
import { expect, test } from 'vitest';
import { planStreams } from './stream-plan.ts';

const [last, other] = ['__sync_100-0_a__', '__sync_100-1_b__'];
/** A `*` marks a snapshot that only has the same name. */
const identify = (names: string[]) => names.map((id) => ({ name: id.replace('*', ''), id }));

function plan(
  own: string[],
  theirs: string[],
  { format = 'zfs', target = 'zfs', complete = ['a', 'b'] } = {},
) {
  const wanted = own.filter((name) => !name.startsWith('__'));
  return planStreams(
    { job: '100-0', volid: 'a', format, isLinear: format === 'zfs', snapshots: identify(own), wanted },
    {
      moment: 'a',
      complete,
      receivers: { a: { format: target, snapshots: identify(theirs), availableBytes: 0 } },
    },
  );
}

test('sends new snapshots and the sync points of other jobs on top of the last run', () => {
  expect(plan(['one', last, 'two', other], ['one', last])).toEqual({ base: last, missing: ['two', other] });
});

test('forwards the sync points of other jobs from an older base on btrfs', () => {
  expect(plan(['one', other], ['one', last], { format: 'btrfs', target: 'btrfs' })?.missing).toEqual([other]);
});

test('uses rsync between different stream formats', () => {
  expect(plan([], [], { target: 'btrfs', complete: [] })).toBeUndefined();
});

test('sends a full ZFS stream only to an unfinished volume', () => {
  expect(plan(['one'], [], { complete: [] })).toEqual({ base: undefined, missing: ['one'] });
  expect(plan([], [])).toBeUndefined();
});

test('does not use a snapshot as the base because of its name', () => {
  expect(plan(['one'], ['one*'], { complete: ['a'] })).toBeUndefined();
});

test('uses rsync if ZFS would destroy a foreign snapshot or cannot insert an older one', () => {
  expect(plan([last], [last, 'autosnap'])).toBeUndefined();
  expect(plan(['one', last], [last])).toBeUndefined();
});

test('uses an older base after a rollback only if the replica stays at one point in time', () => {
  expect(plan(['one'], ['one', last])).toBeUndefined();
  expect(plan(['one'], ['one', last], { complete: ['a'] })?.base).toBe('one');
  expect(plan(['one'], ['one', last], { format: 'btrfs', target: 'btrfs' })?.base).toBe('one');
});
