/** @module-tag safety */
import { randomBytes } from 'node:crypto';
import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';
import { killAfterHandover } from '../../support/cluster/kill-task.ts';
import { backupGate } from '../../support/node/backup-gate.ts';
import { qmp } from '../../support/vm/qmp.ts';

const waitOptions = { timeout: 60_000, interval: 100 };

describe('VM migration', () => {
  const nodes = clusterNodes(2);
  const [first, second] = nodes as [ClusterNode, ClusterNode];
  const shared = mkdtempSync(join(tmpdir(), 'ryokan-shared-'));

  beforeAll(async () => {
    chmodSync(shared, 0o755);
    for (const node of nodes) await node.up();
    await first.cli('pvecm', 'create', 'test');
    await joinCluster(second, first);
    const options = ['--path', shared, '--shared', '1', '--content', 'images'];
    await first.cli('pvesm', 'add', 'dir', 'shared', ...options);
  });
  afterAll(async () => {
    for (const node of nodes) await node.cli('qm', 'stop', '100').catch(() => {});
    await Promise.all(nodes.map((node) => node.stop()));
    rmSync(shared, { recursive: true, force: true });
  });

  test('live-migrates a VM on shared storage', async () => {
    await first.cli('qm', 'create', '100', '--memory', '64', '--scsi0', 'shared:1', '--name', 'mover');
    // QEMU 10 sends at least 32 KiB every 100 ms, so no bandwidth limit slows the migration of empty memory enough.
    writeFileSync(join(shared, 'memory'), randomBytes(16 * 1024 ** 2));
    const loader = `-device loader,file=${join(shared, 'memory')},addr=0x1000000,force-raw=on`;
    await first.cli('qm', 'set', '100', '--args', loader);
    await first.cli('qm', 'start', '100');
    await expect(first.cli('qm', 'migrate', '100', 'pve2')).rejects.toThrow('Use online migration');
    await expect(first.cli('qm', 'migrate', '100', 'pve9')).rejects.toThrow("no such node 'pve9'");
    expect(await first.cli('qm', 'migrate', '100', 'pve2', '--online', '1')).toContain("on node 'pve2'");
    expect(await second.cli('qm', 'status', '100')).toBe('status: running\n');
    expect(await second.cli('qm', 'config', '100')).not.toContain('lock:');
    expect(await first.cli('qm', 'list')).not.toContain('mover');
    // Hibernation must also work on the target node.
    await second.cli('qm', 'suspend', '100', '--todisk', '1');
    await second.cli('qm', 'start', '100');
  });

  /**
   * Starts a slow migration of VM 100 from pve2, and stops the task on `node` as soon as `isReady` no longer
   * throws.
   */
  async function abortMigration(
    node: string,
    options: readonly string[],
    isReady: () => Promise<void>,
  ): Promise<void> {
    const slowOptions = ['--online', '1', '--bwlimit', '1', ...options];
    const migration = second.cli('qm', 'migrate', '100', 'pve1', ...slowOptions);
    migration.catch(() => {});
    const upid = await vi.waitFor(async () => {
      const list = ['get', `/nodes/${node}/tasks`, '--source', 'active', '--output-format', 'json'];
      const tasks = JSON.parse(await second.cli('pvesh', ...list)) as { upid: string }[];
      expect(tasks).toHaveLength(1);
      return tasks[0]?.upid ?? '';
    }, waitOptions);
    await vi.waitFor(isReady, waitOptions);
    await second.cli('pvesh', 'delete', `/nodes/${node}/tasks/${upid}`);
    await expect(migration).rejects.toThrow();
  }

  test.each(['pve1', 'pve2'])(
    'keeps the VM running on the source when the task on %s is stopped',
    async (node) => {
      let backup: Promise<string> | undefined;
      await abortMigration(node, [], async () => {
        expect(await second.cli('qm', 'config', '100')).toContain('lock: migrate');
        if (node === 'pve1') return;
        backup ??= second.cli('vzdump', '100');
        expect(logOf(second, 'vzdump')).toContain('is being migrated; its backup waits');
      });
      if (backup) expect(await backup).toContain('Finished Backup of VM 100');
      expect(await second.cli('qm', 'status', '100')).toBe('status: running\n');
      expect(await second.cli('qm', 'config', '100')).not.toContain('lock:');
      await vi.waitFor(
        () => expect(existsSync(join(first.data, 'run/qemu/100.pid'))).toBe(false),
        waitOptions,
      );
    },
  );

  test('backs up a VM on its new node if it migrates while it is queued for backup', async () => {
    await second.cli('qm', 'create', '104', '--memory', '64');
    await accessTestPattern(second, 100, 'scsi0', 'write');
    const gate = backupGate(shared);
    const backup = second.cli('vzdump', '100,104', '--script', gate.script);
    await gate.reached();
    await second.cli('qm', 'migrate', '104', 'pve1').finally(gate.open);
    expect(await backup).toContain("guest 104 was migrated before its turn: node 'pve1' backs it up");
    await vi.waitFor(
      async () => expect(await first.cli('pvesm', 'list', 'local')).toContain('vzdump-qemu-104'),
      waitOptions,
    );
  });

  test('live-migrates a VM with local disks, and migrates it back while it is stopped', async () => {
    await second.cli('qm', 'stop', '100');
    await second.cli('qm', 'set', '100', '--scsi1', 'local:1');
    await second.cli('qm', 'start', '100');
    const online = ['--online', '1', '--with-local-disks', '1'];
    const move = ['qm', 'migrate', '100', 'pve1'];
    await expect(second.cli(...move, '--online', '1')).rejects.toThrow('with-local-disks');
    await accessTestPattern(second, 100, 'scsi1', 'write');
    const copies = () => first.cli('pvesm', 'list', 'local');
    await abortMigration('pve2', ['--with-local-disks', '1'], async () =>
      expect(await copies()).toContain('vm-100'),
    );
    expect(await second.cli('qm', 'status', '100')).toBe('status: running\n');
    await vi.waitFor(async () => expect(await copies()).not.toContain('vm-100'), waitOptions);
    await second.cli(...move, ...online);
    expect(await first.cli('qm', 'status', '100')).toBe('status: running\n');
    await accessTestPattern(first, 100, 'scsi1', 'read');
    expect(await first.cli('pvesm', 'list', 'local')).toContain('vm-100');
    expect(await second.cli('pvesm', 'list', 'local')).not.toContain('vm-100');
    await first.cli('qm', 'stop', '100');
    await first.cli('qm', 'set', '100', '--net0', 'virtio,bridge=vmbr77');
    await expect(first.cli('qm', 'migrate', '100', 'pve2')).rejects.toThrow('bridges of the guest: vmbr77');
    await first.cli('qm', 'set', '100', '--delete', 'net0');
    await first.cli('qm', 'migrate', '100', 'pve2');
    expect(await first.cli('pvesm', 'list', 'local')).not.toContain('vm-100');
    await second.cli('qm', 'start', '100');
  });

  test.each([
    ['running', 160, ['--online', '1', '--with-local-disks', '1']],
    ['stopped', 161, []],
  ])(
    'removes the source disk of a %s VM if the task is killed after the handover',
    async (status, vmid, options) => {
      await first.cli('qm', 'create', String(vmid), '--memory', '32', '--scsi0', 'local:0.01');
      try {
        if (status === 'running') await first.cli('qm', 'start', String(vmid));
        await killAfterHandover(first, second, 'qm', vmid, ...options);
        await vi.waitFor(
          async () => expect(await first.cli('pvesm', 'list', 'local')).not.toContain(`vm-${vmid}`),
          waitOptions,
        );
        expect(await second.cli('pvesm', 'list', 'local')).toContain(`vm-${vmid}`);
        expect(await second.cli('qm', 'status', String(vmid))).toBe(`status: ${status}\n`);
      } finally {
        for (const node of nodes) await node.cli('qm', 'stop', String(vmid)).catch(() => {});
      }
    },
  );

  test('keeps a raw disk sparse in a live migration, and still ignores the discards of the guest', async () => {
    const disks = ['--scsi0', 'local:0.25,format=raw', '--virtio0', 'local:0.25,format=raw,iothread=1'];
    await first.cli('qm', 'create', '170', '--memory', '32', ...disks);
    await first.cli('qm', 'start', '170');
    try {
      await accessTestPattern(first, 170, 'scsi0', 'write');
      for (const [from, to, name] of [
        [first, second, 'pve2'],
        [second, first, 'pve1'],
      ] as const) {
        await from.cli('qm', 'migrate', '170', name, '--online', '1', '--with-local-disks', '1');
        const folder = join(to.data, 'storage/images/170');
        const allocatedMib = () =>
          readdirSync(folder).reduce((sum, file) => sum + statSync(join(folder, file)).blocks / 2048, 0);
        expect(allocatedMib()).toBeLessThan(8);
        const discard = { 'command-line': 'qemu-io -d scsi0 "discard 1M 4M"' };
        await qmp(join(to.data, 'run/qemu/170.qmp'), 'human-monitor-command', discard);
        expect(allocatedMib()).toBeGreaterThanOrEqual(4);
        await accessTestPattern(to, 170, 'scsi0', 'read');
      }
    } finally {
      for (const node of nodes) await node.cli('qm', 'stop', '170').catch(() => {});
    }
  });

  test('takes a snapshot of a VM that is still paused after its migration', async () => {
    await first.cli('qm', 'create', '150', '--memory', '32', '--scsi0', 'shared:0.01,format=qcow2');
    await first.cli('qm', 'start', '150');
    try {
      await first.cli('qm', 'suspend', '150');
      await first.cli('qm', 'migrate', '150', 'pve2', '--online', '1');
      await second.cli('qm', 'snapshot', '150', 'paused');
      expect(await second.cli('qm', 'status', '150', '--verbose')).toContain('qmpstatus: paused');
    } finally {
      for (const node of nodes) await node.cli('qm', 'stop', '150').catch(() => {});
    }
    await second.cli('qm', 'destroy', '150');
  });

  test('keeps an encrypted disk encrypted', async () => {
    await second.cli('qm', 'stop', '100');
    await second.cli('qm', 'create', '101', '--memory', '64', '--scsi0', 'local:0.015625,format=luks');
    await second.cli('qm', 'start', '101');
    await accessTestPattern(second, 101, 'scsi0', 'write');
    await second.cli('qm', 'migrate', '101', 'pve1', '--online', '1', '--with-local-disks', '1');
    expect(await first.cli('qm', 'config', '101')).toMatch(/scsi0: local:101\/vm-101-disk-\d\.luks/);
    await accessTestPattern(first, 101, 'scsi0', 'read');
    await first.cli('qm', 'stop', '101');
    await first.cli('qm', 'migrate', '101', 'pve2');
    await second.cli('qm', 'start', '101');
    await accessTestPattern(second, 101, 'scsi0', 'read');
    await second.cli('qm', 'stop', '101');
  });

  test('migrates a stopped VM with its snapshots and their saved memory', async () => {
    const disk = ['--scsi0', 'local:0.1,format=qcow2'];
    await first.cli('qm', 'create', '102', '--memory', '64', ...disk);
    await first.cli('qm', 'start', '102');
    await first.cli('qm', 'snapshot', '102', 'before', '--vmstate', '1');
    await first.cli('qm', 'stop', '102');
    await first.cli('qm', 'migrate', '102', 'pve2');
    expect(await first.cli('pvesm', 'list', 'local')).not.toContain('vm-102');
    await second.cli('qm', 'rollback', '102', 'before');
    expect(await second.cli('qm', 'status', '102')).toBe('status: running\n');
    await second.cli('qm', 'stop', '102');
  });
});

/** Returns the concatenated logs of all tasks of the given type on a node. */
function logOf({ data }: ClusterNode, type: string): string {
  const folder = join(data, 'log/tasks');
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  const own = names.filter((name) => name.includes(`:${type}:`) && !name.endsWith('.texts'));
  return own.map((name) => readFileSync(join(folder, name), 'utf8')).join('');
}

/** Writes a test pattern to a disk of the running guest, or reads the pattern back and verifies it. */
async function accessTestPattern(
  { data }: ClusterNode,
  vmid: number,
  disk: string,
  action: 'read' | 'write',
): Promise<void> {
  const command = { 'command-line': `qemu-io -d ${disk} "${action} -P 0x41 1M 4M"` };
  const output = await qmp(join(data, `run/qemu/${vmid}.qmp`), 'human-monitor-command', command);
  expect(output).not.toMatch(/fail|error|invalid/i);
}
