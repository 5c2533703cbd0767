import type { ReclaimReport } from '@ryokan/api/methods/storage/reclaim.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { updateBackupState } from '../backup/core/guest-state.ts';
import { ClusterClient, type Transport } from '../cluster/rpc/cluster-client.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { registerGuest } from '../guests/core/guest-store.ts';
import { type ReclaimContext, reclaimReport } from './report.ts';

/** Two nodes share a folder under two names. It has one candidate, whose guest is on node `b`. */
async function setUp({ failing = /^$/, tasks = [] }: { failing?: RegExp; tasks?: object[] } = {}) {
  const store = new MemoryStore();
  const text = ['nas', 'alias'].map((id) => `dir: ${id}\n\tpath /mnt/nas\n\tshared 1\n`).join('\n');
  await store.commit([], [{ path: 'storage.cfg', text }]);
  await registerGuest(store, 'qemu', 'b', 100, 'memory: 32\n', 'test');
  const transport: Transport = async (node, { path }) => {
    if (failing.test(path)) throw new Error('no response');
    if (path.includes('/tasks')) return node === 'b' ? tasks : [];
    const storage = /nas|alias/.exec(path)?.[0];
    const item = { kind: 'backup', name: `${storage}:backup/x.vma`, node, vmid: 100, reason: '' } as const;
    return { items: storage ? [item] : [], unchecked: [] } satisfies ReclaimReport;
  };
  const context: ReclaimContext = {
    store,
    paths: partial({ root: '/data', storage: '/data/storage' }),
    settings: partial({ node: 'a' }),
    nodes: ['a', 'b'],
    caller: { can: () => true, authorize() {} },
    clientFor: () => new ClusterClient({ transport }),
  };
  return { store, report: () => reclaimReport(context, {}) };
}

test.each([
  ['both nodes can read it', {}],
  ['only one node can read it', { failing: /a\/storage\/(nas|alias)/ }],
  ['a console of its guest is open', { tasks: [{ type: 'vncproxy', id: '100' }] }],
])('lists a shared volume once if %s', async (_title, options) => {
  expect(await (await setUp(options)).report()).toMatchObject({ items: [{ vmid: 100 }], unchecked: [] });
});

test.each([
  ['no response', { failing: /nas|alias/ }],
  ['does not respond', { failing: /nodes\/b/ }],
  ['running restore', { tasks: [{ type: 'qmrestore', id: '200' }] }],
  ['running task', { tasks: [{ type: 'qmmove', id: '100' }] }],
])('offers nothing and reports "%s"', async (reason, options) => {
  const { items, unchecked } = await (await setUp(options)).report();
  expect(items).toEqual([]);
  expect(unchecked[0]?.reason).toContain(reason);
});

test('offers nothing of a guest with an unfinished restore', async () => {
  const { store, report } = await setUp();
  await updateBackupState(store, 100, { restoringFrom: ['nas:backup/y.vma'] });
  expect(await report()).toMatchObject({ items: [], unchecked: [{ name: '100' }] });
});
