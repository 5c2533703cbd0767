/**
 * Tests backups with a full NFS export, and with nearly full pools of LVM and Ceph.
 *
 * @module-tag safety
 */
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { runTestsOnHostRoot } from '../../support/lab/user-mode-lab.ts';
import { startNode } from '../../support/node/node.ts';
import { CephCluster } from '../../support/storage/ceph-cluster.ts';
import { qmp } from '../../support/vm/qmp.ts';

test('frees a full NFS export, and avoids a nearly full thin pool for fleecing', async () => {
  const options = { disks: [1], timeout: 900, modules: ['loop', 'nfsd', 'nfsv4'] };
  const output = await runTestsOnHostRoot(testCacheDir(), 'full-storages', options);
  expect(output).toMatch(/7 passed, 0 failed, 0 skipped/);
}, 930_000);

test('backs up a writing VM on a Ceph pool above 90 %, with and without another storage', async () => {
  const cluster = await CephCluster.start('disks', { sizeMib: 512 });
  onTestFinished(() => cluster.stop());
  const node = await startNode();
  onTestFinished(() => node.stop());
  const admin = await node.admin();
  const { monitor: monhost, keyring } = cluster;
  await node.addStorage({ storage: 'ceph', type: 'rbd', pool: 'disks', monhost, keyring, content: 'images' });
  await admin.run('POST', `${node.path}/qemu`, {
    vmid: 100,
    memory: 32,
    freeze: 1,
    scsihw: 'virtio-scsi-pci',
    scsi0: 'ceph:0.015625',
  });
  await admin.run('POST', `${node.path}/qemu/100/status/start`);
  const socket = node.guestSocket(100, 'qmp');
  const patiently = { timeout: 90_000, interval: 500 };
  const write = async (generation: number) => {
    await qmp(socket, 'human-monitor-command', {
      'command-line': `qemu-io -d scsi0 "aio_write -q -P ${generation} 0 16M"`,
    });
    await expect
      .poll(async () => JSON.stringify(await qmp(socket, 'query-blockstats')), patiently)
      .toContain(`"wr_operations":${generation}`);
  };
  await write(1);
  await cluster.rbd('create', '--size', '432M', 'disks/filler');
  await cluster.rbd(
    'bench',
    '--io-type=write',
    '--io-size=4M',
    '--io-threads=2',
    '--io-total=432M',
    'disks/filler',
  );
  const usage = async () => {
    const { used, total } = await admin.get<{ used: number; total: number }>(
      `${node.path}/storage/ceph/status`,
    );
    return used / total;
  };
  await expect.poll(usage, patiently).toBeGreaterThan(0.9);

  for (const [generation, content, expected] of [
    [1, 'backup,images', /the fleecing image is on storage 'local'/],
    [2, 'backup', /backing up without fleecing/],
  ] as const) {
    await admin.call('PUT', '/storage/local', { content });
    const upid = await admin.call<string>('POST', `${node.path}/vzdump`, {
      vmid: 100,
      storage: 'local',
      bwlimit: 4000,
    });
    await expect
      .poll(async () => JSON.stringify(await admin.get(`${node.path}/tasks/${upid}/log`)), patiently)
      .toMatch(expected);
    // The monitor serves one client at a time, so this write comes after the point in time.
    await write(generation + 1);
    const { exitstatus, log } = await admin.waitForTask(upid);
    expect(exitstatus, log.join('\n')).toBe('OK');
    await admin.call('PUT', '/storage/local', { content: 'backup,images' });
    const backups = await admin.get<{ volid: string }[]>(`${node.path}/storage/local/content?content=backup`);
    const [vmid, archive] = [
      100 + generation,
      backups
        .map(({ volid }) => volid)
        .sort()
        .at(-1) ?? '',
    ];
    await admin.run('POST', `${node.path}/qemu`, { vmid, archive, storage: 'local' });
    const { scsi0 } = await admin.get<{ scsi0: string }>(`${node.path}/qemu/${vmid}/config`);
    await run('qemu-io', [
      '-r',
      '-c',
      `read -P ${generation} 0 16M`,
      join(node.dataDir, 'storage/images', scsi0.split(/[:,]/)[1] ?? ''),
    ]);
  }
  await admin.run('POST', `${node.path}/qemu/100/status/stop`);
}, 600_000);
