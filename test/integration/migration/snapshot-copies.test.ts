/**
 * Migrates and replicates a container on the default storage, whose snapshots are copies.
 *
 * @module-tag safety
 */
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';
import { writeBusyboxTemplate } from '../../support/images/busybox-template.ts';

const nodes = clusterNodes(2);
const [first, second] = nodes as [ClusterNode, ClusterNode];
const timeout = 300_000;
const pct = (node: ClusterNode, line: string) => node.cli('pct', ...line.split(' '));

async function inside(node: ClusterNode, command: string): Promise<string> {
  const name = ['--name', '100', '--lxcpath', join(node.data, 'run/lxc'), '--clear-env'];
  return (await run('lxc-attach', [...name, '--', '/bin/sh', '-c', command])).stdout.trim();
}

function filesOn(node: ClusterNode): string[] {
  const folder = join(node.data, 'storage/images/100');
  return existsSync(folder) ? readdirSync(folder).filter((file) => !file.includes('aside')) : [];
}

beforeAll(async () => {
  for (const node of nodes) await node.up();
  await first.cli('pvecm', 'create', 'test');
  await joinCluster(second, first);
  const cache = join(first.data, 'storage/template/cache');
  mkdirSync(cache, { recursive: true });
  await writeBusyboxTemplate(join(cache, 'busybox.tar.gz'));
  await pct(first, 'create 100 local:vztmpl/busybox.tar.gz --rootfs local:0.1 --start 1');
}, timeout);
afterAll(async () => {
  for (const node of nodes) await pct(node, 'stop 100').catch(() => {});
  for (const node of nodes) await node.stop();
});

test('takes the snapshots along in a migration', { timeout }, async () => {
  await inside(first, 'echo old >/record');
  await pct(first, 'snapshot 100 one');
  await inside(first, 'echo new >/record');
  await pct(first, 'migrate 100 pve2 --restart 1');
  expect(await inside(second, 'cat /record')).toBe('new');
  const hasNoJob = async () => expect(await second.cli('pvesr', 'list')).not.toContain('100-');
  await vi.waitFor(hasNoJob, { timeout: 60_000, interval: 200 });
  expect([filesOn(first), filesOn(second)]).toEqual([[], ['vm-100-disk-0.raw', 'vm-100-disk-0.raw@one']]);
  await pct(second, 'rollback 100 one --start 1');
  expect(await inside(second, 'cat /record')).toBe('old');
});

test('replicates new and removed snapshots, and leaves no temporary copy', { timeout }, async () => {
  const replicate = () => second.cli('pvesh', 'create', '/nodes/pve2/replication/100-0/schedule_now');
  await second.cli('pvesr', 'create-local-job', '100-0', 'pve1', '--schedule', '2099-01-01');
  await replicate();
  await inside(second, 'echo later >/record');
  await pct(second, 'snapshot 100 two');
  await pct(second, 'delsnapshot 100 one');
  await inside(second, 'echo latest >/record');
  await replicate();
  for (const node of nodes) expect(filesOn(node)).toEqual(['vm-100-disk-0.raw', 'vm-100-disk-0.raw@two']);
  await pct(second, 'migrate 100 pve1 --restart 1');
  expect(await inside(first, 'cat /record')).toBe('latest');
  await pct(first, 'rollback 100 two --start 1');
  expect(await inside(first, 'cat /record')).toBe('later');
});
