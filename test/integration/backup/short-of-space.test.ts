/**
 * Tests backups and forced restores of guests whose storage has no space for a second copy.
 *
 * @module-tag safety
 */
import { existsSync } from 'node:fs';
import { chmod, copyFile, mkdir, readdir, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ContainerLab, mountBtrfs, openContainerLab } from '../../support/containers/containers.ts';
import { killWorker } from '../../support/node/kill-worker.ts';
import { qmp } from '../../support/vm/qmp.ts';

let lab: ContainerLab;
let pool: Awaited<ReturnType<typeof mountBtrfs>>;
const small = () => join(lab.folder, 'small');
beforeAll(async () => {
  pool = await mountBtrfs();
  lab = await openContainerLab('bks', { withoutTrash: true });
  await chmod(lab.folder, 0o711);
  await mkdir(small());
  await run('mount', ['-t', 'tmpfs', '-o', 'size=48M,mode=755', 'small', small()]);
  await lab.node.addStorage({ storage: 'small', type: 'dir', path: small(), content: 'images,rootdir' });
  await lab.node.addStorage({ storage: 'pool', type: 'btrfs', path: pool.path, content: 'rootdir' });
  await lab.node.addStorage({
    storage: 'store',
    type: 'dir',
    path: join(lab.folder, 'store'),
    content: 'backup',
    deduplicate: 1,
  });
});
afterAll(async () => {
  if (lab) await run('umount', ['--lazy', small()]);
  await lab?.close();
  await pool?.remove();
});

type Params = Record<string, string | number>;
const post = (path: string, params: Params = {}) => lab.admin.run('POST', `${lab.node.path}/${path}`, params);
const begin = (path: string, params: Params) =>
  lab.admin.call<string>('POST', `${lab.node.path}/${path}`, params);
const config = (vmid: number) =>
  lab.admin.get<Record<string, string>>(`${lab.node.path}/qemu/${vmid}/config`);
const backups = async (vmid: number, storage = 'store') =>
  (
    await lab.admin.get<{ volid: string }[]>(
      `${lab.node.path}/storage/${storage}/content?content=backup&vmid=${vmid}`,
    )
  )
    .map(({ volid }) => volid)
    .sort();
const waitForLog = (upid: string, pattern: RegExp) =>
  expect
    .poll(async () => JSON.stringify(await lab.admin.get(`${lab.node.path}/tasks/${upid}/log`)), {
      timeout: 60_000,
      interval: 200,
    })
    .toMatch(pattern);

function pathOf(drive: unknown): string {
  const [storage, name = ''] = String(drive).split(/[:,]/);
  return join(storage === 'small' ? small() : join(lab.node.dataDir, 'storage'), 'images', name);
}

const io = (drive: unknown, ...commands: string[]) =>
  run('qemu-io', [
    '-f',
    pathOf(drive).split('.').at(-1) ?? '',
    ...commands.flatMap((command) => ['-c', command]),
    pathOf(drive),
  ]);
const createVm = (vmid: number, disks: Params) =>
  post('qemu', { vmid, memory: 32, freeze: 1, scsihw: 'virtio-scsi-pci', ...disks });

async function logOf(upid: string): Promise<string> {
  const { exitstatus, log } = await lab.admin.waitForTask(upid);
  expect(exitstatus, log.join('\n')).toBe('OK');
  return log.join('\n');
}
const backUp = async (vmid: number, params: Params = {}) =>
  logOf(await begin('vzdump', { vmid, storage: 'store', ...params }));

/** Starts a backup without fleecing, and overwrites more of the second disk than its buffer holds, from the end. */
async function overwriteDuringBackup(vmid: number, params: Params): Promise<string> {
  await createVm(vmid, { scsi0: 'local:0.01,format=raw', scsi1: 'local:0.25,format=qcow2' });
  await io((await config(vmid)).scsi1, 'write -P 1 0 99M', 'write -P 2 99M 51M');
  await post(`qemu/${vmid}/status/start`);
  const upid = await begin('vzdump', { vmid, fleecing: 0, ...params });
  await waitForLog(upid, /scsi1: backing up without fleecing/);
  // The monitor serves one client at a time, so these writes come after the point in time.
  const socket = lab.node.guestSocket(vmid, 'qmp');
  const completedWrites = async () =>
    ((await qmp(socket, 'query-blockstats')) as { stats: { wr_operations: number } }[]).reduce(
      (sum, { stats }) => sum + stats.wr_operations,
      0,
    );
  for (let count = 1; count <= 20; count++) {
    // A synchronous write would keep QEMU from accepting the connections of the backup.
    const line = `qemu-io -d scsi1 "aio_write -q -P 9 ${160 - count * 8}M 8M"`;
    await qmp(socket, 'human-monitor-command', { 'command-line': line });
    await expect.poll(completedWrites, { timeout: 25_000 }).toBe(count);
  }
  return upid;
}

