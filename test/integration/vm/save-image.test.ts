/** Saves running VMs and containers as images, and launches them. */
import { mkdir, open, readFile, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type Shell, withAppliance } from '../../../packages/server/src/launch/identity/appliance.ts';
import type { ServedDisk } from '../../../packages/server/src/storage/images/nbd/server.ts';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { ensureTiny } from '../../support/images/built-in-image.ts';
import { logIn } from '../../support/node/api-session.ts';

let lab: ContainerLab;
const at = (path: string) => `${lab.node.path}${path}`;
const config = (vmid: number) => lab.admin.get<Record<string, string>>(at(`/qemu/${vmid}/config`));

const machineId = '0123456789abcdef0123456789abcdef\n';
const hostKey = 'the secret host key of the original';
const bootedSystem = {
  'etc/machine-id': machineId,
  'etc/ssh/ssh_host_ed25519_key': hostKey,
  'etc/ssh/ssh_host_ed25519_key.pub': 'public',
  'etc/ssh/sshd_config': 'Port 22',
  'etc/systemd/system.conf': '',
  'var/lib/dbus/machine-id': machineId,
  'var/lib/cloud/instances/a "b" c/sem/config_ssh': '',
  'var/lib/cloud/scripts/per-boot/mine': '',
  'srv/data': 'kept',
};
const partitionStart = 1024 ** 2;

const debugfs = async (image: string, command: string) =>
  (await run('debugfs', ['-R', command, image])).stdout;

/** Returns a disk with one partition, whose journal still holds the inode of /etc/machine-id. */
async function writeBootedDisk(): Promise<string> {
  const [tree, part, block, disk] = ['tree', 'part', 'block', 'disk.raw'].map((name) =>
    join(lab.folder, name),
  ) as [string, string, string, string];
  for (const [name, text] of Object.entries(bootedSystem)) {
    await mkdir(dirname(join(tree, name)), { recursive: true });
    await writeFile(join(tree, name), text);
  }
  await symlink('/srv', join(tree, 'var/lib/cloud/instance'));
  await run('mkfs.ext4', ['-q', '-b', '4096', '-d', tree, part, '16M']);
  const number = Number(/at block (\d+)/.exec(await debugfs(part, 'imap /etc/machine-id'))?.[1]);
  await writeFile(block, (await readFile(part)).subarray(number * 4096, (number + 1) * 4096));
  await run('debugfs', ['-w', '-f', '-', part], { input: `jo\njw -b ${number} ${block}\njc\n` });
  expect(await debugfs(part, 'features')).toContain('needs_recovery');
  const table = Buffer.alloc(partitionStart);
  table.writeUInt8(0x83, 450);
  table.writeUInt32LE(partitionStart / 512, 454);
  table.writeUInt32LE((16 * 1024 ** 2) / 512, 458);
  table.writeUInt16LE(0xaa55, 510);
  await writeFile(disk, Buffer.concat([table, await readFile(part)]));
  return disk;
}

async function rawCopyOf(vmid: number, key: string): Promise<string> {
  const volume = (await config(vmid))[key]?.split(',')[0] ?? '';
  const copy = join(lab.folder, `copy-${vmid}-${key}`);
  await run('qemu-img', [
    'convert',
    '-U',
    '-O',
    'raw',
    await lab.admin.get<string>(at('/volume-path'), { volume }),
    copy,
  ]);
  return copy;
}

/** Runs `work` in the appliance, which has the raw images as vda, vdb and so on. */
async function withDisks<T>(paths: readonly string[], work: (shell: Shell) => Promise<T>): Promise<T> {
  const files = await Promise.all(paths.map((path) => open(path, 'r+')));
  const disks = new Map<string, ServedDisk>();
  for (const [index, file] of files.entries())
    disks.set(`disk${index}`, {
      size: (await file.stat()).size,
      read: async (offset, length) => (await file.read(Buffer.alloc(length), 0, length, offset)).buffer,
      write: async (offset, data) => void (await file.write(data, 0, data.length, offset)),
      extents: (_offset, length) => [{ length, zero: false }],
    });
  const options = {
    tiny: await ensureTiny(),
    run: lab.folder,
    signal: new AbortController().signal,
    undo() {},
  };
  return withAppliance(disks, options, work).finally(() => Promise.all(files.map((file) => file.close())));
}

