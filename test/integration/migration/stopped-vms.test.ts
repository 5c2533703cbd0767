/** @module-tag safety */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';
import { createFillableFileSystem, type FillableFileSystem } from '../../support/storage/full-file-system.ts';

const mib = 1024 ** 2;
const waitOptions = { timeout: 120_000, interval: 200 };
const nodes = clusterNodes(2);
const [first, second] = nodes as [ClusterNode, ClusterNode];
let small: FillableFileSystem;

/** Random data around 8 MiB of zeros that are allocated, as on thick storage. Nothing is aligned to a cluster. */
const contents = Buffer.concat([
  randomBytes(5 * mib + 512),
  Buffer.alloc(8 * mib),
  randomBytes(11 * mib - 512),
]);

async function diskPath(node: ClusterNode, key: string): Promise<string> {
  const config = await node.get<Record<string, string>>(`/nodes/${node.name}/qemu/100/config`);
  return (await node.cli('pvesm', 'path', config[key]?.split(',')[0] ?? '')).trim();
}

async function expectDisksOn(node: ClusterNode): Promise<void> {
  const [raw, qcow2] = [await diskPath(node, 'scsi0'), await diskPath(node, 'scsi1')];
  expect(readFileSync(raw).equals(contents)).toBe(true);
  await run('qemu-img', ['compare', '-f', 'raw', '-F', 'qcow2', raw, qcow2]);
  await run('qemu-img', ['check', qcow2]);
}

async function expectRolledBack(): Promise<void> {
  await vi.waitFor(async () => {
    expect(await first.cli('qm', 'config', '100')).not.toContain('lock:');
    for (const storage of ['local', 'small'])
      expect(await second.cli('pvesm', 'list', storage)).not.toContain('vm-100');
  }, waitOptions);
  await expectDisksOn(first);
}

/** Starts a migration that would take minutes, and returns the tasks of both nodes once data arrives. */
async function startSlowMigration(...options: string[]) {
  const migration = first.cli('qm', 'migrate', '100', 'pve2', ...options);
  migration.catch(() => {});
  const activeTask = async (node: ClusterNode) => {
    const args = ['get', `/nodes/${node.name}/tasks`, '--source', 'active', '--output-format', 'json'];
    const [task] = JSON.parse(await node.cli('pvesh', ...args)) as {
      upid: string;
      pid: number;
      note?: string;
    }[];
    if (!task) throw new Error(`${node.name} has no task`);
    return task;
  };
  const source = await vi.waitFor(async () => {
    const task = await activeTask(first);
    expect(task.note).toContain('copying');
    return task;
  }, waitOptions);
  return { migration, source, target: await activeTask(second) };
}

beforeAll(async () => {
  small = await createFillableFileSystem('ext4');
  for (const node of nodes) await node.up();
  await first.cli('pvecm', 'create', 'test');
  await joinCluster(second, first);
  await first.cli(
    'pvesm',
    'add',
    'dir',
    'small',
    '--path',
    small.path,
    '--content',
    'images',
    '--nodes',
    'pve2',
  );
  const disk = (format: string) => `local:${contents.length / 1024 ** 3},format=${format}`;
  await first.cli('qm', 'create', '100', '--scsi0', disk('raw'), '--scsi1', disk('qcow2'));
  const raw = await diskPath(first, 'scsi0');
  writeFileSync(raw, contents);
  await run('qemu-img', [
    'convert',
    '-n',
    '-S',
    '0',
    '-f',
    'raw',
    '-O',
    'qcow2',
    raw,
    await diskPath(first, 'scsi1'),
  ]);
});

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await small.remove();
});

test('keeps the VM on its node if the migration is stopped', async () => {
  const { migration, source } = await startSlowMigration('--bwlimit', '256');
  await first.cli('pvesh', 'delete', `/nodes/pve1/tasks/${source.upid}`);
  await expect(migration).rejects.toThrow();
  await expectRolledBack();
});

test.each(['source', 'target'] as const)(
  'keeps the VM on its node if the worker of the %s is killed',
  async (side) => {
    const { migration, ...tasks } = await startSlowMigration('--bwlimit', '256');
    process.kill(tasks[side].pid, 'SIGKILL');
    await expect(migration).rejects.toThrow();
    await expectRolledBack();
  },
);

test('refuses to copy a raw disk that another program is writing to', async () => {
  const writer = spawn('qemu-io', ['-f', 'raw', await diskPath(first, 'scsi0')]);
  onTestFinished(() => void writer.kill());
  // The prompt appears once the image is open.
  await once(writer.stdout, 'data');
  await expect(first.cli('qm', 'migrate', '100', 'pve2')).rejects.toThrow(
    /vm-100-disk-0.*(lock|another process)/,
  );
  writer.stdin.end();
  await once(writer, 'exit');
  await expectRolledBack();
});

test('copies all disks, and leaves their zeros unallocated', async () => {
  await first.cli('qm', 'migrate', '100', 'pve2');
  await expectDisksOn(second);
  for (const key of ['scsi0', 'scsi1'])
    expect(statSync(await diskPath(second, key)).blocks * 512).toBeLessThan(18 * mib);
  expect(await first.cli('pvesm', 'list', 'local')).not.toContain('vm-100');
});

test('sends an increment also if the migration type is insecure', async () => {
  await second.cli('qm', 'migrate', '100', 'pve1', '--migration_type', 'insecure');
  await expectDisksOn(first);
  expect(statSync(await diskPath(first, 'scsi0')).blocks * 512).toBeLessThan(18 * mib);
});

test('names the storage and keeps the VM if the target runs out of space', async () => {
  const { migration } = await startSlowMigration('--bwlimit', '1024', '--targetstorage', 'small');
  await small.fill('blocks');
  await expect(migration).rejects.toThrow(/small.*full/);
  await small.empty();
  await expectRolledBack();
});
