import { expect, it } from 'vitest';
import { type Candidate, place } from './placement.ts';

const vm = (vmid: number, memoryBytes: number, allowed = ['b', 'c']): Candidate => ({
  vmid,
  type: 'qemu',
  memoryBytes,
  isHa: false,
  allowed,
});
const free = new Map([
  ['b', 10],
  ['c', 8],
]);

it('keeps the only possible target of a guest free for it', () => {
  const { moves, blockers } = place([vm(100, 7), { ...vm(101, 6, ['b']), type: 'lxc' }], free, false);
  expect(blockers).toEqual([]);
  expect(moves).toEqual([
    { vmid: 100, type: 'qemu', action: 'migrate', target: 'c' },
    { vmid: 101, type: 'lxc', action: 'restart', target: 'b' },
  ]);
});

it('shuts down a guest that has no target or does not fit only with consent', () => {
  const guests = [vm(100, 11), vm(101, 1, ['offline'])];
  expect(place(guests, free, false).blockers.map(String)).toEqual([
    expect.stringContaining('Guest 101 cannot migrate: no other node can run it'),
    expect.stringContaining('Guest 100 cannot migrate: no other node has enough free memory'),
  ]);
  expect(place(guests, free, true).moves.map(({ action }) => action)).toEqual(['shutdown', 'shutdown']);
});
