import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, expect, it, vi } from 'vitest';
import { update } from '../../config-store/store.ts';
import { cephDocuments } from '../config/documents.ts';
import * as localFiles from '../config/local-files.ts';
import * as pools from '../pools/create.ts';
import { fakeCeph, managedNode } from '../testing/ceph-testbed.ts';
import { repeatWhileCephIsSlow, type StepContext, steps } from './steps.ts';

afterEach(() => vi.restoreAllMocks());

it('repeats the start of a task only while Ceph does not respond', async () => {
  const refusals = [
    "got timeout: Ceph did not respond to 'ceph mon versions'",
    '/dev/sdb is not empty',
    'unused',
  ];
  await expect(repeatWhileCephIsSlow(() => Promise.reject(new Error(refusals.shift())))).rejects.toThrow(
    'not empty',
  );
  expect(refusals).toEqual(['unused']);
});

/** Returns the context of a repeated setup whose nodes already have their monitor and OSD. */
async function repeatedSetup(names: readonly string[]) {
  const send = vi.fn(async () => 'upid');
  const client = {
    send,
    getOnce: async (name: string) => [{ name, service: 1 }],
    waitForTask: async () => {},
  };
  const context = partial<StepContext>({
    services: { ...(await managedNode()), membership: { catchUp: async () => {} } },
    task: { signal: new AbortController().signal, log: () => {} },
    nodes: names.map((node) => ({ node, isMonitor: true, disks: [{ size: 1, osd: 1 }] })),
    choices: {},
    asUser: client,
    asRoot: client,
  });
  return { context, send };
}

it('lets the OSDs of a single node report one of them that hangs', async () => {
  const calls = fakeCeph(`case "$*" in *'rule dump'*) echo '{"rule_id":1}';; *) echo '[]';; esac`);
  await steps.osds((await repeatedSetup(['a'])).context);
  expect(calls()).toContain('config set mon mon_osd_reporter_subtree_level osd');
});

it('spreads the copies over the nodes after an earlier run for a single node', async () => {
  const calls = fakeCeph(`case "$*" in
*'rule ls') echo '["replicated_rule","replicated_osd"]';;
*'pool ls') echo '[".mgr","other"]';;
esac`);
  const createPool = vi.spyOn(pools, 'createPool').mockResolvedValue();
  const { context } = await repeatedSetup(['a', 'b', 'c']);
  await steps.osds(context);
  await steps.pool(context);
  expect(calls().filter((call) => !call.startsWith('--format'))).toEqual([
    'config rm global osd_pool_default_crush_rule',
    'config rm mon mon_osd_reporter_subtree_level',
    'osd pool set .mgr crush_rule replicated_rule',
  ]);
  expect(createPool.mock.calls[0]?.[2]).toMatchObject({ crush_rule: 'replicated_rule' });
});

it('repeats the creation of the first monitor until the cluster has its crash key', async () => {
  vi.spyOn(localFiles, 'syncLocalFiles').mockResolvedValue();
  const { context, send } = await repeatedSetup(['a']);
  await steps.monitors(context);
  expect(send).toHaveBeenCalledOnce();
  await update(context.services.store, cephDocuments.crashKeyring, () => 'key');
  await steps.monitors(context);
  expect(send).toHaveBeenCalledOnce();
});
