import { expect, it } from 'vitest';
import { usageOfAllGuests } from '../../../ha/placement/usage.ts';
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

it('demands free memory for the configured size of a VM, as the target of its migration does', () => {
  const guests = [{ ...vm(100, 2), requiredBytes: 11 }];
  expect(place(guests, free, false).blockers.map(String)).toEqual([
    expect.stringContaining('Guest 100 cannot migrate: no other node has enough free memory'),
  ]);
  expect(place(guests, free, true).moves.map(({ action }) => action)).toEqual(['shutdown']);
});

it('counts only the used memory of the VMs that migrate earlier', () => {
  const sized = (vmid: number, used: number, requiredBytes: number) => ({
    ...vm(vmid, used, ['b']),
    requiredBytes,
  });
  expect(place([sized(100, 2, 10), sized(101, 3, 8)], free, false).blockers).toEqual([]);
  expect(place([sized(100, 2, 2), sized(101, 3, 9)], free, false).blockers).toHaveLength(1);
});

/** Node b has more free memory than node c, but is much busier. */
function usage() {
  const node = (cpu: number, memory: number) => ({ size: { cpu: 4, memory: 100 }, used: { cpu, memory } });
  const guest = { node: 'a', running: true, size: { cpu: 2, memory: 1 } };
  return usageOfAllGuests('basic', {
    nodes: new Map([
      ['b', node(4, 90)],
      ['c', node(0, 92)],
    ]),
    guests: new Map([100, 101, 102].map((vmid) => [`vm:${vmid}`, guest])),
  });
}
const targetsFor = (...guests: Candidate[]) =>
  place(guests, free, false, usage()).moves.map(({ target }) => target);

it('ranks the targets with the HA scheduler', () => {
  expect(targetsFor(vm(100, 1))).toEqual(['c']);
});

it('uses a node that could not be checked only if there is no other', () => {
  expect(targetsFor({ ...vm(100, 1), unchecked: ['c'] })).toEqual(['b']);
  expect(targetsFor({ ...vm(100, 1, ['c']), unchecked: ['c'] })).toEqual(['c']);
});

it("ranks by free memory if the scheduler's choice would strand a guest", () => {
  expect(targetsFor(vm(100, 6), vm(101, 4), vm(102, 4), vm(103, 4))).toEqual(['b', 'c', 'b', 'c']);
});