/** Returns the path of a copy of the VM's partition, as the guest would mount it. */
async function partitionOf(vmid: number): Promise<string> {
  const copy = await rawCopyOf(vmid, 'scsi0');
  await writeFile(copy, (await readFile(copy)).subarray(partitionStart));
  await run('e2fsck', ['-p', '-E', 'journal_only', copy]);
  return copy;
}

const createVm = (vmid: number, name: string, disk: string) =>
  lab.node.cli(
    'qm',
    'create',
    String(vmid),
    '--name',
    name,
    '--memory',
    '64',
    '--scsi0',
    `local:0,import-from=${disk}`,
    ...'--net0 virtio,bridge=vmbr0 --ipconfig0 ip=192.0.2.7/24,gw=192.0.2.1'.split(' '),
  );

beforeAll(async () => {
  await ensureTiny();
  lab = await openContainerLab('saveimage', { natBridge: true, controlGroups: true });
}, 600_000);
afterAll(() => lab?.close());

test('resets the identity in the image of a running VM, and leaves the VM unchanged', async () => {
  await createVm(200, 'web', await writeBootedDisk());
  await lab.admin.run('POST', at('/qemu/200/status/start'), {});
  const before = await config(200);
  const { stdout } = await lab.node.cli('image', 'save', 'web', 'golden');
  expect(stdout).toContain('scsi0/1: reset the machine ID');
  expect(await config(200)).toEqual(before);
  expect(await debugfs(await partitionOf(200), 'cat /etc/machine-id')).toBe(machineId);

  await lab.admin.run('POST', at('/launch'), { image: 'golden', name: 'second' });
  expect(await config(101)).toMatchObject({
    ipconfig0: 'ip=dhcp',
    scsi0: expect.stringContaining('base-100'),
  });
  const clone = await partitionOf(101);
  await run('e2fsck', ['-fn', clone]);
  expect(await debugfs(clone, 'stat /etc/machine-id')).toMatch(/Size: 0\n/);
  expect(await debugfs(clone, 'ls /etc/ssh')).toMatch(/^(?!.*ssh_host).*sshd_config/s);
  expect(await debugfs(clone, 'ls /var/lib/cloud')).toMatch(/^(?!.*instance).*scripts/s);
  expect(await debugfs(clone, 'ls /var/lib/dbus')).not.toContain('machine-id');
  expect(await debugfs(clone, 'cat /srv/data')).toBe('kept');
  const unit = await debugfs(clone, 'cat /etc/systemd/system/ssh-host-keys.service');
  expect(unit).toContain('ssh-keygen -A');
  expect(await debugfs(clone, 'ls /etc/systemd/system/multi-user.target.wants')).toContain('ssh-host-keys');
  expect((await readFile(clone)).includes(hostKey)).toBe(false);
});

test.each(['golden', 'debian-13', '123'])(
  'refuses the image name %s, which means something else',
  async (name) => {
    const response = await lab.admin.request('POST', at('/images'), { vmid: 200, newid: 'auto', name });
    expect(response.status).toBe(400);
  },
);