test.each([
  ['store', 100],
  ['local', 102],
])(
  'backs up the original data to %s without fleecing while the guest overwrites it',
  async (storage, vmid) => {
    await logOf(await overwriteDuringBackup(vmid, { storage, bwlimit: 25_000 }));
    await post(`qemu/${vmid}/status/stop`);
    await post('qemu', { vmid: vmid + 1, archive: (await backups(vmid, storage))[0] ?? '' });
    await io((await config(vmid + 1)).scsi1, 'read -P 1 0 99M', 'read -P 2 99M 51M', 'read -P 0 150M 20M');
  },
  120_000,
);

test('fails a stalled backup without fleecing and completes the writes of the guest', async () => {
  const upid = await overwriteDuringBackup(104, { storage: 'store', bwlimit: 1 });
  expect((await lab.admin.waitForTask(upid)).exitstatus).toMatch(/did not keep up/);
  await post('qemu/104/status/stop');
  await io((await config(104)).scsi1, 'read -P 9 0 160M');
  expect(await backups(104)).toEqual([]);
}, 120_000);

test('gives up a backup before its fleecing image fills the storage of the VM', async () => {
  await createVm(106, { scsi0: 'small:0.02,format=raw' });
  await io((await config(106)).scsi0, 'write -P 1 0 20M');
  await post('qemu/106/status/start');
  const upid = await begin('vzdump', { vmid: 106, storage: 'store', bwlimit: 1000 });
  await waitForLog(upid, /the fleecing image is on storage 'small'/);
  const filler = join(small(), 'filler');
  await writeFile(filler, Buffer.alloc(14 * 1024 ** 2));
  await qmp(lab.node.guestSocket(106, 'qmp'), 'human-monitor-command', {
    'command-line': 'qemu-io -d scsi0 "aio_write -q -P 9 10M 10M"',
  });
  const { exitstatus } = await lab.admin.waitForTask(upid);
  await rm(filler);
  await post('qemu/106/status/stop');
  await io((await config(106)).scsi0, 'read -P 9 10M 10M');
  const images = await readdir(join(small(), 'images/106'));
  await lab.admin.run('DELETE', `${lab.node.path}/qemu/106`, {});
  expect(exitstatus).toMatch(/'small' could not hold/);
  expect(images.filter((name) => name.endsWith('.raw'))).toHaveLength(1);
  expect(await backups(106)).toEqual([]);
}, 120_000);

test('makes a protected backup although the retention and the storage of the VM are full', async () => {
  await createVm(110, { scsi0: 'small:0.035,format=raw', scsi1: 'small:0.004,format=raw,backup=0' });
  await io((await config(110)).scsi0, 'write -P 1 0 32M');
  await backUp(110, { storage: 'local' });
  await post('qemu/110/status/start');
  const log = await backUp(110, {
    storage: 'local',
    'prune-backups': 'keep-last=1',
    remove: 0,
    protected: 1,
  });
  expect(log).toMatch(/'small' has no space available/);
  expect(await backups(110, 'local')).toHaveLength(2);
  await post('qemu/110/status/stop');
});

test('keeps the disks if both copies do not fit, or if the backup is damaged', async () => {
  await backUp(110);
  const before = await config(110);
  const request = { vmid: 110, force: 1, archive: (await backups(110))[0] ?? '' };
  await expect(post('qemu', request)).rejects.toThrow(/--remove-first/);
  await expect(post('qemu', { ...request, 'live-restore': 1 })).rejects.toThrow(
    /can use only.*--remove-first/,
  );
  const name = basename((await backups(110, 'local'))[0] ?? '');
  const damaged = join(lab.folder, name);
  await copyFile(join(lab.node.dataDir, 'storage/dump', name), damaged);
  await truncate(damaged, (await stat(damaged)).size - 40);
  await expect(
    lab.node.cli('qmrestore', damaged, '110', '--force', '1', '--remove-first', '1'),
  ).rejects.toThrow(/damaged/);
  expect(await config(110)).toEqual(before);
  await io(before.scsi0, 'read -P 1 0 32M');
});

