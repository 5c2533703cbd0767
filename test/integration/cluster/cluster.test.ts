/** @module-tag safety */
import { existsSync, mkdtempSync, rmdirSync, rmSync } from 'node:fs';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';

interface StatusRow {
  readonly type: 'cluster' | 'node';
  readonly name: string;
  readonly online?: number;
  readonly quorate?: number;
}

interface Row {
  readonly id: string;
  readonly status?: string;
  readonly node?: string;
}

const waitOptions = { timeout: 40_000, interval: 250 };
const hasFuse = existsSync('/dev/fuse');

describe('three-node cluster', () => {
  const nodes = clusterNodes(3);
  const [first, second, third] = nodes as [ClusterNode, ClusterNode, ClusterNode];
  /** Mount point at which the third node exposes the config as files. */
  const files = mkdtempSync(join(tmpdir(), 'ryokan-config-'));

  beforeAll(async () => {
    await first.up();
    await second.up();
    await third.up('--config-folder', files);
  });
  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.stop()));
    // The directory stays mounted until the FUSE process notices that the daemon has exited.
    await vi.waitFor(() => rmdirSync(files), waitOptions);
  });

  const online = async (node: ClusterNode) =>
    (await node.get<StatusRow[]>('/cluster/status'))
      .filter((row) => row.online === 1)
      .map(({ name }) => name);

  test('keeps the guests of the first node and of both joining nodes', async () => {
    await first.cli('qm', 'create', '100', '--name', 'first', '--memory', '32');
    await second.cli('qm', 'create', '200', '--name', 'second', '--memory', '32');
    await first.cli('pvecm', 'create', 'test');
    await joinCluster(second, first);
    await joinCluster(third, first);
    await vi.waitFor(
      async () => expect((await online(third)).sort()).toEqual(['pve1', 'pve2', 'pve3']),
      waitOptions,
    );
    const guests = (await third.get<Row[]>('/cluster/resources')).filter(({ id }) => id.startsWith('qemu/'));
    expect(guests.map(({ id, node }) => `${id} ${node}`).sort()).toEqual(['qemu/100 pve1', 'qemu/200 pve2']);
  });

  test('rejects a joining node with a conflicting VMID before changing anything', async () => {
    const [outsider] = clusterNodes(1) as [ClusterNode];
    nodes.push(outsider);
    Object.assign(outsider, { name: 'pve9' });
    await outsider.up();
    await outsider.cli('qm', 'create', '100', '--name', 'mine', '--memory', '32');
    await expect(joinCluster(outsider, first)).rejects.toThrow("VMID 100 (mine) is in use on node 'pve1'");
    expect(await outsider.cli('qm', 'list')).toContain('mine');
    expect(await online(first)).not.toContain('pve9');
  });

  test('forwards requests from any node to the target node', async () => {
    await third.cli(
      'pvesh',
      'create',
      '/nodes/pve2/qemu',
      '--vmid',
      '201',
      '--memory',
      '32',
      '--name',
      'made',
    );
    await vi.waitFor(async () => expect(await second.cli('qm', 'list')).toContain('made'), waitOptions);
    expect(await first.get<{ name: string }>('/nodes/pve2/qemu/201/config')).toMatchObject({ name: 'made' });
    await expect(first.get('/nodes/nowhere/status')).rejects.toThrow("node 'nowhere' does not exist");
  });

  test.skipIf(!hasFuse)(
    'exposes the config as files, applies edits and moves a guest to another node with mv',
    async () => {
      const guest = join(files, 'nodes/pve2/qemu-server/201.conf');
      const text = await vi.waitFor(() => readFile(guest, 'utf8'), waitOptions);
      await writeFile(guest, text.replace('memory: 32', 'memory: 64'));
      await vi.waitFor(
        async () => expect(await second.cli('qm', 'config', '201')).toContain('memory: 64'),
        waitOptions,
      );
      await expect(writeFile(guest, 'memory: lots\n')).rejects.toThrow('EINVAL');
      expect(await readFile(join(files, '.refused'), 'utf8')).toContain('memory');
      expect(await readFile(guest, 'utf8')).toContain('memory: 64');
      await rename(guest, join(files, 'qemu-server/201.conf'));
      expect(await third.cli('qm', 'list')).toContain('made');
      await vi.waitFor(async () => expect(await second.cli('qm', 'list')).not.toContain('made'), waitOptions);
    },
  );

  test('keeps trusting a node whose certificate was renewed', async () => {
    await third.kill('daemon');
    rmSync(join(third.data, 'pki/node.pem'));
    await third.up();
    await vi.waitFor(async () => expect(await online(first)).toContain('pve3'), waitOptions);
    expect(await first.get('/nodes/pve3/version')).toBeTruthy();
  });

  test('keeps working when one node is lost, shows it as offline and lets it return', async () => {
    // Wait until all three members vote. Until then, losing the first node would stop the cluster.
    const voters = async () => {
      const rows = await second.get<{ started?: number }[]>('/cluster/config/voters');
      return rows.filter(({ started }) => started === 1).length;
    };
    await vi.waitFor(async () => expect(await voters()).toBe(3), waitOptions);
    await first.kill('daemon');
    await first.kill('etcd');
    await second.cli('pvesh', 'set', '/cluster/options', '--keyboard', 'ja');
    // A node that was connected to the lost etcd member has to restart its watch.
    await vi.waitFor(
      async () => expect(await third.get('/cluster/options')).toMatchObject({ keyboard: 'ja' }),
      waitOptions,
    );
    await vi.waitFor(async () => expect(await online(second)).not.toContain('pve1'), waitOptions);
    await expect(second.get('/nodes/pve1/status')).rejects.toThrow('cannot be reached');
    await first.up();
    await vi.waitFor(
      async () =>
        expect(await first.get<{ keyboard: string }>('/cluster/options')).toMatchObject({ keyboard: 'ja' }),
      waitOptions,
    );
    await vi.waitFor(async () => expect(await online(second)).toContain('pve1'), waitOptions);
  });

  test('serves reads and fails writes promptly without quorum', async () => {
    await first.kill('etcd');
    await second.kill('daemon');
    await second.kill('etcd');
    await first.kill('daemon');
    expect(await third.get<{ keyboard: string }>('/cluster/options')).toMatchObject({ keyboard: 'ja' });
    const begin = performance.now();
    await expect(third.cli('pvesh', 'set', '/cluster/options', '--keyboard', 'de')).rejects.toThrow('quorum');
    expect(performance.now() - begin).toBeLessThan(10_000);
    const options = join(files, 'datacenter.cfg');
    if (hasFuse) await expect(writeFile(options, 'keyboard: de\n')).rejects.toThrow('EROFS');
    if (hasFuse) expect(await readFile(options, 'utf8')).toContain('keyboard: ja');
    expect(
      (await third.get<StatusRow[]>('/cluster/status')).find(({ type }) => type === 'cluster'),
    ).toMatchObject({ quorate: 0 });
    await first.up();
    await vi.waitFor(() => third.cli('pvesh', 'set', '/cluster/options', '--keyboard', 'de'), waitOptions);
  });

  test('removes a node that is permanently down', async () => {
    await third.cli('pvecm', 'delnode', 'pve2');
    expect(await third.cli('pvecm', 'nodes')).not.toContain('pve2');
    await vi.waitFor(async () => expect(await online(first)).toEqual(['pve1', 'pve3']), waitOptions);
  });
});
