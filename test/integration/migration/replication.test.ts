/** @module-tag safety */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { minIoThreadBackupQemu } from '../../../packages/api/src/schema/qemu-drive.ts';
import { qemuVersion } from '../../../packages/server/src/guests/qemu/qemu-facts.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { Replica } from '../../../packages/server/src/replication/target/replica.ts';
import { endRecord, recordHead } from '../../../packages/server/src/transfer/increment/format.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';

const waitOptions = { timeout: 60_000, interval: 200 };

describe('VM replication', () => {
  const nodes = clusterNodes(2);
  const [first, second] = nodes as [ClusterNode, ClusterNode];
  const images = (node: ClusterNode) => join(node.data, 'storage/images/100');
  /** Writes to the disk through QEMU, as the guest would. */
  const write = (pattern: string, node = first) => {
    const path = `/nodes/${node.name}/qemu/100/monitor`;
    return node.cli('pvesh', 'create', path, '--command', `qemu-io -d scsi0 "${pattern}"`);
  };
  const staged = () => readdirSync(images(second)).filter((name) => name.includes('staged'));
  const isSending = () => expect(staged()).not.toEqual([]);
  const replicate = () => first.cli('pvesr', 'schedule-now', '100-0');
  /**
   * Asserts that the disks are identical on both nodes. `-U` is needed because QEMU has the source images
   * open.
   */
  const expectDisksIdentical = async () => {
    const disks = readdirSync(images(first));
    expect(readdirSync(images(second)).sort()).toEqual(disks.sort());
    for (const disk of disks)
      await run('qemu-img', ['compare', '-U', join(images(first), disk), join(images(second), disk)]);
  };

  beforeAll(async () => {
    for (const node of nodes) await node.up();
    await first.cli('pvecm', 'create', 'test');
    await joinCluster(second, first);
    // Use the wizard's default, which is an I/O thread wherever QEMU can replicate it incrementally.
    const { major } = await qemuVersion(join(first.data, 'run/qemu-version'));
    const scsi0 = `local:1,iothread=${major >= minIoThreadBackupQemu ? 1 : 0}`;
    const disks = ['--scsihw', 'virtio-scsi-single', '--scsi0', scsi0, '--scsi1', 'local:1,format=raw'];
    await first.cli('qm', 'create', '100', '--memory', '64', ...disks);
    await first.cli('qm', 'start', '100');
  });
  afterAll(async () => {
    for (const node of nodes) await node.cli('qm', 'stop', '100').catch(() => {});
    await Promise.all(nodes.map((node) => node.stop()));
  });

  test('sends a full copy first and only the changes afterward', async () => {
    await write('write -P 0xab 10M 3M');
    await first.cli('pvesr', 'create-local-job', '100-0', 'pve2', '--schedule', 'sun 03:00');
    await vi.waitFor(
      async () => expect(await first.cli('pvesr', 'status')).toMatch(/100-0 +Yes +\S+ +\d.* OK$/m),
      waitOptions,
    );
    await vi.waitFor(() => expectDisksIdentical(), waitOptions);
    await write('write -P 0xcd 100M 64k');
    expect(await replicate()).toContain('scsi0: sent 64.00 KiB');
    await expectDisksIdentical();
    expect(await replicate()).toContain('scsi0: sent 0 B');
  });

  test('reverses the replication direction after a live migration', async () => {
    for (const [from, to] of [[first, second] as const, [second, first] as const]) {
      await write('write -P 0x11 300M 64k', from);
      await from.cli('qm', 'migrate', '100', to.name, '--online', '1');
      expect(await to.cli('qm', 'status', '100')).toBe('status: running\n');
      expect(await to.cli('pvesr', 'list')).toContain(`local/${from.name}`);
      await write('write -P 0x22 400M 64k', to);
      expect(await to.cli('pvesr', 'schedule-now', '100-0')).toContain('scsi0: sent 64.00 KiB');
      await expectDisksIdentical();
    }
  });

  test('keeps the bitmap of a qcow2 disk across a restart and skips a stopped VM that has not changed', async () => {
    await write('write -P 0xef 200M 64k');
    await first.cli('qm', 'stop', '100');
    await first.cli('qm', 'start', '100');
    expect(await replicate()).toContain('scsi0: sent 64.00 KiB');
    await expectDisksIdentical();
    await write('write -P 0xee 210M 64k');
    await first.cli('qm', 'stop', '100');
    // The disks of a stopped VM are compared in larger blocks.
    expect(await replicate()).toContain('scsi0: sent 1.00 MiB');
    expect(await replicate()).toContain('has not changed');
  });

  test('continues from a run of the stopped VM', async () => {
    await first.cli('qm', 'start', '100');
    await write('write -P 0xed 220M 64k');
    expect(await replicate()).toContain('scsi0: sent 64.00 KiB');
    await first.cli('qm', 'stop', '100');
    await expectDisksIdentical();
  });

  test('keeps all writes when restarts alternate with offline and live migrations', async () => {
    await first.cli('qm', 'migrate', '100', second.name);
    await second.cli('qm', 'start', '100');
    await second.cli('pvesr', 'schedule-now', '100-0');
    await write('write -P 0xec 230M 64k', second);
    await second.cli('qm', 'stop', '100');
    await second.cli('qm', 'start', '100');
    await second.cli('qm', 'migrate', '100', first.name, '--online', '1');
    await write('write -P 0xeb 240M 64k');
    await first.cli('qm', 'stop', '100');
    await first.cli('qm', 'start', '100');
    await replicate();
    await expectDisksIdentical();
    await first.cli('qm', 'stop', '100');
    const reads = ['-c', 'read -P 0xec 230M 64k', '-c', 'read -P 0xeb 240M 64k'];
    await run('qemu-io', ['-r', ...reads, join(images(second), 'vm-100-disk-0.qcow2')]);
    // The next test expects an unchanged VM.
    await replicate();
  });

  test('sends an unchanged VM again after the target has lost its copy', async () => {
    rmSync(join(images(second), readdirSync(images(second)).find((name) => name.endsWith('.raw')) ?? ''));
    // The target may report the loss first, which starts a run of its own.
    await replicate();
    await expectDisksIdentical();
  });

  test('continues a slow run during a config change, and interrupts it to stop the VM', async () => {
    await first.cli('qm', 'start', '100');
    await write('write -P 0x55 600M 60M');
    await first.cli('pvesr', 'update', '100-0', '--rate', '1');
    const outcome = replicate().catch(String);
    await vi.waitFor(isSending, waitOptions);
    await first.cli('qm', 'set', '100', '--description', 'changed');
    expect(await first.cli('pvesr', 'status')).toContain('SYNCING');
    await first.cli('pvesr', 'update', '100-0', '--delete', 'rate');
    await first.cli('qm', 'stop', '100');
    expect(await outcome).toContain('another task needs the guest');
    const isRepeated = async () => {
      expect(await first.cli('pvesr', 'status')).toMatch(/ 0 OK$/m);
      await expectDisksIdentical();
    };
    await vi.waitFor(isRepeated, waitOptions);
  });

  test('stages changes unlisted on the storage of the replica, and removes them after its worker is killed', async () => {
    await first.cli('qm', 'start', '100');
    await write('write -P 0x56 600M 60M');
    await first.cli('pvesr', 'update', '100-0', '--rate', '1');
    const outcome = replicate().catch(() => 'failed');
    await vi.waitFor(isSending, waitOptions);
    expect(readdirSync(join(second.data, 'replication/100-0'))).toEqual(['replica.json']);
    expect(await second.cli('pvesm', 'list', 'local')).not.toContain('staged');
    const active = await second.cli(
      'pvesh',
      'get',
      '/nodes/pve2/tasks',
      '--source',
      'active',
      '--output-format',
      'json',
    );
    for (const { pid } of JSON.parse(active) as { pid: number }[]) process.kill(pid, 'SIGKILL');
    expect(await outcome).toBe('failed');
    await vi.waitFor(() => expect(staged()).toEqual([]), waitOptions);
    await run('qemu-io', ['-r', '-c', 'read -P 0x55 600M 60M', join(images(second), 'vm-100-disk-0.qcow2')]);
    await first.cli('pvesr', 'update', '100-0', '--delete', 'rate');
  });

  test('skips a host disk with replicate=0, which still ties the VM to its node', async () => {
    const file = join(first.data, 'host-disk.raw');
    await run('truncate', ['--size=1M', file]);
    const device = (await run('losetup', ['--find', '--show', file])).stdout.trim();
    onTestFinished(async () => {
      await run('losetup', ['--detach', device]);
    });
    await first.cli('qm', 'stop', '100');
    await first.cli('qm', 'set', '100', '--scsi2', device);
    await expect(replicate()).rejects.toThrow(/'scsi2'.*replicate=0/);
    await first.cli('qm', 'set', '100', '--scsi2', `${device},replicate=0`);
    await first.cli('qm', 'start', '100');
    await write('write -P 0xee 200M 64k');
    await replicate();
    await expectDisksIdentical();
    await first.cli('qm', 'stop', '100');
    await expect(first.cli('qm', 'migrate', '100', 'pve2')).rejects.toThrow('scsi2');
    await first.cli('qm', 'set', '100', '--delete', 'scsi2');
  });

  test('applies an increment that an earlier release had stored before the target node failed', async () => {
    await first.cli('qm', 'start', '100');
    await replicate();
    const folder = join(second.data, 'replication/100-0');
    const { volumes, moments } = JSON.parse(readFileSync(join(folder, 'replica.json'), 'utf8')) as Replica;
    const data = Buffer.alloc(64 * 1024, 0x77);
    const record = { disk: 0, offset: 500 * 1024 ** 2, length: data.length, data };
    writeFileSync(join(folder, 'increment'), Buffer.concat([recordHead(record), data, endRecord()]));
    // The ID must come from the same QEMU process. Otherwise the run would compare the disks and revert the data.
    writeFileSync(join(folder, 'increment.json'), JSON.stringify({ moment: `${moments[0]}a`, volumes }));
    await replicate();
    expect(existsSync(join(folder, 'increment'))).toBe(false);
    const copy = (await second.cli('pvesm', 'path', volumes[0] ?? '')).trim();
    await run('qemu-io', ['-r', '-c', 'read -P 0x77 500M 64k', copy]);
  });

  test('removes the replica when the job is deleted', async () => {
    expect(await first.cli('pvesr', 'list')).toMatch(/^100-0 +local\/pve2 +sun 03:00 +- +yes$/m);
    await first.cli('pvesr', 'delete', '100-0');
    await vi.waitFor(
      async () => expect(await first.cli('pvesr', 'list')).not.toContain('100-0'),
      waitOptions,
    );
    expect(existsSync(images(second)) ? readdirSync(images(second)) : []).toEqual([]);
    expect(readdirSync(images(first))).toHaveLength(2);
  });

  describe('linked clone with snapshots', () => {
    const image = (node: ClusterNode) => join(node.data, 'storage/images/200/vm-200-disk-0.qcow2');
    const job = (node: ClusterNode) => node.cli('pvesr', 'schedule-now', '200-0');
    const fill = (pattern: string, node = first) => {
      const path = `/nodes/${node.name}/qemu/200/monitor`;
      return node.cli('pvesh', 'create', path, '--command', `qemu-io -d scsi0 "${pattern}"`);
    };
    /** Returns the checksum of the disk at `snapshot`, or of its current state if no snapshot is given. */
    const checksum = async (node: ClusterNode, snapshot?: string) => {
      const raw = join(node.data, 'state.raw');
      const state = snapshot === undefined ? [] : ['-l', `snapshot.name=${snapshot}`];
      await run('qemu-img', ['convert', '-U', ...state, '-f', 'qcow2', '-O', 'raw', image(node), raw]);
      const digest = createHash('sha256').update(readFileSync(raw)).digest('hex');
      rmSync(raw);
      return digest;
    };
    const config = (node: ClusterNode) => node.cli('qm', 'config', '200');
    const sums: Record<string, string> = {};

    test('replicates snapshot contents, including snapshots taken between two runs', async () => {
      await first.cli('qm', 'create', '900', '--memory', '32', '--scsi0', 'local:0.0625');
      const base = (await first.cli('pvesm', 'path', 'local:900/vm-900-disk-0.qcow2')).trim();
      await run('qemu-io', ['-c', 'write -P 0x99 0 8M', base]);
      await first.cli('qm', 'template', '900');
      await first.cli('qm', 'clone', '900', '200');
      expect(await config(first)).toContain('local:900/base-900-disk-0.qcow2/200/vm-200-disk-0.qcow2');
      await first.cli('qm', 'start', '200');
      await fill('write -P 1 4M 1M');
      await first.cli('qm', 'snapshot', '200', 'one');
      await first.cli('qm', 'snapshot', '200', 'gone');
      await fill('write -P 2 5M 1M');
      await first.cli('pvesr', 'create-local-job', '200-0', 'pve2', '--schedule', 'sun 03:00');
      await job(first);
      await first.cli('qm', 'delsnapshot', '200', 'gone');
      await fill('write -P 3 4M 2M');
      await first.cli('qm', 'snapshot', '200', 'two', '--vmstate', '1');
      await fill('write -P 4 20M 64k');
      expect(await job(first)).toMatch(/scsi0@two: sent 2\.00 MiB.*scsi0: sent 64\.00 KiB/s);
      for (const state of ['one', 'two', undefined]) {
        sums[state ?? 'now'] = await checksum(first, state);
        expect(await checksum(second, state)).toBe(sums[state ?? 'now']);
      }
      expect(new Set(Object.values(sums)).size).toBe(3);
      const { stdout } = await run('qemu-img', ['info', '-U', image(second)]);
      expect(stdout).not.toMatch(/gone|backing file/);
    });

    test('live-migrates the VM, rolls it back on the target and replicates it back', async () => {
      await first.cli('qm', 'migrate', '200', 'pve2', '--online', '1');
      expect(await config(second)).toContain('scsi0: local:200/vm-200-disk-0.qcow2');
      await second.cli('qm', 'rollback', '200', 'two', '--permanent', '1');
      expect(await second.cli('qm', 'status', '200')).toBe('status: running\n');
      for (const state of ['one', 'two']) expect(await checksum(second, state)).toBe(sums[state]);
      expect(await checksum(second)).toBe(sums.two);
      await fill('write -P 5 30M 64k', second);
      expect(await job(second)).not.toContain('@');
      sums.now = await checksum(second);
      for (const state of ['one', 'two']) expect(await checksum(first, state)).toBe(sums[state]);
      expect(await checksum(first)).toBe(sums.now);
    });

    test('uses a temporary replication job to live-migrate disks that have snapshots', async () => {
      await first.cli('qm', 'create', '300', '--memory', '32', '--scsi0', 'local:0.0625');
      await first.cli('qm', 'start', '300');
      await first.cli('qm', 'snapshot', '300', 'kept');
      const migrate = ['qm', 'migrate', '300', 'pve2', '--online', '1'];
      await expect(first.cli(...migrate)).rejects.toThrow('with-local-disks');
      await first.cli(...migrate, '--with-local-disks', '1');
      await vi.waitFor(
        async () => expect(await first.cli('pvesr', 'list')).not.toContain('300-'),
        waitOptions,
      );
      expect(existsSync(join(first.data, 'storage/images/300'))).toBe(false);
      expect(existsSync(join(second.data, 'replication/300-0'))).toBe(false);
      await second.cli('qm', 'rollback', '300', 'kept');
      await second.cli('qm', 'destroy', '300');
    });

    test('recovers the VM after a node failure, dropping snapshots that were not replicated', async () => {
      await second.cli('qm', 'snapshot', '200', 'late');
      await second.cli('qm', 'stop', '200');
      // Kill only the daemon and keep its etcd running, because one node of a two-node cluster has no quorum
      // on its own.
      await second.kill('daemon');
      const recovered = await first.cli('pvecm', 'recover-guests', 'pve2', '--powered-off', '1');
      expect(recovered).toContain("Snapshot 'late' of VM 200 was taken after the last replication");
      expect(await first.cli('qm', 'listsnapshot', '200')).toMatch(/one.*two.*current/s);
      expect(await config(first)).toContain('local:900/base-900-disk-0.qcow2/200/vm-200-disk-0.qcow2');
      expect(await checksum(first)).toBe(sums.now);
      await first.cli('qm', 'rollback', '200', 'one');
      expect(await checksum(first)).toBe(sums.one);
    });

    test('sets the newer disk aside with its snapshots when the failed node returns', async () => {
      await second.up();
      await vi.waitFor(() => job(first), waitOptions);
      const folder = join(second.data, 'storage/images/200');
      const aside = readdirSync(folder).find((name) => /-aside-\w+\.qcow2$/.test(name)) ?? 'none';
      expect((await run('qemu-img', ['snapshot', '-l', join(folder, aside)])).stdout).toContain('late');
      expect(await checksum(second)).toBe(sums.one);
    });
  });
});
