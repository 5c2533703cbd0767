import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import type { Member, Members } from '../cluster/members-document.ts';
import { assertOwnsMachine, quorumWarning } from './power.ts';
import type { Services } from './services.ts';

const nodeAt = (root: string) => ({ paths: { root }, settings: { node: 'pve1' } }) as Services;
const loginSession = '0::/user.slice/user-0.slice/session-1.scope\n';

test('allows the service to restart the machine when its data is in another folder', () => {
  expect(() => assertOwnsMachine(nodeAt('/srv/ryokan'), '0::/system.slice/ryokan.service\n')).not.toThrow();
});

test('outside the service, allows only the node in the default folder to restart the machine', () => {
  expect(() => assertOwnsMachine(nodeAt('/var/lib/ryokan'), loginSession)).not.toThrow();
  expect(() => assertOwnsMachine(nodeAt('/srv/ryokan'), loginSession)).toThrow('shares its machine');
});

test.each([
  ['all three nodes are online', 'abc', '', 'a', 'shutdown', undefined],
  ['another of three nodes is down', 'abc', 'c', 'a', 'shutdown', 'start these first: c'],
  ['the quorum is already lost', 'abcde', 'cde', 'a', 'shutdown', undefined],
  ['the voter of two nodes hands over its vote', 'ab', '', 'a', 'shutdown', undefined],
  ['the voter of two nodes is reset', 'ab', '', 'a', 'reset', 'add a witness'],
  ['the node has no vote', 'ab', '', 'b', 'reset', undefined],
  ['it is the last node', 'ab', 'b', 'a', 'shutdown', undefined],
  ['a spare node cannot get the vote, because a voter is down', 'abcd', 'c', 'a', 'shutdown', 'first: c'],
] as const)(
  'warns of a lost quorum only if it applies: %s',
  (_title, names, offline, node, how, expected) => {
    const nodes = Object.fromEntries(
      [...names].map((name, index) => [name, partial<Member>({ id: index + 1 })]),
    );
    const warning = quorumWarning(partial<Members>({ nodes }), node, how, (name) => !offline.includes(name));
    expect(warning?.text).toEqual(expected && expect.stringContaining(expected));
  },
);
