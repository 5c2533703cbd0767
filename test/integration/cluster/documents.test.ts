/**
 * Joins and rebuilds real nodes, and checks what happens to their documents.
 *
 * @module-tag safety
 */

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { catalog, identifyDocument } from '../../../packages/server/src/config-store/catalog/catalog.ts';
import { sampleDocuments } from '../../../packages/server/src/config-store/catalog/testing/samples.fixture.ts';
import { openSqliteStore } from '../../../packages/server/src/config-store/sqlite/store.ts';
import type { ConfigStore } from '../../../packages/server/src/config-store/store.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { diskKey } from '../../../packages/server/src/storage/images/disk-keys.ts';
import { type ClusterNode, clusterNodes } from '../../support/cluster/cluster.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { oldRelease, oldReleaseMissing } from '../../support/node/old-release.ts';
import { previousRelease } from '../../support/upgrade/previous-release.ts';

const missing = await oldReleaseMissing(previousRelease);

function twoNodes(): [ClusterNode, ClusterNode] {
  const [first, second] = clusterNodes(2);
  if (!first || !second) throw new Error('two nodes are needed');
  onTestFinished(async () => {
    await Promise.all([first.stop(), second.stop()]);
  });
  return [first, second];
}

function storeOf(node: ClusterNode): ConfigStore {
  const store = openSqliteStore(join(node.data, 'config.db'));
  onTestFinished(() => store.close());
  return store;
}

async function createCluster(member: ClusterNode): Promise<string[]> {
  await member.cli('pvecm', 'create', 'test');
  const { hostname, fingerprint, token } = JSON.parse(
    await member.cli('pvecm', 'token', '--output-format', 'json'),
  );
  return [hostname, '--fingerprint', fingerprint, '--join-token', token];
}

/** Adds every kind of document that a standalone node can have, and two files of a user. */
async function addSamples(node: ClusterNode, store: ConfigStore): Promise<void> {
  await diskKey({ store, node: node.name, paths: { root: node.data } }, 100);
  const { [`nodes/${node.name}/lxc/100.conf`]: _container, ...samples } = sampleDocuments(node.name);
  const all = {
    ...samples,
    'vmlist/101': `lxc ${node.name}\n`,
    [`nodes/${node.name}/lxc/101.conf`]: 'hostname: sample\n',
    'notes/todo.txt': 'text\n',
    'priv/authorized_keys': 'key\n',
  };
  const isWanted = (path: string) =>
    ['storage.cfg', 'domains.cfg'].includes(path) ||
    (!store.get(path) && identifyDocument(path).kind?.scope !== 'membership');
  await store.commit(
    [],
    Object.entries(all).flatMap(([path, text]) => (isWanted(path) ? { path, text } : [])),
  );
}

test.for(['this', 'the previous'])(
  'a node with every kind of document loses none by joining a cluster of %s release',
  async (release, { skip }) => {
    const [member, node] = twoNodes();
    if (release !== 'this') {
      if (missing) skip(missing);
      member.checkout = await oldRelease(testCacheDir(), previousRelease);
    }
    for (const one of [member, node]) await one.up();
    const target = await createCluster(member);
    const store = storeOf(node);
    await addSamples(node, store);
    const before = new Map(store.list('').map(({ path, text }) => [path, text]));
    expect(await node.cli('pvecm', 'join-check', ...target)).toMatch(
      /Replaced by the cluster's.*\n {2}datacenter\.cfg\n/s,
    );
    const log = await node.cli('pvecm', 'add', ...target);
    const folder = /saved in (\S+)/.exec(log)?.[1] ?? '';
    const lost = [...before.keys()].filter((path) => {
      const { kind } = identifyDocument(path);
      // The node itself removes this sample, because it has no custom certificate.
      if (kind === catalog.webFingerprint) return false;
      if (kind?.onJoin === 'discard' || kind?.file === 'hidden') return false;
      return !log.includes(path) || !(store.get(path) || existsSync(join(folder, path)));
    });
    expect(lost).toEqual([]);
    for (const path of [
      'priv/realm/sample.pw',
      'priv/storage/sample.pw',
      'recovery-key.json',
      'notes/todo.txt',
      'set-aside/sample.json',
      'remote-migration/100',
    ])
      expect(store.get(path)?.text, path).toBe(before.get(path));
    for (const path of ['datacenter.cfg', 'priv/authorized_keys']) {
      expect(store.get(path)?.text, path).not.toBe(before.get(path));
      expect(readFileSync(join(folder, path), 'utf8')).toBe(before.get(path));
    }
    await vi.waitFor(
      async () => expect(await member.get('/cluster/recovery-key')).toEqual({ created: 1 }),
      30_000,
    );
  },
);

test.skipIf(missing)('a node of the previous release joins with its guest', async () => {
  const [member, node] = twoNodes();
  node.checkout = await oldRelease(testCacheDir(), previousRelease);
  await Promise.all([member.up(), node.up()]);
  await node.cli('qm', 'create', '100');
  await node.cli('pvecm', 'add', ...(await createCluster(member)));
  const store = storeOf(member);
  await vi.waitFor(() => expect(store.get('vmlist/100')?.text).toBe('qemu pve2\n'), 30_000);
});

test('restore-node replaces a new node that is running, and releases the locks of lost tasks', async () => {
  const [lost, fresh] = twoNodes();
  await Promise.all([lost.up(), fresh.up()]);
  const { key } = JSON.parse(await lost.cli('vzdump', 'recovery-key', '--output-format', 'json'));
  await lost.cli('qm', 'create', '100', '--scsi0', 'local:0.01');
  await storeOf(lost).commit(
    [],
    ['backup', 'rollback'].flatMap((lock, index) => [
      { path: `vmlist/${101 + index}`, text: 'qemu pve1\n' },
      { path: `nodes/pve1/qemu-server/${101 + index}.conf`, text: `lock: ${lock}\nonboot: ${index}\n` },
    ]),
  );
  await lost.cli('vzdump', '100', '--storage', 'local');
  const copy = join(lost.data, 'storage/dump/ryokan-node-pve1.sealed');
  const restore = ({ checkout, data }: ClusterNode, input: string) =>
    run(join(checkout, 'ryokan'), ['restore-node', copy, '--data', data], { input: `${input}\n` });
  await expect(restore(lost, key)).rejects.toThrow('--force');
  await expect(restore(fresh, 'A'.repeat(52))).rejects.toThrow('another one');
  expect(await fresh.get('/nodes/pve2/qemu')).toEqual([]);
  expect((await restore(fresh, key)).stdout).toContain('before-restore');
  await fresh.up('--node', 'pve1');
  expect(await fresh.cli('qm', 'config', '101')).not.toContain('lock');
  expect(await fresh.cli('qm', 'config', '102')).not.toMatch(/lock|onboot/);
});
