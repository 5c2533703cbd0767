import { expect, test } from 'vitest';
import { membersPath } from '../../../cluster/members-document.ts';
import { ClusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { update } from '../../../config-store/store.ts';
import { quorumObstacle } from './plan.ts';

test.each([
  ['can take the vote', true, 1, []],
  ['is offline', false, 0, []],
  ['is shutting down', false, 1, ['b']],
])('lets the only voter reboot if the other node %s: %s', async (_title, isAllowed, online, stopping) => {
  const store = new MemoryStore();
  const nodes = { a: { id: 1 }, b: { id: 2 } };
  await update(store, membersPath, () => JSON.stringify({ name: 'lab', version: 1, nodes, stopping }));
  const members = [
    { name: 'a', vote: 1, online: 1 },
    { name: 'b', vote: 0, online },
  ];
  const client = new ClusterClient({ transport: async () => ({ members }) });
  expect((await quorumObstacle({ client, store, self: 'a' }, 'a')) === undefined).toBe(isAllowed);
});
