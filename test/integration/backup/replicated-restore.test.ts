/**
 * Restores a replicated VM whose disk is lost, as docs/guide/restore.md describes.
 *
 * @module-tag safety
 */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test, vi } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';

const nodes = clusterNodes(2);
const [source, target] = nodes as [ClusterNode, ClusterNode];

afterAll(() => Promise.all(nodes.map((node) => node.stop())));

test('keeps the replica of a lost disk, which is newer than the restored backup', async () => {
  await Promise.all(nodes.map((node) => node.up()));
  await source.cli('pvecm', 'create', 'test');
  await joinCluster(target, source);
  await source.cli('qm', 'create', '100', '--memory', '64', '--scsi0', 'local:0.01,format=qcow2');
  await source.cli('vzdump', '100', '--storage', 'local');
  const archive = readdirSync(join(source.data, 'storage/dump')).find((name) => name.endsWith('.zst'));
  const restore = () =>
    source.cli('qmrestore', `local:backup/${archive}`, '100', '--force', '1', '--keep-replaced', '30');
  const replicate = () => source.cli('pvesr', 'schedule-now', '100-0');
  const systemDisk = async (node: ClusterNode) => {
    const volid = /^scsi0: ([^,\n]+)/m.exec(await node.cli('qm', 'config', '100'))?.[1] ?? '';
    return (await node.cli('pvesm', 'path', volid)).trim();
  };
  await source.cli('pvesr', 'create-local-job', '100-0', target.name, '--schedule', 'sun 03:00');
  await vi.waitFor(
    async () => expect(await source.cli('pvesr', 'status')).toMatch(/100-0 +Yes +\S+ +\d.* OK$/m),
    { timeout: 60_000, interval: 500 },
  );

  // The replica of an intact disk is replaced along with that disk.
  await restore();
  await replicate();
  expect(await target.cli('pvesm', 'set-aside', 'local')).not.toContain('vm-100');

  await run('qemu-io', ['-c', 'write -P 0xcd 0 64k', await systemDisk(source)]);
  await replicate();
  rmSync(await systemDisk(source));
  await restore();
  await replicate();
  const kept = /local:(100\/\S+)/.exec(await target.cli('pvesm', 'set-aside', 'local'))?.[1];
  expect(kept).toContain('vm-100-aside-');
  const keptImage = join(target.data, 'storage/images', kept ?? '');
  await run('qemu-io', ['-r', '-c', 'read -P 0xcd 0 64k', keptImage]);
}, 240_000);
