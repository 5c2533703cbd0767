/**
 * Tests membership, configuration changes and forwarded calls during a rolling upgrade from the previous release.
 * test/integration/cluster/rolling-upgrade.test.ts covers guests, backups and replicas.
 *
 * @module-tag safety
 */
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { ownFeatures } from '../../packages/server/src/cluster/features.ts';
import { readMembers } from '../../packages/server/src/cluster/members-document.ts';
import { openConfigStore } from '../../packages/server/src/config-store/config-store.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../support/cluster/cluster.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { oldRelease, oldReleaseMissing } from '../support/node/old-release.ts';
import { previousRelease } from '../support/upgrade/previous-release.ts';

const missing = await oldReleaseMissing(previousRelease);
const [first, second, newcomer] = clusterNodes(3) as [ClusterNode, ClusterNode, ClusterNode];
/** The current members of the cluster. */
const nodes = [first, second];
const waitOptions = { timeout: 40_000, interval: 250 };

afterAll(() => Promise.all([first, second, newcomer].map((node) => node.stop())));

/**
 * Checks that each node:
 * - reports the guests and the state of all nodes
 * - accepts a change, which then reaches all nodes
 * - can forward calls to the other nodes
 */
async function expectClusterHealthy(): Promise<void> {
  for (const node of nodes) {
    const online = async () =>
      (await node.get<{ name: string; online?: number }[]>('/cluster/status'))
        .flatMap(({ name, online: isOnline }) => (isOnline === 1 ? name : []))
        .sort();
    await vi.waitFor(async () => expect(await online()).toEqual(nodes.map(({ name }) => name)), waitOptions);
    const value = `changed on ${node.name} at ${Date.now()}`;
    await node.cli('pvesh', 'set', '/cluster/options', '--description', value);
    for (const other of nodes) {
      const shown = async () => (await other.get<{ description: string }>('/cluster/options')).description;
      await vi.waitFor(async () => expect((await shown()).trim()).toBe(value), waitOptions);
      expect(await node.get(`/nodes/${other.name}/status`)).toBeTruthy();
    }
    const guests = async () =>
      (await node.get<{ id: string; status: string }[]>('/cluster/resources')).filter(
        ({ id, status }) => id === 'qemu/100' && status === 'stopped',
      );
    await vi.waitFor(async () => expect(await guests()).toHaveLength(1), waitOptions);
  }
}

describe.skipIf(missing !== undefined)(
  `cluster of the previous release${missing ? ` (${missing})` : ''}`,
  () => {
    beforeAll(async () => {
      const old = await oldRelease(testCacheDir(), previousRelease);
      for (const node of nodes) {
        node.checkout = old;
        await node.up();
      }
      await first.cli('qm', 'create', '100', '--memory', '32');
      await first.cli('pvecm', 'create', 'test');
      await joinCluster(second, first);
      await expectClusterHealthy();
    });

    test('admits a node of the current release', async () => {
      await newcomer.up();
      await joinCluster(newcomer, first);
      nodes.push(newcomer);
      await expectClusterHealthy();
    });

    test.each([first, second])('keeps working after $name is upgraded', async (node) => {
      await node.upgrade();
      await expectClusterHealthy();
    });

    test('lists the current features for every member once all nodes are upgraded', async () => {
      const store = openConfigStore(join(first.data, 'config.db'));
      const features = () => Object.values(readMembers(store)?.nodes ?? {}).map((member) => member.features);
      await vi.waitFor(() => expect(features()).toEqual(nodes.map(() => ownFeatures)), waitOptions);
      await store.close();
    });
  },
);
