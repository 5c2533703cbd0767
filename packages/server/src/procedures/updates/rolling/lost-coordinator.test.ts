import { expect, it } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { dataPaths } from '../../../host/paths.ts';
import { readQueue } from '../../../notifications/queue.ts';
import { folderWith } from '../testing/folder-testbed.ts';
import { CoordinatorWatch } from './lost-coordinator.ts';
import { changeRun, readRun } from './record.ts';

/** Node a coordinates and reboots. Nodes b and c watch it. */
async function rebootingCoordinator() {
  const store = new MemoryStore();
  const paths = dataPaths(folderWith({}));
  await changeRun(store, 'root@pam', () => ({
    state: 'running',
    coordinator: 'a',
    upid: 'task1',
    user: 'root@pam',
    options: {},
    starttime: 0,
    updated: 0,
    isPrepared: true,
    takeovers: 0,
    nodes: [{ node: 'a', step: 'reboot', digest: '', guests: [] }],
  }));
  const online = new Set<string>();
  const peers = { isOnline: (node: string) => online.has(node) };
  const membership = { catchUp: async () => {} };
  const watches = ['b', 'c'].map(
    (node) => new CoordinatorWatch({ store, paths, settings: { node }, membership, peers }),
  );
  const stateAt = async (minutes: number) => {
    await Promise.all(watches.map((watch) => watch.check(minutes * 60_000)));
    return readRun(store)?.state;
  };
  return { store, paths, online, stateAt };
}

it('fails the update and notifies once if the coordinator stays offline', async () => {
  const { paths, stateAt } = await rebootingCoordinator();
  expect([await stateAt(0), await stateAt(39), await stateAt(41)]).toEqual(['running', 'running', 'failed']);
  const { entries } = await readQueue(paths.root);
  expect(entries.map(({ notification }) => notification.event.text)).toEqual([
    expect.stringContaining("The coordinating node 'a' has been offline for 40 minutes"),
  ]);
});

it('counts only the time for which the coordinator is offline without interruption', async () => {
  const { online, stateAt } = await rebootingCoordinator();
  await stateAt(0);
  online.add('a');
  expect(await stateAt(50)).toBe('running');
  online.clear();
  expect([await stateAt(60), await stateAt(99)]).toEqual(['running', 'running']);
});
