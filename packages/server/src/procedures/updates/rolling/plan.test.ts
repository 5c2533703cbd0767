import { expect, test } from 'vitest';
import { membersPath } from '../../../cluster/members-document.ts';
import { ClusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { update } from '../../../config-store/store.ts';
import { quorumObstacle } from './plan.ts';

test.each([
  ['can take the vote', true, ['vote-order'], 1, []],
  ['runs an older release', false, [], 1, []],
  ['is offline', false, ['vote-order'], 0, []],
  ['is shutting down', false, ['vote-order'], 1, ['b']],
])(
  'lets the only voter reboot if the other node %s: %s',
  async (_title, isAllowed, features, online, stopping) => {
    const store = new MemoryStore();
    const nodes = { a: { id: 1, features }, b: { id: 2, features } };
    await update(store, membersPath, () => JSON.stringify({ name: 'lab', version: 1, nodes, stopping }));
    const members = [
      { name: 'a', vote: 1, online: 1 },
      { name: 'b', vote: 0, online },
    ];
    const client = new ClusterClient({ transport: async () => ({ members }) });
    expect((await quorumObstacle({ client, store, self: 'a' }, 'a')) === undefined).toBe(isAllowed);
  },
);
