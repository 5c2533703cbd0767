/** Tests that operations on a nearly empty disk of 16 TiB take time for its data, and not for its size. */
import { statfsSync, statSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';

const nodes = clusterNodes(2);
const [first, second] = nodes as [ClusterNode, ClusterNode];
const imageOf = (node: ClusterNode, vmid: number) =>
  join(node.data, `storage/images/${vmid}/vm-${vmid}-disk-0.qcow2`);
const change = (...commands: string[]) =>
  run('qemu-io', ['-f', 'qcow2', ...commands.flatMap((command) => ['-c', command]), imageOf(first, 100)]);
const expectSameContent = (image: string) => run('qemu-img', ['compare', '-U', imageOf(first, 100), image]);
let folder: string;

// A storage refuses a disk of more than 100 times its capacity.
const { blocks, bsize } = statfsSync('/tmp');
const testIfFits = test.skipIf(100 * blocks * bsize < 2 ** 44);

beforeAll(async () => {
  folder = await mkdtemp('/tmp/ryokan-sparse-');
  await Promise.all(nodes.map((node) => node.up()));
  await first.cli('pvecm', 'create', 'test');
  await joinCluster(second, first);
  await first.cli(
    'pvesm',
    'add',
    'dir',
    'dedup',
    '--path',
    folder,
    '--content',
    'backup',
    '--deduplicate',
    '1',
  );
  await first.cli('pvesm', 'alloc', 'local', '100', 'vm-100-disk-0.qcow2', '16384G');
  await first.cli('qm', 'create', '100', '--memory', '32', '--scsi0', 'local:100/vm-100-disk-0.qcow2');
  await change('write -P 1 0 1M', 'write -P 2 5T 5M', `write -P 3 ${2 ** 44 - 512} 512`);
});
afterAll(async () => {
  await first.cli('qm', 'stop', '100').catch(() => {});
  await Promise.all(nodes.map((node) => node.stop()));
  await rm(folder, { recursive: true, force: true });
});

testIfFits('backs up the stopped VM', async () => {
  await first.cli('vzdump', '100', '--storage', 'dedup');
});

testIfFits('backs up the running VM, in full and then incrementally', async () => {
  await first.cli('qm', 'start', '100');
  await first.cli('vzdump', '100', '--storage', 'dedup');
  expect(await first.cli('vzdump', '100', '--storage', 'dedup')).toContain(
    '0 B changed since the last backup',
  );
  await first.cli('qm', 'stop', '100');
});

testIfFits('restores the last backup', async () => {
  const backups = await first.get<{ volid: string }[]>(`/nodes/${first.name}/storage/dedup/content`);
  const volid = backups
    .map((backup) => backup.volid)
    .sort()
    .at(-1);
  await first.cli('qmrestore', volid ?? '', '101');
  await expectSameContent(imageOf(first, 101));
});

testIfFits('moves the disk', async () => {
  await first.cli(
    'pvesm',
    'add',
    'dir',
    'other',
    '--path',
    join(first.data, 'storage/other'),
    '--content',
    'images',
  );
  await first.cli('qm', 'disk', 'move', '101', 'scsi0', 'other', '--delete', '1');
  await expectSameContent(join(first.data, 'storage/other/images/101/vm-101-disk-0.qcow2'));
});

testIfFits('clones and moves the disk of a running VM', async () => {
  await first.cli('qm', 'start', '101');
  try {
    await first.cli('qm', 'clone', '101', '102', '--full', '1');
    await first.cli('qm', 'disk', 'move', '101', 'scsi0', 'local', '--delete', '1');
  } finally {
    await first.cli('qm', 'stop', '101');
  }
  for (const image of [
    imageOf(first, 101),
    join(first.data, 'storage/other/images/102/vm-102-disk-0.qcow2'),
  ]) {
    await expectSameContent(image);
    // Zeroing the image would take 2 GiB of qcow2 tables.
    expect(statSync(image).blocks * 512).toBeLessThan(100 * 1024 ** 2);
  }
});

testIfFits('copies the base of a linked clone when it moves the disk of the running clone', async () => {
  await first.cli('pvesm', 'alloc', 'local', '103', 'vm-103-disk-0.qcow2', '8M');
  await run('qemu-io', ['-f', 'qcow2', '-c', 'write -P 7 1M 1M', imageOf(first, 103)]);
  await first.cli('qm', 'create', '103', '--memory', '32', '--scsi0', 'local:103/vm-103-disk-0.qcow2');
  await first.cli('qm', 'template', '103');
  await first.cli('qm', 'clone', '103', '104');
  await first.cli('qm', 'start', '104');
  await first
    .cli('qm', 'disk', 'move', '104', 'scsi0', 'other')
    .finally(() => first.cli('qm', 'stop', '104'));
  const moved = join(first.data, 'storage/other/images/104/vm-104-disk-0.qcow2');
  await run('qemu-io', ['-f', 'qcow2', '-c', 'read -P 7 1M 1M', moved]);
});

testIfFits('replicates the disk', async () => {
  await first.cli('pvesr', 'create-local-job', '100-0', second.name, '--schedule', 'sun 03:00');
  await expect
    .poll(() => first.cli('pvesr', 'status'), { timeout: 120_000, interval: 1000 })
    .toMatch(/100-0 +Yes +\S+ +\d.* OK$/m);
  await expectSameContent(imageOf(second, 100));
});

testIfFits('replicates changes that no dirty bitmap has recorded', async () => {
  await change('write -z 5T 2M', 'write -P 4 9T 64k');
  await first.cli('pvesr', 'schedule-now', '100-0');
  await expectSameContent(imageOf(second, 100));
});

testIfFits('replicates the running VM, although ext4 cannot hold a raw image of its size', async () => {
  await first.cli('qm', 'start', '100');
  const command = 'qemu-io -d scsi0 "write -P 5 12T 1M"';
  await first.cli('pvesh', 'create', `/nodes/${first.name}/qemu/100/monitor`, '--command', command);
  await first.cli('pvesr', 'schedule-now', '100-0');
  await first.cli('qm', 'stop', '100');
  await expectSameContent(imageOf(second, 100));
});
