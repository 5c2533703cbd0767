/** @module-tag safety */
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';
import { writeBusyboxTemplate } from '../../support/images/busybox-template.ts';

describe('container replication', () => {
  const nodes = clusterNodes(2);
  const [first, second] = nodes as [ClusterNode, ClusterNode];
  const pool = (node: ClusterNode) => join(node.data, 'storage/pool');
  const runInContainer = async (node: ClusterNode, command: string): Promise<string> => {
    const name = ['--name', '100', '--lxcpath', join(node.data, 'run/lxc'), '--clear-env'];
    return (await run('lxc-attach', [...name, '--', '/bin/sh', '-c', command])).stdout.trim();
  };
  const volumesOn = async (node: ClusterNode) => (await node.cli('pvesm', 'list', 'pool')).match(/disk-\d+/g);

  beforeAll(async () => {
    for (const node of nodes) {
      await node.up();
      // The storage path is inside the data directory, so each node has its own storage.
      const image = `${node.data}.btrfs`;
      await run('truncate', ['--size', '256M', image]);
      await run('mkfs.btrfs', ['-q', image]);
      mkdirSync(pool(node), { recursive: true });
      await run('mount', ['-o', 'loop', image, pool(node)]);
    }
    await first.cli('pvecm', 'create', 'test');
    await joinCluster(second, first);
    await first.cli('pvesm', 'add', 'btrfs', 'pool', '--path', pool(first), '--content', 'rootdir');
    const cache = join(first.data, 'storage/template/cache');
    mkdirSync(cache, { recursive: true });
    await writeBusyboxTemplate(join(cache, 'busybox.tar.gz'));
    const rootfs = ['--rootfs', 'pool:0.1', '--unprivileged', '1'];
    await first.cli('pct', 'create', '100', 'local:vztmpl/busybox.tar.gz', ...rootfs);
    await first.cli('pct', 'start', '100');
  });
  afterAll(async () => {
    for (const node of nodes) await node.cli('pct', 'stop', '100').catch(() => {});
    for (const node of nodes) {
      await node.kill('daemon');
      await run('umount', ['--lazy', pool(node)]).catch(() => {});
      await node.stop();
      rmSync(`${node.data}.btrfs`, { force: true });
    }
  });

  test('replicates a running container and sends only the changes since the last run on migration', async () => {
    await runInContainer(first, 'echo zero > /file');
    await first.cli('pct', 'snapshot', '100', 'early');
    await runInContainer(first, 'echo one > /file');
    await first.cli('pvesr', 'create-local-job', '100-0', 'pve2', '--schedule', 'sun 03:00');
    await vi.waitFor(
      async () => expect(await first.cli('pvesr', 'status')).toMatch(/100-0 +Yes +\S+ +\d.* OK$/m),
      {
        timeout: 30_000,
        interval: 200,
      },
    );
    expect(await volumesOn(second)).toEqual(['disk-0']);
    await first.cli('pct', 'snapshot', '100', 'between');
    await runInContainer(first, 'echo two >> /file');
    const log = await first.cli('pct', 'migrate', '100', 'pve2', '--restart', '1');
    expect(log).toMatch(/the container was down for \d+ ms/);
    expect(await runInContainer(second, 'cat /file')).toBe('one\ntwo');
    // After the migration, the volume left on the source node becomes the replica.
    expect(await second.cli('pvesr', 'list')).toContain('local/pve1');
    await runInContainer(second, 'echo three >> /file');
    await second.cli('pvesr', 'schedule-now', '100-0');
    await second.cli('pct', 'migrate', '100', 'pve1', '--restart', '1');
    expect(await runInContainer(first, 'cat /file')).toBe('one\ntwo\nthree');
    for (const node of nodes) expect(await volumesOn(node)).toEqual(['disk-0']);
  });

  test('rolls back to snapshots that were taken on the other node', async () => {
    await first.cli('pct', 'migrate', '100', 'pve2', '--restart', '1');
    for (const [snapshot, text] of [['between', 'one'] as const, ['early', 'zero'] as const]) {
      await second.cli('pct', 'rollback', '100', snapshot);
      await second.cli('pct', 'start', '100');
      expect(await runInContainer(second, 'cat /file')).toBe(text);
    }
  });

  test('uses a temporary replication job to migrate volumes that have snapshots', async () => {
    await second.cli('pvesr', 'delete', '100-0');
    const noJob = async () => expect(await second.cli('pvesr', 'list')).not.toContain('100-');
    await vi.waitFor(noJob, { timeout: 30_000, interval: 200 });
    expect(await volumesOn(first)).toBeNull();
    await second.cli('pct', 'migrate', '100', 'pve1', '--restart', '1');
    await vi.waitFor(noJob, { timeout: 30_000, interval: 200 });
    expect(await runInContainer(first, 'cat /file')).toBe('zero');
    await first.cli('pct', 'rollback', '100', 'between');
    expect(await volumesOn(second)).toBeNull();
  });

  test('keeps a copied volume apart from the volumes of the replica', async () => {
    await first.cli('pct', 'set', '100', '--mp0', 'pool:0,mp=/srv');
    await first.cli('pct', 'set', '100', '--delete', 'mp0');
    await first.cli('pct', 'migrate', '100', 'pve2');
    expect(await second.cli('pct', 'config', '100')).toMatch(/^unused0: .*disk-1/m);
    expect(await volumesOn(second)).toHaveLength(2);
    expect(await volumesOn(first)).toBeNull();
  });
});
