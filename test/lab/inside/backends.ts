/**
 * Sets up storage backends in the lab guest: volume groups and pools on its empty disks, and servers on its
 * own address.
 */
import { existsSync } from 'node:fs';
import { mkdir, rm, symlink, truncate, writeFile } from 'node:fs/promises';
import { readMounts } from '../../../packages/server/src/host/mount-table.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { waitFor } from '../../support/node/wait.ts';

/** Each backend has its own disk, so that several backends can be tested concurrently. */
const [data = '', thick = '', files = '', tank = ''] = (
  process.env.LAB_DISKS ?? '/dev/vda /dev/vdb /dev/vdc /dev/vdd'
).split(' ');
const disks = { data, thick, files, tank };

/**
 * Stops udev so that LVM creates its device nodes itself. For each device, udev would spawn more processes
 * than LVM does.
 */
export async function stopUdev(): Promise<void> {
  if (!existsSync('/run/udev/control')) return;
  await run('udevadm', ['control', '--exit']);
  await rm('/run/udev', { recursive: true, force: true });
}

/** Creates a volume group. `data` contains the thin pool `pool`, and `thick` has no thin pool. */
export async function makeVolumeGroup(name: 'data' | 'thick'): Promise<void> {
  // Under emulation, each LVM command takes a second. Disabling these helpers and reserving less memory
  // halves that time.
  const udev = existsSync('/run/udev') ? '' : 'udev_sync = 0\nudev_rules = 0\n';
  const settings = `activation { monitoring = 0\nreserved_memory = 256\n${udev}}\nbackup { backup = 0\narchive = 0 }\n`;
  await writeFile('/etc/lvm/lvmlocal.conf', `${settings}global { thin_check_executable = "" }\n`);
  await run('vgcreate', [name, disks[name]]);
  if (name === 'data')
    await run('lvcreate', ['--type', 'thin-pool', '--size', '2G', '--name', 'pool', 'data']);
}

export const removeVolumeGroup = (name: 'data' | 'thick') => run('vgremove', ['--force', name]);

/** Returns all logical volumes of the group except the thin pool. */
export async function volumesOf(group: 'data' | 'thick'): Promise<string[]> {
  const names = ['--noheadings', '--options', 'lv_full_name', '--select', 'lv_name!=pool', group];
  const lines = (await run('lvs', names)).stdout.split('\n');
  return lines.map((line) => line.trim()).filter(Boolean);
}

export async function removeVolumes(group: 'data' | 'thick'): Promise<void> {
  const volumes = await volumesOf(group);
  if (volumes.length > 0) await run('lvremove', ['--force', ...volumes]);
}

export async function makePool(): Promise<void> {
  await run('modprobe', ['zfs']);
  await run('zpool', ['create', '-f', 'tank', disks.tank]);
}

export const removePool = () => run('zpool', ['destroy', '-f', 'tank']);

/** Serves /srv/nfs as an NFS export and as the SMB share `disks` (user root, password `secret`). */
export async function startFileServers(): Promise<void> {
  if ((await readMounts()).some(({ point }) => point === '/srv/nfs')) return;
  await mkdir('/srv/nfs', { recursive: true });
  await run('mkfs.ext4', ['-q', '-F', disks.files]);
  await run('mount', [disks.files, '/srv/nfs']);
  await run('modprobe', ['nfsd']);
  await mkdir('/proc/fs/nfsd', { recursive: true }).catch(() => {});
  await run('mount', ['-t', 'nfsd', 'nfsd', '/proc/fs/nfsd']).catch(() => {});
  await writeFile('/etc/exports', '/srv/nfs *(rw,no_root_squash,no_subtree_check,insecure,fsid=0)\n');
  await run('rpcbind', []);
  await run('exportfs', ['-ra']);
  await run('rpc.mountd', []);
  // Shorten the NFS grace period. By default, the first writes wait 90 seconds for clients of a previous
  // server instance.
  for (const time of ['lease', 'grace']) await writeFile(`/proc/fs/nfsd/nfsv4${time}time`, '10\n');
  await run('rpc.nfsd', ['4']);
  const share = '[disks]\npath = /srv/nfs\nwritable = yes\nforce user = root\n';
  await writeFile('/etc/samba/smb.conf', `[global]\nserver role = standalone\n${share}`);
  await run('smbpasswd', ['-a', '-s', 'root'], { input: 'secret\nsecret\n' });
  await run('smbd', ['--daemon']);
  const isListening = () =>
    run('smbclient', ['-L', '127.0.0.1', '-N']).then(
      () => true,
      () => false,
    );
  await waitFor(isListening, { timeout: 60, every: 500, what: 'the server of the share' });
}

/**
 * Returns a function that swaps this kernel's devices of a volume group for those of a second, simulated node. Each
 * node then keeps the device-mapper tables that it loaded itself, as it would on a SAN.
 */
export function nodeSwitch(group: string): () => Promise<void> {
  let parked: { name: string; uuid: string; table: string }[] = [];
  const dmsetup = async (args: readonly string[], input = '') =>
    (await run('dmsetup', ['--noudevsync', ...args], { input })).stdout;
  const linkOf = (name: string) => `/dev/${group}/${name.slice(group.length + 1).replaceAll('--', '-')}`;
  return async () => {
    const present: typeof parked = [];
    for (const line of (await dmsetup(['info', '-c', '--noheadings', '-o', 'name,uuid'])).split('\n')) {
      const [name = '', uuid = ''] = line.split(':');
      if (!name.startsWith(`${group}-`)) continue;
      present.push({ name, uuid, table: await dmsetup(['table', name]) });
      await dmsetup(['remove', name]);
      await rm(linkOf(name), { force: true });
    }
    await mkdir(`/dev/${group}`, { recursive: true });
    for (const { name, uuid, table } of parked) {
      await dmsetup(['create', name, '--uuid', uuid], table);
      await symlink(`/dev/mapper/${name}`, linkOf(name));
    }
    parked = present;
  };
}

export const iscsiTarget = 'iqn.2003-01.org.example:disks';

const tgtadm = (mode: string, op: string, ...args: readonly string[]) =>
  run('tgtadm', ['--lld', 'iscsi', '--mode', mode, '--op', op, '--tid', '1', ...args]);

export async function addLun(lun: string, sizeMiB = 64): Promise<void> {
  await writeFile(`/srv/lun${lun}`, '');
  await truncate(`/srv/lun${lun}`, sizeMiB * 1024 ** 2);
  await tgtadm('logicalunit', 'new', '--lun', lun, '--backing-store', `/srv/lun${lun}`);
}

/** Starts an iSCSI target with two 64 MiB LUNs, and the node's initiator daemon. */
export async function startIscsi(): Promise<void> {
  await run('modprobe', ['iscsi_tcp']);
  for (const program of ['tgtd', 'iscsid']) await run(program, []);
  await tgtadm('target', 'new', '--targetname', iscsiTarget);
  for (const lun of ['1', '2']) await addLun(lun);
  await tgtadm('target', 'bind', '--initiator-address', 'ALL');
}
