/**
 * Tests storage failures under guest disks: a full storage, a storage that disappears, and images that cannot
 * be opened.
 *
 * @module-tag safety
 */
import { spawn } from 'node:child_process';
import { chmod, chown, copyFile, mkdir, open, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { buildTinyGuest } from '../../support/images/tiny-guest.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';
import { GuestShell } from '../../support/vm/guest-shell.ts';

let node: TestNode;
let admin: ApiSession;
/** Directory that contains the mount points of the small test storages. */
let mounts: string;
const mounted: string[] = [];

beforeAll(async () => {
  const tiny = await buildTinyGuest(testCacheDir());
  node = await startNode();
  admin = await node.admin();
  const folder = join(node.dataDir, 'storage/template/iso');
  await mkdir(folder, { recursive: true });
  await copyFile(tiny.iso, join(folder, 'tiny.iso'));
  mounts = `${node.dataDir}-mounts`;
  await mkdir(mounts);
}, 300_000);
afterAll(async () => {
  await node?.stop();
  for (const path of mounted) await run('umount', [path]);
  if (mounts) await rm(mounts, { recursive: true, force: true });
});

async function addStorage(storage: string, mount: (path: string) => string[]): Promise<string> {
  const path = join(mounts, storage);
  await mkdir(path, { recursive: true });
  await run('mount', mount(path));
  mounted.push(path);
  await node.addStorage({ type: 'dir', storage, path, content: 'images', is_mountpoint: 1 });
  return path;
}

interface Status {
  readonly status: string;
  readonly qmpstatus: string;
  readonly pid?: number;
  readonly warning?: string;
}

const qemu = (vmid: number, path = '') => `${node.path}/qemu/${vmid}${path}`;
const act = (vmid: number, action: string, params = {}) =>
  admin.run('POST', qemu(vmid, `/status/${action}`), params);
const create = (vmid: number, params = {}) =>
  admin.run('POST', `${node.path}/qemu`, { vmid, memory: 32, ...params });

/** Waits until the guest has the given QMP status and a matching warning. Returns the warning. */
async function waitForStatus(vmid: number, qmpstatus: string, warning?: RegExp): Promise<string> {
  let now: Status | undefined;
  await waitFor(
    async () => {
      now = await admin.get<Status>(qemu(vmid, '/status/current'));
      const warningMatches = warning ? warning.test(now.warning ?? '') : now.warning === undefined;
      return warningMatches && now.qmpstatus === qmpstatus;
    },
    { timeout: 30, what: () => `VM ${vmid} to be ${qmpstatus} with ${warning}: ${JSON.stringify(now)}` },
  );
  return now?.warning ?? '';
}

async function boot(vmid: number, params: Record<string, unknown>): Promise<GuestShell> {
  await create(vmid, {
    memory: 192,
    serial0: 'socket',
    scsihw: 'virtio-scsi-single',
    boot: 'order=ide2',
    ide2: 'local:iso/tiny.iso,media=cdrom',
    ...params,
  });
  await act(vmid, 'start');
  const shell = new GuestShell(node.guestSocket(vmid, 'serial0'));
  await shell.ready();
  return shell;
}

describe('storage that fills up under a running guest', () => {
  test('pauses the guest with a warning and resumes it without losing writes once space is free', async () => {
    const path = await addStorage('small', (at) => ['-t', 'tmpfs', '-o', 'size=64m', 'tmpfs', at]);
    const shell = await boot(400, { scsi0: 'small:0.03125,format=qcow2,cache=writeback,iothread=1' });
    const ballast = join(path, 'ballast');
    await run('fallocate', ['-l', '52M', ballast]);
    const before = await shell.run(
      'dd if=/dev/urandom of=/tmp/data bs=1M count=24 2>/dev/null; md5sum < /tmp/data',
    );
    shell.type('dd if=/tmp/data of=/dev/sda bs=1M conv=fsync; echo writ""ten');
    const warning = await waitForStatus(400, 'io-error', /no space left/);
    expect(warning).toMatch(
      /^disk scsi0 \(small:400\/vm-400-disk-0\.qcow2\): no space left on storage 'small' \([\d.]+ \w+ of 64\.00 MiB free\)/,
    );
    const rows = await admin.get<{ vmid: number; status: string; warning?: string }[]>('/cluster/resources', {
      type: 'vm',
    });
    expect(rows.find(({ vmid }) => vmid === 400)).toMatchObject({ status: 'paused', warning });
    // A restarted daemon must report the error too. Resuming without free space pauses the guest again.
    process.kill(await node.daemonPid(), 'SIGKILL');
    await node.up();
    await waitForStatus(400, 'io-error', /^disk scsi0 .*no space left/);
    await act(400, 'resume');
    await waitForStatus(400, 'io-error', /^disk scsi0 .*no space left/);
    await rm(ballast);
    await waitForStatus(400, 'running');
    await shell.run('sync');
    const after = await shell.run(
      'echo 3 > /proc/sys/vm/drop_caches; dd if=/dev/sda bs=1M count=24 2>/dev/null | md5sum',
    );
    expect(after).toMatch(/^[0-9a-f]{32}/);
    expect(after).toBe(before);
    shell.close();
    await act(400, 'stop');
  });
});

describe('storage that disappears under a running guest', () => {
  test('applies the error policy of each disk and names the missing storage on the next start', async () => {
    const image = join(mounts, 'ext4.img');
    await run('truncate', ['-s', '256M', image]);
    await run('mkfs.ext4', ['-q', image]);
    const path = await addStorage('lost', (at) => ['-o', 'loop', image, at]);
    const shell = await boot(410, {
      scsi0: 'lost:0.03125,format=qcow2,cache=writethrough,werror=stop,rerror=stop',
      virtio0: 'lost:0.03125,format=qcow2,cache=writethrough',
    });
    // EXT4_IOC_SHUTDOWN makes every operation on the file system fail, as if its disk had been unplugged.
    const shutdown =
      'open(F, "<", $ARGV[0]) or die; my $flags = pack("L", 2); ioctl(F, 0x8004587d, $flags) or die $!';
    await run('perl', ['-e', shutdown, path]);
    await shell.run('dd if=/dev/zero of=/dev/vda bs=1M count=1 conv=fsync');
    expect(await waitForStatus(410, 'running', /virtio0/)).toMatch(
      /^disk virtio0 \(lost:410\/vm-410-disk-1\.qcow2\): cannot (?:read|write): .+\. The error was reported to the guest/,
    );
    shell.type('dd if=/dev/zero of=/dev/sda bs=1M count=1 conv=fsync');
    expect(await waitForStatus(410, 'io-error', /scsi0/)).toMatch(
      /disk scsi0 .*: cannot (?:read|write): .+\. The guest is paused.*Repair the storage, then resume/,
    );
    shell.close();
    await act(410, 'stop');
    await run('umount', [path]);
    mounted.splice(mounted.indexOf(path), 1);
    const end = await admin.waitForTask(await admin.call('POST', qemu(410, '/status/start')));
    expect(end.exitstatus).toMatch(/^scsi0: storage 'lost' is offline: .* Mount its disk there/);
  });
});

describe('starting a VM whose image cannot be opened', () => {
  let image: string;
  beforeAll(async () => {
    await create(420, { scsi0: 'local:1' });
    image = join(node.dataDir, 'storage/images/420/vm-420-disk-0.qcow2');
  });

  /** Starts the VM, asserts that no QEMU process is left, and returns the error of the task. */
  async function startError(): Promise<string> {
    const end = await admin.waitForTask(await admin.call('POST', qemu(420, '/status/start')));
    expect(await node.guestPid(420)).toBeUndefined();
    return end.exitstatus;
  }

  test('reports a missing image', async () => {
    await rename(image, `${image}.away`);
    expect(await startError()).toMatch(
      /^scsi0: volume 'local:420\/vm-420-disk-0\.qcow2' does not exist\. Restore the volume/,
    );
    await rename(`${image}.away`, image);
  });

  test('reports the process that has the image locked', async () => {
    const other = spawn('qemu-io', [image], { stdio: ['pipe', 'pipe', 'ignore'] });
    await new Promise((resolve) => other.stdout.once('data', resolve));
    expect(await startError()).toMatch(
      new RegExp(`scsi0: the image '${image}' is in use by qemu-io \\(PID ${other.pid}\\)\\. Wait until`),
    );
    other.stdin.end('quit\n');
    await new Promise((resolve) => other.once('exit', resolve));
  });

  test('reports that QEMU has no permission to open the image', async () => {
    await chmod(image, 0o600);
    await chown(image, 1, 1);
    expect(await startError()).toMatch(/scsi0: QEMU has no permission to open '.*'.*uid 1.*chown/);
    await run('chown', ['ryokan-qemu', image]);
  });

  test('reports an image that is corrupt or not in the format that its name implies', async () => {
    const originalImage = await readFile(image);
    const file = await open(image, 'r+');
    await file.write(Buffer.from('nonsense'), 0, 8, 0);
    await file.close();
    expect(await startError()).toMatch(/scsi0: .*(?:is not a qcow2 image|damaged)/);
    // Keep the header readable, but point it at an invalid L1 table.
    const table = Buffer.from(originalImage);
    table.writeBigUInt64BE(0x7fff_ffff_ffff_0000n, 40);
    await writeFile(image, table);
    expect(await startError()).toMatch(/scsi0|L1/);
    await writeFile(image, originalImage);
    await act(420, 'start');
    await act(420, 'stop');
  });
});
