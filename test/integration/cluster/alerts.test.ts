/** Checks that ordinary work on a healthy cluster raises no finding, and that a shared failure raises only one. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { ResultOf } from '../../../packages/api/src/method.ts';
import type { healthHistory, healthReport } from '../../../packages/api/src/methods/cluster/health.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';

const timeoutMs = 400_000;
const waitOptions = { timeout: 120_000, interval: 2000 };
const nodes = clusterNodes(2);
const [first, second] = nodes as [ClusterNode, ClusterNode];
/** These describe the test machine: its shared disks, its load, and its KVM probe, which ends after the start. */
const ofMachine = /:(?:pool-|disk-|storage-local$|etcd-|no-kvm$)/;
let folder: string;

async function problems() {
  const output = await first.cli('pvesh', 'create', '/cluster/health/refresh', '--output-format', 'json');
  const { findings } = JSON.parse(output) as ResultOf<typeof healthReport>;
  return findings.filter(
    ({ id, severity }) => ['warning', 'danger'].includes(severity) && !ofMachine.test(id),
  );
}

beforeAll(async () => {
  folder = await mkdtemp('/tmp/ryokan-nas-');
  await run('mount', ['-t', 'tmpfs', 'tmpfs', folder]);
  await Promise.all(nodes.map((node) => node.up()));
  await first.cli('pvecm', 'create', 'test');
  await joinCluster(second, first);
  await first.cli('pvesm', 'add', 'dir', 'nas', '--path', folder, '--shared', '1', '--content', 'backup');
  await first.cli(
    'pvesh',
    'create',
    '/cluster/backup',
    '--all',
    '1',
    '--storage',
    'nas',
    '--schedule',
    '2060-01-01',
  );
}, timeoutMs);

afterAll(async () => {
  for (const node of nodes) await node.cli('qm', 'stop', '100').catch(() => {});
  await Promise.all(nodes.map((node) => node.stop()));
  await run('umount', ['--lazy', folder]);
  await rm(folder, { recursive: true });
});

test(
  'raises no finding during an import, a backup, replication and a live migration',
  async () => {
    // A new cluster of two has findings about its setup, such as the initial password and the single vote.
    const ofSetup = (await problems()).map(({ id }) => id);
    const image = join(folder, 'disk.raw');
    await writeFile(image, Buffer.alloc(4 * 1024 ** 2, 1));
    const steps = [
      () =>
        first.cli(
          'qm',
          'create',
          '100',
          '--memory',
          '32',
          '--cpulimit',
          '0.2',
          '--start',
          '1',
          '--scsi0',
          `local:0,format=qcow2,import-from=${image}`,
        ),
      () => first.cli('vzdump', '100', '--storage', 'nas'),
      async () => {
        await first.cli('pvesr', 'create-local-job', '100-0', 'pve2');
        await vi.waitFor(async () => {
          const [job] = await first.get<{ last_sync?: number }[]>('/nodes/pve1/replication');
          expect(job?.last_sync).toBeGreaterThan(0);
        }, waitOptions);
      },
      () => first.cli('qm', 'migrate', '100', 'pve2', '--online', '1', '--with-local-disks', '1'),
      () => second.cli('qm', 'stop', '100'),
    ];
    for (const step of steps) {
      const [, during] = await Promise.all([step(), problems()]);
      expect.soft([...during, ...(await problems())].filter(({ id }) => !ofSetup.includes(id))).toEqual([]);
    }
  },
  timeoutMs,
);

test(
  'records one finding for a shared storage that fails on both nodes',
  async () => {
    await run('mount', ['-o', 'remount,ro', folder]);
    await vi.waitFor(async () => {
      expect((await problems()).filter(({ subject }) => subject === 'storage/nas')).toMatchObject([
        { id: 'storage-nas-read-only', nodes: ['pve1', 'pve2'] },
      ]);
    }, waitOptions);
    const history = await second.get<ResultOf<typeof healthHistory>>('/cluster/health/history');
    expect(history.filter(({ subject }) => subject === 'storage/nas')).toHaveLength(1);
  },
  timeoutMs,
);
