/** Saves running VMs and containers as images, and launches them. */
import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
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

/** Returns the path of a copy of the VM's partition, as the guest would mount it. */
async function partitionOf(vmid: number): Promise<string> {
  const volume = (await config(vmid)).scsi0?.split(',')[0] ?? '';
  const copy = join(lab.folder, `copy-${vmid}`);
  await run('qemu-img', [
    'convert',
    '-U',
    '-O',
    'raw',
    await lab.admin.get<string>(at('/volume-path'), { volume }),
    copy,
  ]);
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

test('warns about a file system that cannot be reset', async () => {
  const disk = join(lab.folder, 'xfs.raw');
  await run('mkfs.xfs', ['-q', '-d', `file,name=${disk},size=300m`]);
  await createVm(201, 'alma', disk);
  const upid = await lab.admin.call('POST', at('/images'), { vmid: 201, newid: 'auto', name: 'on-xfs' });
  const { exitstatus, log } = await lab.admin.waitForTask(String(upid), 300);
  expect(exitstatus).toMatch(/^WARNINGS/);
  expect(log.join('\n')).toMatch(/scsi0: the file system was not reset.*XFS\n.*same machine ID/);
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
