import { expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { membersPath, readMembers, requireMembers, votersOf } from '../members-document.ts';
import { checksUntilDead, checksUntilStable, VoteMoves } from './moves.ts';

/** The nodes are named after their IDs, and etcd follows cluster.json at once. */
async function cluster(size: number, down = '') {
  const store = new MemoryStore();
  const nodes = Object.fromEntries(Array.from({ length: size }, (_, at) => [at + 1, { id: at + 1 }]));
  await store.commit([], [{ path: membersPath, text: JSON.stringify({ version: 1, nodes }) }]);
  const members = () => requireMembers(readMembers(store));
  const state = { isQuorumLost: false };
  const start = (node: string) =>
    new VoteMoves({
      node,
      store,
      log: { info() {}, warn() {} },
      members,
      etcdVoters: async () => votersOf(members()).map((name) => ({ name, responds: !down.includes(name) })),
      daemonResponds: async ({ id }) => !down.includes(String(id)),
      isQuorumLost: () => state.isQuorumLost,
      reconcile: async () => {},
    });
  return { start, state, voters: () => votersOf(members()).sort().join('') };
}

async function check(moves: VoteMoves, count: number): Promise<void> {
  for (let done = 0; done < count; done++) await moves.check();
}

test.each([
  [2, '', '2'],
  [2, '2', '1'],
  [3, '', '123'],
  [4, '', '234'],
  [4, '3', '123'],
  [7, '6', '23457'],
])(
  'a reboot of the first of %i nodes with %j down leaves the votes with %s',
  async (size, down, expected) => {
    const { start, voters } = await cluster(size, down);
    expect(await start('1').announceShutdown('reboot', 60_000)).toBe(true);
    expect(voters()).toBe(expected);
  },
);

test('moves no vote when both nodes shut down at once', async () => {
  const { start, voters } = await cluster(2);
  await Promise.all(['1', '2'].map((node) => start(node).announceShutdown('poweroff', 60_000)));
  expect(voters()).toBe('1');
});

test('moves no vote in a cluster shutdown', async () => {
  const { start, voters } = await cluster(2);
  const first = start('1');
  for (const ending of ['cluster', 'poweroff'] as const) await first.announceShutdown(ending, 60_000);
  expect(voters()).toBe('1');
});

test('the first of two nodes takes its vote back once it has been stable', async () => {
  const { start, voters } = await cluster(2);
  await start('1').announceShutdown('reboot', 60_000);
  const rebooted = start('1');
  await check(rebooted, checksUntilStable - 1);
  expect(voters()).toBe('2');
  await rebooted.check();
  expect(voters()).toBe('1');
});

test.each([
  [4, '2', '134'],
  [4, '24', '123'],
  [6, '23', '12345'],
  [7, '23', '14567'],
])('%i nodes with %j dead end with the votes at %s', async (size, down, expected) => {
  const { start, voters } = await cluster(size, down);
  await check(start('1'), checksUntilDead);
  expect(voters()).toBe(expected);
});

test('counts the silence of a voter again after the quorum was lost', async () => {
  const { start, state, voters } = await cluster(4, '2');
  const first = start('1');
  for (state.isQuorumLost of [false, true, false]) await check(first, checksUntilDead - 1);
  expect(voters()).toBe('123');
});