test('keeps the backup after an interrupted remove-first, and repeats it as a live restore', async () => {
  await backUp(110);
  const before = await config(110);
  const request = { vmid: 110, force: 1, 'remove-first': 1, archive: (await backups(110))[0] ?? '' };
  const upid = await begin('qemu', { ...request, bwlimit: 1 });
  await waitForLog(upid, /scsi0: restoring/);
  await killWorker(upid);
  await lab.admin.waitForTask(upid);
  const prune = async () => {
    await lab.admin.run('DELETE', `${lab.node.path}/storage/store/prunebackups`, {
      vmid: 110,
      'prune-backups': 'keep-last=1',
    });
    return backups(110);
  };
  expect(await prune()).toHaveLength(2);
  await logOf(await begin('qemu', { ...request, 'live-restore': 1 }));
  await post('qemu/110/status/stop');
  const after = await config(110);
  await io(after.scsi0, 'read -P 1 0 32M');
  expect([pathOf(after.unused0), after.unused1]).toEqual([pathOf(before.scsi1), undefined]);
  expect(await prune()).toHaveLength(1);
}, 120_000);

test('removes the replaced disk only when a forced live restore is complete', async () => {
  const old = pathOf((await config(110)).scsi0);
  const request = {
    vmid: 110,
    force: 1,
    'live-restore': 1,
    storage: 'local',
    archive: (await backups(110))[0] ?? '',
  };
  const upid = await begin('qemu', { ...request, bwlimit: 256 });
  await waitForLog(upid, /the VM is running/);
  await lab.admin.call('DELETE', `${lab.node.path}/tasks/${upid}`);
  await lab.admin.waitForTask(upid);
  expect(existsSync(old)).toBe(true);
  await logOf(await begin('qemu', request));
  await post('qemu/110/status/stop');
  expect(existsSync(old)).toBe(false);
}, 120_000);

test('resumes a container before its incremental backup is uploaded', async () => {
  await rm(join(small(), 'images/110'), { recursive: true, force: true });
  await lab.create(120, { rootfs: 'small:0.0625', mp0: 'small:0.01,mp=/srv,backup=0' });
  await lab.power(120, 'start');
  await backUp(120);
  await lab.inside(120, 'head -c 25000000 /dev/urandom > /noise && echo kept > /srv/file');
  const upid = await begin('vzdump', { vmid: 120, storage: 'store', bwlimit: 1 });
  await waitForLog(upid, /was suspended for/);
  await lab.inside(120, 'true');
  await lab.admin.call('DELETE', `${lab.node.path}/tasks/${upid}`);
  await lab.admin.waitForTask(upid);
}, 120_000);

test('removes a root volume first only if the files fit, and keeps the excluded mount point', async () => {
  await backUp(120);
  const checksums = () => lab.inside(120, 'md5sum /noise /srv/file');
  const expected = await checksums();
  await lab.power(120, 'stop');
  const request = {
    vmid: 120,
    restore: 1,
    force: 1,
    'remove-first': 1,
    ostemplate: (await backups(120)).at(-1) ?? '',
  };
  await expect(post('lxc', { ...request, rootfs: 'small:0.027' })).rejects.toThrow(/may not fit/);
  expect(existsSync(pathOf((await lab.config(120)).rootfs))).toBe(true);
  await logOf(await begin('lxc', request));
  await lab.power(120, 'start');
  expect(await checksums()).toBe(expected);
  await lab.admin.run('DELETE', lab.path(120), { force: 1 });
}, 120_000);

test('uses a snapshot although an excluded mount point supports none', async () => {
  await lab.create(121, { rootfs: 'pool:0.1', mp0: 'local:0.01,mp=/srv,backup=0' });
  await lab.power(121, 'start');
  expect(await backUp(121)).not.toMatch(/mode failure/);
});
