/** Tests that real nodes repeat the data upgrades when old documents come back. */
import { join } from 'node:path';
import { openSqliteStore } from '@ryokan/server/config-store/sqlite/store.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type ClusterNode, clusterNodes } from '../../support/cluster/cluster.ts';

/** Adds a VM as format 2 stores it, without a uid. */
async function addOldGuest({ data, name }: ClusterNode, vmid: number): Promise<void> {
  const store = openSqliteStore(join(data, 'config.db'));
  const writes = [
    { path: `vmlist/${vmid}`, text: `qemu ${name}\n` },
    { path: `nodes/${name}/qemu-server/${vmid}.conf`, text: 'memory: 32\n' },
  ];
  await store.commit([], writes).finally(() => store.close());
}

test('converts the guest that a node brings into a cluster', async () => {
  const [member, node] = clusterNodes(2);
  if (!member || !node) throw new Error('two nodes are needed');
  onTestFinished(async () => void (await Promise.all([member.stop(), node.stop()])));
  await Promise.all([member.up(), node.up()]);
  await addOldGuest(node, 100);
  await member.cli('pvecm', 'create', 'test');
  const { hostname, fingerprint, token } = JSON.parse(
    await member.cli('pvecm', 'token', '--output-format', 'json'),
  );
  expect(await node.cli('qm', 'config', '100')).not.toContain('uid=');
  await node.cli('pvecm', 'add', hostname, '--fingerprint', fingerprint, '--join-token', token);
  await vi.waitFor(async () => expect(await node.cli('qm', 'config', '100')).toContain('uid='), {
    timeout: 60_000,
    interval: 1000,
  });
});