test('resets XFS in a volume group on two disks, and the subvolumes of btrfs', async () => {
  const [first = '', second = '', btrfs = '', xfs = '', mount = ''] = [
    'pv1.raw',
    'pv2.raw',
    'btrfs.raw',
    'xfs.raw',
    'mnt',
  ].map((name) => join(lab.folder, name));
  await run('truncate', ['-s', '160M', first, second, btrfs]);
  await run('mkfs.xfs', ['-q', '-d', `file,name=${xfs},size=300m`]);
  await run('mkfs.btrfs', ['-q', btrfs]);
  await mkdir(mount);
  const subvolumes =
    'mount -o loop "$0" "$1"; cd "$1"; for name in root var; do btrfs subvolume create $name; done; btrfs subvolume snapshot -r root old; cd /; umount "$1"';
  await run('unshare', ['--mount', 'sh', '-ec', subvolumes, btrfs, mount]);
  const mountBoth =
    'load xfs; load btrfs; mkdir /x /b; mount -t xfs /dev/alma/root /x; mount -t btrfs /dev/vdc /b';
  await withDisks([first, second, btrfs, xfs], (shell) =>
    shell(`load lvm; lvm vgcreate alma /dev/vda /dev/vdb; lvm lvcreate -n root -L 300m alma
      for group in 0 75 150 225; do dd if=/dev/vdd of=/dev/alma/root bs=1M skip=$group seek=$group count=1 conv=fsync; done
      ${mountBoth}
      ln -s /moved /x/var
      for etc in /x/etc /b/root/etc; do mkdir -p $etc/ssh; for name in machine-id ssh/ssh_host_rsa_key kept; do echo old >$etc/$name; done; done
      for var in /x/moved /b/var; do mkdir -p $var/log $var/lib/cloud/data; echo old >"$var/lib/cloud/data/it's $(printf '\\377')"; done
      sync`),
  );
  await createVm(202, 'alma', first);
  await lab.node.cli(
    'qm',
    'set',
    '202',
    '--scsi1',
    `local:0,import-from=${second}`,
    '--scsi2',
    `local:0,import-from=${btrfs}`,
  );
  const upid = await lab.admin.call('POST', at('/images'), { vmid: 202, newid: 212, name: 'red' });
  const { exitstatus, log } = await lab.admin.waitForTask(String(upid), 300);
  expect(log.join('\n')).toMatch(/scsi2: reset the.*\nalma-root: reset the/);
  expect(exitstatus).toBe('OK');
  const copies = await Promise.all(['scsi0', 'scsi1', 'scsi2'].map((key) => rawCopyOf(212, key)));
  const unchanged = await withDisks(copies, async (shell) => {
    await shell(`load lvm; lvm vgchange -ay; ${mountBoth}`);
    return shell('find /x /b -type f -exec grep -l old {} +');
  });
  expect(unchanged).toBe('/x/etc/kept\n/b/root/etc/kept\n');
}, 600_000);

test('warns about a file system that cannot be reset', async () => {
  const disk = join(lab.folder, 'windows.raw');
  await writeFile(disk, '\0\0\0NTFS    '.padEnd(1024 ** 2, '\0'));
  await createVm(201, 'windows', disk);
  const upid = await lab.admin.call('POST', at('/images'), { vmid: 201, newid: 'auto', name: 'on-ntfs' });
  const { exitstatus, log } = await lab.admin.waitForTask(String(upid), 300);
  expect(exitstatus).toMatch(/^WARNINGS/);
  expect(log.join('\n')).toMatch(/scsi0: the file system was not reset.*NTFS\n.*same machine ID/);
});

test("saves a limited user's running container, whose clones get their own host keys", async () => {
  const { admin } = lab;
  for (const poolid of ['class', 'staff']) await admin.call('POST', '/pools', { poolid });
  await admin.call('POST', '/access/users', { userid: 'ann@pve', password: 'a long password' });
  for (const [path, roles] of [
    ['/pool/class', 'PVEVMAdmin'],
    ['/storage/local', 'PVEDatastoreUser'],
  ] as const)
    await admin.call('PUT', '/access/acl', { path, roles, users: 'ann@pve' });
  await lab.create(300, { pool: 'class', unprivileged: 1, ostype: 'alpine' });
  await lab.power(300, 'start');
  const key = '/etc/ssh/ssh_host_ed25519_key';
  await lab.inside(
    300,
    `busybox mkdir -p /etc/ssh /var/lib/cloud/instances/a; echo old >${key}; echo id >/etc/machine-id; echo kept >/data`,
  );
  const ann = await logIn(lab.node.url, 'ann@pve', 'a long password');
  const request = { vmid: 300, newid: 310, name: 'mine' };
  for (const foreign of [{ vmid: 200 }, { pool: 'staff' }])
    expect((await ann.request('POST', at('/images'), { ...request, ...foreign })).status).toBe(403);
  await ann.run('POST', at('/images'), request);
  await ann.run('POST', lab.path(310, '/clone'), { newid: 311, pool: 'class', full: 1 });
  await ann.run('POST', lab.path(310, '/clone'), { newid: 312, pool: 'class', full: 1 });
  ann.close();
  for (const vmid of [311, 312]) await lab.power(vmid, 'start');
  const [original, first, second] = await Promise.all(
    [300, 311, 312].map((vmid) =>
      lab.inside(vmid, `busybox cat /data /etc/machine-id ${key}; busybox ls /var/lib/cloud`),
    ),
  );
  expect(original).toBe('kept\nid\nold\ninstances');
  expect(first).toMatch(/^kept\n-----BEGIN OPENSSH PRIVATE KEY.*-----$/s);
  expect(second).not.toBe(first);
});
