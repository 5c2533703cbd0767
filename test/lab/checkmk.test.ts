/**
 * Runs the backup log parser of Checkmk's Proxmox VE agent on the logs of a node. The parser is not part of the repository.
 * `CHECKMK_PARSER` is the path of its file, cmk/plugins/proxmox_ve/special_agent/libbackups.py.
 */
import { mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { writeBusyboxTemplate } from '../support/images/busybox-template.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { backupGate } from '../support/node/backup-gate.ts';
import type { Parameters } from '../support/node/http-client.ts';
import { projectRoot, startNode, type TestNode } from '../support/node/node.ts';
import { sleep } from '../support/node/wait.ts';
import { installRecordGuest } from '../support/vm/record-guest.ts';

const { CHECKMK_PARSER: parser = '' } = process.env;

/** Checkmk's record of a guest's last backup. Sizes are in bytes. */
interface LastBackup {
  readonly started_time: string;
  readonly archive_name?: string;
  readonly archive_size?: number;
  readonly transfer_size?: number;
  readonly backup_amount?: number;
  readonly backup_total?: number;
  readonly error?: string;
}

const [container, vm, disklessVm] = [100, 101, 102];
const diskBytes = 16 * 1024 ** 2;

describe.skipIf(!parser)(`Checkmk's parser${parser ? '' : ' (CHECKMK_PARSER is not set)'}`, () => {
  let node: TestNode;
  let admin: ApiSession;
  let folder: string;

  beforeAll(async () => {
    node = await startNode();
    admin = await node.admin();
    folder = await mkdtemp(join(tmpdir(), 'ryokan-checkmk-'));
    const [template, disk] = [join(folder, 'busybox.tar.gz'), join(folder, 'disk.raw')];
    const path = join(folder, 'store');
    await node.addStorage({ storage: 'store', type: 'dir', path, content: 'backup', deduplicate: 1 });
    await writeBusyboxTemplate(template);
    await node.cli('pvesm', 'upload', 'local', template);
    const options = { ostemplate: 'local:vztmpl/busybox.tar.gz', rootfs: 'local:0.05', ostype: 'unmanaged' };
    await admin.run('POST', `${node.path}/lxc`, { vmid: container, ...options });
    await run('qemu-img', ['create', '-f', 'raw', disk, String(diskBytes)]);
    await installRecordGuest(disk);
    await node.cli('qm', 'create', String(vm), '--memory', '64', '--scsi0', `local:0,import-from=${disk}`);
    await admin.run('POST', `${node.path}/qemu/${vm}/status/start`);
    await admin.run('POST', `${node.path}/qemu`, { vmid: disklessVm, memory: 64 });
  });
  afterAll(async () => {
    await node?.stop();
    if (folder) await rm(folder, { recursive: true, force: true });
  });

  /** Parses the logs of all backup tasks so far, as the agent does. Rejects if the parser objects to one of them. */
  async function lastBackups(): Promise<Partial<Record<number, LastBackup>>> {
    const page = { start: 0, limit: 5000 };
    const tasks = await admin.get<{ upid: string; type: string }[]>(`${node.path}/tasks`, page);
    const logs = await Array.fromAsync(
      tasks.filter(({ type }) => type === 'vzdump'),
      async (task) => ({ task, log: await admin.get(`${node.path}/tasks/${task.upid}/log`, page) }),
    );
    const script = join(projectRoot, 'test/support/clients/checkmk_backups.py');
    const { stdout } = await run('/usr/bin/python3', ['-B', script, parser], { input: JSON.stringify(logs) });
    return JSON.parse(stdout) as Record<number, LastBackup>;
  }

  /** Checkmk orders backups by their start time, which has whole seconds. */
  const nextSecond = () => sleep(1000);

  async function backUp(options: Parameters) {
    await nextSecond();
    await admin.waitForTask(await admin.call<string>('POST', `${node.path}/vzdump`, options), 180);
    return lastBackups();
  }

  test('finds the archives of a container and of VMs, with their files and sizes', async () => {
    const backups = await backUp({ all: 1, storage: 'local', compress: 'zstd' });
    for (const vmid of [container, vm, disklessVm]) {
      const { archive_name = '', archive_size = 0, started_time = '' } = backups[vmid] ?? {};
      expect(archive_name).toContain(`-${vmid}-`);
      expect(archive_size / (await stat(archive_name)).size).toBeCloseTo(1, 1);
      expect(Math.abs(Date.now() - Date.parse(started_time))).toBeLessThan(300_000);
    }
    expect(backups[container]).toHaveProperty('bytes_written_size');
    expect(backups[vm]).toMatchObject({ transfer_size: diskBytes });
  });

  test('finds first and incremental deduplicated backups', async () => {
    const first = await backUp({ all: 1, storage: 'store' });
    const second = await backUp({ all: 1, storage: 'store' });
    for (const vmid of [container, vm, disklessVm]) {
      for (const key of ['archive_name', 'error']) {
        expect(first[vmid]).not.toHaveProperty(key);
        expect(second[vmid]).not.toHaveProperty(key);
      }
      expect(second[vmid]?.started_time).not.toBe(first[vmid]?.started_time);
    }
    expect(first[container]?.backup_amount).toBeGreaterThan(0);
    expect(second[container]?.backup_total).toBeGreaterThan(0);
    expect(first[vm]?.transfer_size).toBeGreaterThan(0);
    expect(second[vm]?.transfer_size).toBeLessThan(diskBytes);
  });

  test('reports a locked and a missing guest as failed, and the other guests of the run as backed up', async () => {
    const before = await lastBackups();
    await node.cli('pct', 'set', String(container), '--lock', 'snapshot');
    const backups = await backUp({ vmid: `${container},${vm},999`, storage: 'store', lockwait: 0 });
    await node.cli('pct', 'unlock', String(container));
    expect(backups[container]?.error).toContain('locked');
    expect(backups[999]).toMatchObject({
      error: expect.stringContaining('does not exist'),
      started_time: expect.any(String),
    });
    expect(backups[vm]).not.toHaveProperty('error');
    expect(backups[vm]?.started_time).not.toBe(before[vm]?.started_time);
  });

  test('reports a cancelled backup as failed, until the next backup succeeds', async () => {
    const gate = backupGate(folder);
    await nextSecond();
    // Only root@pam may name a hook script.
    const command = ['vzdump', String(vm), '--storage', 'store', '--script', gate.script];
    const backup = node.cliWith({ okCodes: [1, 255] }, ...command);
    await gate.reached();
    const [task] = await admin.get<{ upid: string }[]>(`${node.path}/tasks`, {
      source: 'active',
      typefilter: 'vzdump',
    });
    await admin.call('DELETE', `${node.path}/tasks/${task?.upid}`);
    await backup;
    gate.open();
    expect((await lastBackups())[vm]).toHaveProperty('error', 'the backup was cancelled');
    expect((await backUp({ vmid: vm, storage: 'store' }))[vm]).not.toHaveProperty('error');
  });
});
