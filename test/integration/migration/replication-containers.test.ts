/** @module-tag safety */
import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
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
  const images = (node: ClusterNode) => join(pool(node), 'images/100');
  const tree = (node: ClusterNode, disk = 0) => join(images(node), `subvol-100-disk-${disk}.subvol`);
  const syncPoints = (node: ClusterNode) => readdirSync(images(node)).filter((name) => name.includes('@__'));
  const replicate = (node: ClusterNode) =>
    node.cli('pvesh', 'create', `/nodes/${node.name}/replication/100-0/schedule_now`);
  const expectEqualTrees = async () => {
    const compare = ['-aHAXnci', '--delete', `${tree(first)}/`, tree(second)];
    expect((await run('rsync', compare)).stdout).toBe('');
  };
  const increment = /sent the changes of '\S+disk-0.subvol' with btrfs/;
  const patience = { timeout: 30_000, interval: 200 };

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
    expect(await replicate(second)).toMatch(increment);
    await second.cli('pct', 'migrate', '100', 'pve1', '--restart', '1');
    expect(await runInContainer(first, 'cat /file')).toBe('one\ntwo\nthree');
    for (const node of nodes) expect(await volumesOn(node)).toEqual(['disk-0']);
  });

  test('sends a btrfs increment, keeps the quota, and retains one base on each node', async () => {
    await run('cp', ['--reflink=always', join(tree(first), 'bin/busybox'), join(tree(first), 'clone')]);
    await runInContainer(first, 'mkdir /d && echo x > /d/台帳 && ln /d/台帳 /link');
    expect(await replicate(first)).toMatch(increment);
    await expectEqualTrees();
    expect(syncPoints(first)).toHaveLength(1);
    expect(syncPoints(second)).toEqual(syncPoints(first));
    expect(await second.cli('pvesm', 'list', 'pool')).toContain(String(103 * 1024 ** 2));
  });

  test('ignores mount points that are not replicated', async () => {
    const folder = join(first.data, 'storage/plain');
    await first.cli('pvesm', 'add', 'dir', 'plain', '--path', folder, '--content', 'rootdir');
    await first.cli('pct', 'stop', '100');
    const mounts = ['--mp0', 'plain:0.02,mp=/a,replicate=0', '--mp1', '/usr/share/doc,mp=/b,ro=1'];
    await first.cli('pct', 'set', '100', ...mounts);
    await first.cli('pct', 'start', '100');
    try {
      await replicate(first);
      await first.cli('pvesm', 'set', 'plain', '--disable', '1');
      await replicate(first);
      await expectEqualTrees();
    } finally {
      await first.cli('pvesm', 'set', 'plain', '--disable', '0');
      await first.cli('pct', 'stop', '100');
      for (const keys of ['mp0,mp1', 'unused0']) await first.cli('pct', 'set', '100', '--delete', keys);
    }
  });

  test('returns all volumes to the previous run when a run is interrupted between them', async () => {
    await first.cli('pct', 'set', '100', '--mp0', 'pool:0,mp=/srv');
    await replicate(first);
    const read = () => readFileSync(join(tree(second), 'link'), 'utf8');
    writeFileSync(join(tree(first), 'link'), 'new');
    writeFileSync(join(tree(first, 1), 'large'), randomBytes(30 * 1024 ** 2));
    await first.cli('pvesr', 'update', '100-0', '--rate', '1');
    const interrupted = replicate(first).catch(() => {});
    await vi.waitFor(() => expect(read()).toBe('new'), patience);
    const tasks = await first.get<{ upid: string; type: string; endtime?: number }[]>('/cluster/tasks');
    const upid = tasks.find(({ type, endtime }) => type === 'replicate' && !endtime)?.upid;
    await first.cli('pvesh', 'delete', `/nodes/pve1/tasks/${upid}`);
    await interrupted;
    await vi.waitFor(() => expect(read()).toBe('x\n'), patience);
    expect(readdirSync(tree(second, 1))).toEqual([]);
    await first.cli('pvesr', 'update', '100-0', '--delete', 'rate');
    for (const key of ['mp0', 'unused0']) await first.cli('pct', 'set', '100', '--delete', key);
    expect(await replicate(first)).toMatch(increment);
    await expectEqualTrees();
  });

  test('copies files when the target cannot apply a stream, and then returns to streams', async () => {
    const base = join(images(first), syncPoints(first)[0] ?? '');
    const setReadOnly = (value: string) => run('btrfs', ['property', 'set', '-ts', base, 'ro', value]);
    // The stream then removes a file that the target does not have.
    await setReadOnly('false');
    writeFileSync(join(base, 'stray'), '');
    await setReadOnly('true');
    writeFileSync(join(tree(first), 'link'), 'newer');
    expect(await replicate(first)).toMatch(/copied '\S+disk-0.subvol'/);
    await expectEqualTrees();
    expect([...syncPoints(first), ...syncPoints(second)]).toEqual([]);
    await first.cli('pct', 'start', '100');
    expect(await replicate(first)).toMatch(increment);
    await expectEqualTrees();
  });

  test('rolls back to snapshots that were taken on the other node', async () => {
    await first.cli('pct', 'migrate', '100', 'pve2', '--restart', '1');
    for (const [snapshot, text] of [['between', 'one'] as const, ['early', 'zero'] as const]) {
      await second.cli('pct', 'rollback', '100', snapshot);
      await second.cli('pct', 'start', '100');
      expect(await runInContainer(second, 'cat /file')).toBe(text);
    }
    expect(await replicate(second)).toMatch(increment);
    await expectEqualTrees();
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
    await vi.waitFor(() => expect(syncPoints(first)).toEqual([]), patience);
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
