/**
 * Tests upgrading a node of the previous release while guests are running. The guests must keep
 * running and support all the same operations.
 *
 * @module-tag safety
 */

import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { unpackOldData } from '../../support/node/old-data.ts';
import { oldRelease, oldReleaseMissing } from '../../support/node/old-release.ts';
import { waitFor } from '../../support/node/wait.ts';
import { checksum, Disk, firstImage, newDisk } from '../../support/upgrade/guests.ts';
import { previousRelease } from '../../support/upgrade/previous-release.ts';
import { powerOff } from '../../support/vm/power-off.ts';
import { waitForSerialOutput } from '../../support/vm/serial-shell.ts';

const missing = await oldReleaseMissing(previousRelease);

/**
 * Use a different container ID than old-data.test.ts. That test may run concurrently with the same node name,
 * and containers with the same ID would share a cgroup.
 */
const guests = ['qemu/100', 'qemu/106', 'lxc/202'];

const disk = new Disk(107, 'scsi0');
let root: string;
let node: TestNode;
let admin: ApiSession;
const pids = new Map<string, number | undefined>();
/** Authentication headers of a session created on the old build. */
let session: Readonly<Record<string, string>>;

const vm = (vmid: number, rest: string) => `${node.path}/qemu/${vmid}${rest}`;
const shows = (vmid: number, text: RegExp, send?: string) =>
  waitForSerialOutput(node.guestSocket(vmid, 'serial0'), text, { timeout: 30, ...(send ? { send } : {}) });

interface Status {
  readonly status: string;
  readonly pid?: number;
}

describe.skipIf(missing !== undefined)(`upgrade${missing ? ` (${missing})` : ''}`, () => {
  beforeAll(async () => {
    const [checkout, folder] = await Promise.all([
      oldRelease(testCacheDir(), previousRelease),
      unpackOldData(),
    ]);
    root = folder;
    const before = await startNode({ name: 'old1', dataDir: join(root, 'data'), checkout });
    const old = await before.admin();
    // Disks on this controller can be hot-unplugged without the guest's cooperation.
    await old.run('POST', `${before.path}/qemu`, {
      vmid: 106,
      memory: 16,
      kvm: 0,
      scsihw: 'virtio-scsi-pci',
      scsi0: 'local:1',
    });
    for (const guest of guests) {
      await old.run('POST', `${before.path}/${guest}/status/start`);
    }
    await waitForSerialOutput(before.guestSocket(100, 'serial0'), /C- C- /);
    await waitForSerialOutput(before.guestSocket(100, 'serial0'), /CU CU /, { send: 'U' });
    for (const guest of guests) {
      pids.set(guest, (await old.get<Status>(`${before.path}/${guest}/status/current`)).pid);
    }
    await saveBitmap(before, old);
    session = old.headers;
    await before.down();
    node = await startNode({ name: 'old1', dataDir: join(root, 'data') });
    admin = await node.admin();
  });

  afterAll(async () => {
    await admin?.request('POST', `${node.path}/lxc/202/status/stop`);
    await node?.stop();
    if (root) await rm(root, { recursive: true, force: true });
  });

  test('keeps guests running and sessions valid', async () => {
    for (const [guest, pid] of pids) {
      const status = await admin.get<Status>(`${node.path}/${guest}/status/current`);
      expect(status, guest).toMatchObject({ status: 'running', pid });
    }
    await shows(100, /CU CU /);
    const browser = new ApiSession(node.url, session);
    expect(await browser.get('/version')).toBeTypeOf('object');
    browser.close();
  });

  test('hotplugs disks and takes memory snapshots of VMs started by the old build', async () => {
    await admin.run('POST', vm(106, '/config'), { scsi1: 'local:1' });
    expect(await pending(106)).toEqual([]);
    await admin.run('POST', vm(106, '/config'), { delete: 'scsi1' });
    expect(await pending(106)).toEqual([]);
    await admin.run('POST', vm(100, '/snapshot'), { snapname: 'after', vmstate: 1 });
    await shows(100, /CX CX /, 'X');
    await admin.run('POST', vm(100, '/snapshot/after/rollback'));
    await shows(100, /CU CU /);
  });

  test('stops and restarts guests started by the old build', async () => {
    for (const guest of ['qemu/100', 'lxc/202']) {
      const status = `${node.path}/${guest}/status`;
      await admin.run('POST', `${status}/${guest === 'lxc/202' ? 'shutdown' : 'stop'}`);
      expect(await admin.get(`${status}/current`)).toMatchObject({ status: 'stopped' });
      await admin.run('POST', `${status}/start`);
    }
    await shows(100, /C- C- /);
  });

  test('backs up a write that only a saved bitmap of the old build has recorded', async () => {
    await admin.run('POST', vm(107, '/status/start'));
    const { log } = await admin.run('POST', `${node.path}/vzdump`, { vmid: 107, storage: 'chunks' });
    // The first start records the disk's base in an attribute. That changes its ctime, so the bitmap cannot be trusted.
    expect(log.join('\n')).toContain(' 4.00 MiB with data');
    const archives = await admin.get<{ volid: string }[]>(`${node.path}/storage/chunks/content`, {
      vmid: 107,
    });
    const archive =
      archives
        .map(({ volid }) => volid)
        .sort()
        .at(-1) ?? '';
    await admin.run('POST', `${node.path}/qemu`, { vmid: 307, archive, unique: 1 });
    expect(await checksum(firstImage({ data: node.dataDir }, 307))).toBe(disk.expectedChecksum);
  });
});

/** Leaves VM 107 powered off, with a write after its backup that only its saved bitmap records. */
async function saveBitmap(old: TestNode, api: ApiSession): Promise<void> {
  const path = join(old.dataDir, 'storage/chunks');
  await old.addStorage({ storage: 'chunks', type: 'dir', path, content: 'backup', deduplicate: 1 });
  await api.run('POST', `${old.path}/qemu`, { vmid: 107, memory: 32, vga: 'none', scsi0: newDisk });
  await api.run('POST', `${old.path}/qemu/107/status/start`);
  await disk.write({ data: old.dataDir });
  await api.run('POST', `${old.path}/vzdump`, { vmid: 107, storage: 'chunks' });
  await disk.write({ data: old.dataDir });
  await powerOff(old, 107);
  const isSaved = async () => existsSync(join(old.dataDir, 'bitmaps/107/scsi0.qcow2'));
  await waitFor(isSaved, { timeout: 60, what: 'the saved bitmap' });
}

/** Returns the config keys with pending changes. */
async function pending(vmid: number): Promise<string[]> {
  const rows = await admin.get<{ key: string; pending?: unknown; delete?: number }[]>(vm(vmid, '/pending'));
  return rows.filter((row) => row.pending !== undefined || row.delete !== undefined).map(({ key }) => key);
}
