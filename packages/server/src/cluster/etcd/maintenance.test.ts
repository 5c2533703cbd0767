import { expect, test } from 'vitest';
import type { MemberHealth, MemberState } from './health.ts';
import { memberAddresses, nextStep } from './maintenance.ts';

const mebibyte = 1024 ** 2;

/** Builds the member `pve<n>` with ID `n`. Member 1 is the leader. */
function member(n: number, state: Partial<MemberState> = {}): MemberHealth {
  return {
    name: `pve${n}`,
    url: `https://10.0.0.${n}:2379`,
    state: {
      id: String(n),
      version: '3.4.23',
      leader: '1',
      isLearner: false,
      applied: 5000,
      alarms: [],
      size: 10 * mebibyte,
      used: 5 * mebibyte,
      quota: 2048 * mebibyte,
      roundTrip: 1,
      ...state,
    },
  };
}
const mostlyEmpty = { size: 200 * mebibyte, used: 50 * mebibyte };

test("the leader's node defragments mostly empty etcd databases, and does the leader's database last", () => {
  const members = [member(1, mostlyEmpty), member(2), member(3, mostlyEmpty)];
  expect(nextStep(members, 'pve1')).toMatchObject({ kind: 'defragment', member: { name: 'pve3' } });
  expect(nextStep([member(1, mostlyEmpty), member(2), member(3)], 'pve1')).toMatchObject({
    member: { name: 'pve1' },
  });
  expect(nextStep(members, 'pve2')).toBeUndefined();
  expect(nextStep([member(1), member(2), member(3)], 'pve1')).toBeUndefined();
});

test.each<[string, MemberHealth]>([
  ['does not answer', { name: 'pve2', url: 'https://10.0.0.2:2379', failure: 'no answer in time' }],
  ['is a learner', member(2, { isLearner: true })],
  ['is far behind', member(2, { applied: 100 })],
  ['follows another leader', member(2, { leader: '3' })],
  ['is damaged', member(2, { alarms: ['CORRUPT'] })],
])('does no maintenance while a member %s', (_what, other) => {
  expect(nextStep([member(1, mostlyEmpty), other, member(3, mostlyEmpty)], 'pve1')).toBeUndefined();
});

test('handles a NOSPACE alarm before routine defragmentation', () => {
  const members = [member(1), member(2, { alarms: ['NOSPACE'] }), member(3, mostlyEmpty)];
  const step = nextStep(members, 'pve1');
  expect(step?.kind === 'make room' && step.members.map(({ name }) => name)).toEqual([
    'pve2',
    'pve3',
    'pve1',
  ]);
});

test('memberAddresses lists the nodes in cluster.json plus other known endpoints', () => {
  const node = (id: number) => ({
    id,
    address: `10.0.0.${id}`,
    port: 8006,
    fingerprint: '',
    publicKey: '',
  });
  const members = { name: 'home', version: 1, nodes: { pve1: node(1), pve2: node(2), pve3: node(3) } };
  const endpoints = ['https://10.0.0.2:2379', 'https://10.0.0.9:2379'];
  expect(memberAddresses(members, endpoints).map(({ name }) => name)).toEqual([
    'pve1',
    'pve2',
    'pve3',
    '10.0.0.9',
  ]);
  expect(memberAddresses(undefined, [])).toEqual([]);
});
