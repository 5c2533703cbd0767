/**
 * Undoes the rollback of a VM that has since migrated to another node.
 *
 * @module-tag safety
 */
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';
import type { TrashRow } from '../../support/storage/trash.ts';

const nodes = clusterNodes(2);
const [first, second] = nodes as [ClusterNode, ClusterNode];
const shared = mkdtempSync(join(tmpdir(), 'ryokan-shared-'));
const timeout = 300_000;
const cli = (node: ClusterNode, line: string) => {
  const [program = '', ...args] = line.split(' ');
  return node.cli(program, ...args);
};

beforeAll(async () => {
  chmodSync(shared, 0o755);
  for (const node of nodes) await node.up();
  await cli(first, 'pvecm create test');
  await joinCluster(second, first);
  await cli(first, `pvesm add dir shared --path ${shared} --shared 1 --content images`);
}, timeout);
afterAll(async () => {
  for (const node of nodes) await cli(node, 'qm stop 102').catch(() => {});
  for (const node of nodes) await node.stop();
  rmSync(shared, { recursive: true, force: true });
});

/** qemu-io fails if a pattern that is read does not match. */
async function io(node: ClusterNode, vmid: number, command: string): Promise<void> {
  const volid = /^scsi0: ([^,\n]+)/m.exec(await cli(node, `qm config ${vmid}`))?.[1];
  await run('qemu-io', ['-f', 'qcow2', '-c', command, (await cli(node, `pvesm path ${volid}`)).trim()]);
}

/** Returns the ID of the entry that has the discarded state. */
async function rollBackByMistake(vmid: number, storage: string): Promise<string> {
  await cli(first, `qm create ${vmid} --memory 64 --scsi0 ${storage}:0.01,format=qcow2`);
  await cli(first, `qm snapshot ${vmid} old`);
  await io(first, vmid, 'write -P 2 0 1M');
  await cli(first, `qm rollback ${vmid} old`);
  const rows = JSON.parse(await cli(first, 'pvesh get /cluster/trash --output-format json')) as TrashRow[];
  return rows[0]?.id ?? '';
}

test('returns a state on a shared storage on the new node', { timeout }, async () => {
  const id = await rollBackByMistake(100, 'shared');
  await cli(first, 'qm migrate 100 pve2');
  await cli(first, `pvesh create /nodes/pve2/trash/${id}`);
  await io(second, 100, 'read -P 2 0 1M');
});

test.each([
  ['stopped', 101],
  ['running', 102],
])(
  'keeps the local state of a %s VM, and returns it after the migration back',
  { timeout },
  async (state, vmid) => {
    const id = await rollBackByMistake(vmid, 'local');
    if (state === 'running') await cli(first, `qm start ${vmid}`);
    await cli(first, `qm migrate ${vmid} pve2 --online 1 --with-local-disks 1`);
    await cli(second, `qm stop ${vmid}`);
    const hasNoJob = async () => expect(await cli(second, 'pvesr list')).not.toContain(`${vmid}-`);
    await vi.waitFor(hasNoJob, { timeout: 60_000, interval: 200 });
    for (const node of ['pve1', 'pve2'])
      await expect(cli(first, `pvesh create /nodes/${node}/trash/${id}`)).rejects.toThrow(
        `qm migrate ${vmid} pve1`,
      );
    await cli(second, `qm migrate ${vmid} pve1`);
    await cli(first, `pvesh create /nodes/pve1/trash/${id}`);
    await io(first, vmid, 'read -P 2 0 1M');
    await cli(first, `qm rollback ${vmid} old`);
    await io(first, vmid, 'read -P 0 0 1M');
  },
);
