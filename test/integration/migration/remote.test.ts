/** @module-tag safety */
import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ClusterNode, clusterNodes } from '../../support/cluster/cluster.ts';
import { writeBusyboxTemplate } from '../../support/images/busybox-template.ts';

const waitOptions = { timeout: 60_000, interval: 100 };

describe('migration to another cluster', () => {
  const nodes = clusterNodes(2);
  const [source, target] = nodes as [ClusterNode, ClusterNode];
  const options = ['--target-storage', 'local', '--target-bridge', '1'];
  let endpoint = '';

  beforeAll(async () => {
    for (const node of nodes) await node.up();
    const addTokenCommand = ['pveum', 'user', 'token', 'add', 'root@pam', 'move', '--privsep', '0'];
    const { value } = JSON.parse(await target.cli(...addTokenCommand, '--output-format', 'json')) as {
      value: string;
    };
    const [{ fingerprint } = { fingerprint: '' }] = await target.get<{ fingerprint: string }[]>(
      '/nodes/localhost/certificates/info',
    );
    const token = `PVEAPIToken=root@pam!move=${value}`;
    endpoint = `host=${target.address},apitoken=${token},fingerprint=${fingerprint}`;
  });
  afterAll(async () => {
    await target.cli('pct', 'stop', '201').catch(() => {});
    for (const node of nodes) await node.cli('qm', 'stop', node === source ? '102' : '202').catch(() => {});
    await Promise.all(nodes.map((node) => node.stop()));
  });

  test('migrates a stopped VM with its disks to a different VMID', async () => {
    await source.cli(
      'qm',
      'create',
      '100',
      '--scsi0',
      'local:0.1',
      '--ide2',
      'none,media=cdrom',
      '--name',
      'mover',
    );
    const disk = join(source.data, 'storage/images/100/vm-100-disk-0.qcow2');
    await run('qemu-io', ['-f', 'qcow2', '-c', 'write -q -P 7 1M 64k', disk]);
    const log = await source.cli('qm', 'remote-migrate', '100', '200', endpoint, ...options);
    expect(log).toContain('VM 100 was moved to the target cluster as 200');
    const config = await target.cli('qm', 'config', '200');
    expect(config).toMatch(/^name: mover$/m);
    expect(config).not.toContain('lock:');
    const [copy = ''] = readdirSync(join(target.data, 'storage/images/200'));
    await run('qemu-img', ['compare', disk, join(target.data, 'storage/images/200', copy)]);
    await expect(source.cli('qm', 'start', '100')).rejects.toThrow('locked');
    await source.cli('qm', 'unlock', '100');
    await expect(source.cli('qm', 'remote-migrate', '100', '200', endpoint, ...options)).rejects.toThrow(
      '200',
    );
  });

  test('cleans up after a canceled live migration, then live-migrates the VM', async () => {
    await source.cli('qm', 'create', '102', '--memory', '64', '--scsi0', 'local:0.1', '--sata0', 'local:0.1');
    await source.cli('qm', 'set', '102', '--ide2', 'local:cloudinit');
    await source.cli('qm', 'start', '102');
    const write = ['--command', 'qemu-io -d scsi0 "write -P 9 2M 64k"'];
    await source.cli('pvesh', 'create', '/nodes/pve1/qemu/102/monitor', ...write);
    const move = ['qm', 'remote-migrate', '102', '202', endpoint, ...options];
    await expect(source.cli(...move)).rejects.toThrow('--online 1');
    const slow = source.cli(...move, '--online', '1', '--bwlimit', '1');
    slow.catch(() => {});
    // Wait until QEMU is running on the target and receiving the disks.
    await vi.waitFor(
      async () => expect(await target.cli('qm', 'status', '202', '--verbose')).toMatch(/^status: running/m),
      waitOptions,
    );
    const list = ['get', '/nodes/pve1/tasks', '--source', 'active', '--output-format', 'json'];
    const [task] = JSON.parse(await source.cli('pvesh', ...list)) as { upid: string }[];
    await source.cli('pvesh', 'delete', `/nodes/pve1/tasks/${task?.upid}`);
    await expect(slow).rejects.toThrow();
    expect(await source.cli('qm', 'status', '102')).toBe('status: running\n');
    expect(await source.cli('qm', 'config', '102')).not.toContain('lock:');
    await vi.waitFor(async () => expect(await target.cli('qm', 'list')).not.toContain('202'), waitOptions);
    expect(await target.cli('pvesm', 'list', 'local')).not.toContain('vm-202');
    expect(await source.cli(...move, '--online', '1')).toMatch(/the guest was paused for \d+ ms/);
    expect(await target.cli('qm', 'status', '202')).toBe('status: running\n');
    expect(await target.cli('qm', 'config', '202')).not.toContain('lock:');
    expect(await target.cli('qm', 'config', '202')).toContain('ide2: local:202/vm-202-cloudinit');
    expect(await source.cli('qm', 'status', '102')).toBe('status: stopped\n');
    expect(await source.cli('qm', 'config', '102')).toContain('lock: migrate');
    const read = ['--command', 'qemu-io -d scsi0 "read -P 9 2M 64k"'];
    const response = await target.cli('pvesh', 'create', '/nodes/pve2/qemu/202/monitor', ...read);
    expect(response).not.toContain('Pattern verification failed');
  });

  test('migrates a running container with a restart and deletes the source', async () => {
    const cache = join(source.data, 'storage/template/cache');
    mkdirSync(cache, { recursive: true });
    await writeBusyboxTemplate(join(cache, 'busybox.tar.gz'));
    const template = 'local:vztmpl/busybox.tar.gz';
    await source.cli('pct', 'create', '101', template, '--rootfs', 'local:0.1', '--unprivileged', '1');
    await source.cli('pct', 'start', '101');
    const restart = [...options, '--restart', '1', '--delete', '1'];
    const [uid = 'no uid'] = /\buid=\w+/.exec(await source.cli('pct', 'config', '101')) ?? [];
    await source.cli('pct', 'remote-migrate', '101', '201', endpoint, ...restart);
    expect(await target.cli('pct', 'config', '201')).toContain(uid);
    expect(await target.cli('pct', 'status', '201')).toBe('status: running\n');
    expect(await source.cli('pct', 'list')).not.toContain('101');
  });
});
