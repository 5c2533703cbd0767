/**
 * Tests what the processes of a VM can reach. Each probe runs with the credentials and in the namespaces of one of them.
 * @module-tag safety
 */
import { existsSync, lstatSync, mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs';
import { chmod, chown, readdir, readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { guestAccount } from '../../../packages/server/src/guests/qemu/guest-account.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { commandLine } from '../../../packages/server/src/host/process/procfs.ts';
import { newKey, tunnelSocket } from '../../../packages/server/src/migration/qemu/channel.ts';
import { withTunnels } from '../../../packages/server/src/transfer/tunnel.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';
import { CephCluster } from '../../support/storage/ceph-cluster.ts';

let node: TestNode;
let folder: string;
const qm = (...args: (string | number)[]) => node.cli('qm', ...args.map(String));
const inData = (path: string) => join(node.dataDir, path);
const disk = (vmid: number, name = 'disk-0.qcow2') => inData(`storage/images/${vmid}/vm-${vmid}-${name}`);
const pidOf = (vmid: number, file = 'pid') =>
  Number.parseInt(readFileSync(inData(`run/qemu/${vmid}.${file}`), 'utf8'), 10);
const mountsOf = (vmid: number) => readFileSync(`/proc/${pidOf(vmid)}/mountinfo`, 'utf8');

const statusOf = (pid: number, name: string) =>
  new RegExp(`^${name}:\\t(.*)$`, 'm')
    .exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]
    ?.trim()
    .split(/\s+/) ?? [];
const pidsWith = (argument: string) =>
  readdirSync('/proc')
    .map(Number)
    .filter((pid) => pid > 0 && commandLine(pid).includes(argument));

/** Returns true if the shell command succeeds as the process `pid`. `args` become $1 and up. */
async function succeedsAs(pid: number, script: string, ...args: (string | number)[]): Promise<boolean> {
  const field = (name: string) => statusOf(pid, name);
  const groups = field('Groups').join(',');
  const { stdout } = await run('nsenter', [
    ...['--target', String(pid), '--mount', '--pid', '--ipc', '--net', '--root', '--wd'],
    ...[
      'setpriv',
      `--reuid=${field('Uid')[0]}`,
      `--regid=${field('Gid')[0]}`,
      groups ? `--groups=${groups}` : '--clear-groups',
    ],
    ...[
      'sh',
      '-c',
      `if (${script}) >/dev/null 2>&1; then echo yes; else echo no; fi`,
      'sh',
      ...args.map(String),
    ],
  ]);
  expect(stdout).toMatch(/^(yes|no)\n$/);
  return stdout === 'yes\n';
}

const reads = (pid: number, path: string) => succeedsAs(pid, 'true <"$1"', path);
const writes = (pid: number, path: string) => succeedsAs(pid, 'test -e "$1" && true >>"$1"', path);
const sees = (pid: number, path: string) => succeedsAs(pid, 'test -e "$1"', path);

beforeAll(async () => {
  node = await startNode({ natBridge: true });
  folder = mkdtempSync('/tmp/ryokan-confined-');
  await chmod(folder, 0o777);
  await writeFile(inData('storage/template/iso/tools.iso'), Buffer.alloc(2048));
  await chown(inData('storage/template/iso/tools.iso'), guestAccount().uid, 0);
  await qm('create', 900, '--memory', 32, '--scsi0', 'local:1,format=qcow2');
  await qm('template', 900);
  await qm('clone', 900, 100);
  await qm('create', 101, '--memory', 32, '--scsi0', 'local:1,format=qcow2');
  await qm('set', 100, '--scsihw', 'virtio-scsi-pci', '--ide2', 'local:iso/tools.iso,media=cdrom');
  for (const vmid of [100, 101]) {
    await qm(
      'set',
      vmid,
      '--tpmstate0',
      'local:1,version=v2.0,format=raw',
      '--serial0',
      'socket',
      '--agent',
      1,
    );
    await qm('set', vmid, '--net0', 'virtio,bridge=vmbr0,queues=2');
    await qm('start', vmid);
  }
}, 180_000);
afterAll(async () => {
  await node?.stop();
  rmSync(folder, { recursive: true, force: true });
});

describe.each([
  ['QEMU', 'pid', 'disk-0.qcow2'],
  ['swtpm', 'tpm-pid', 'disk-1.raw'],
])('%s', (_name, pidFile, ownDisk) => {
  const own = () => pidOf(100, pidFile);

  test('opens its own disk, and none of another VM', async () => {
    expect(await writes(own(), disk(100, ownDisk))).toBe(true);
    for (const path of [disk(101), disk(101, 'disk-1.raw')]) {
      expect(existsSync(path)).toBe(true);
      expect(await reads(own(), path), path).toBe(false);
    }
  });

  test("finds none of another VM's sockets and runtime files", async () => {
    const names = (await readdir(inData('run/qemu'))).filter((name) => name.startsWith('101.'));
    expect(names).toEqual(
      expect.arrayContaining(['101.qmp', '101.vnc', '101.qga', '101.serial0', '101.tpm', '101.pid']),
    );
    for (const name of names) expect(await sees(own(), inData(`run/qemu/${name}`)), name).toBe(false);
  });

  test("cannot signal or trace another VM's processes", async () => {
    expect(await succeedsAs(own(), 'kill -0 $$ && true </proc/self/environ')).toBe(true);
    for (const pid of [pidOf(101), pidOf(101, 'tpm-pid')]) {
      expect(await succeedsAs(own(), 'kill -0 $1', pid)).toBe(false);
      // These files have the access check of ptrace(2).
      for (const name of ['mem', 'environ', 'fd/1'])
        expect(await reads(own(), `/proc/${pid}/${name}`)).toBe(false);
    }
    expect(await succeedsAs(own(), 'grep -a "run/qemu/10[1]" /proc/[0-9]*/cmdline')).toBe(false);
  });

  test("finds none of the node's secrets and logs", async () => {
    for (const path of ['config.db', 'pki', 'run/daemon.sock', 'run/confined', 'log/qemu/101.log'].map(
      inData,
    )) {
      expect(existsSync(path), path).toBe(true);
      expect(await sees(own(), path), path).toBe(false);
    }
    expect(await reads(own(), '/etc/shadow')).toBe(false);
    expect(await succeedsAs(own(), 'test -w /tmp || test -w /dev/shm')).toBe(false);
  });
});

test('gives an ISO image and the base of a linked clone read-only, and only to the VM that uses them', async () => {
  for (const path of ['template/iso/tools.iso', 'images/900/base-900-disk-0.qcow2'].map((name) =>
    inData(`storage/${name}`),
  )) {
    expect(await reads(pidOf(100), path), path).toBe(true);
    expect(await succeedsAs(pidOf(100), 'chmod u+w "$1" && true >>"$1"', path), path).toBe(false);
    expect(await sees(pidOf(101), path), path).toBe(false);
  }
});

test('adds a queue to its own tap device, but not to that of another VM', async () => {
  // TUNSETIFF, with the flags for a multi-queue tap without packet information.
  const script = `open(T, '+<', '/dev/net/tun') && ioctl(T, 0x400454ca, $r = pack('Z16 s x22', shift, 0x1102)) or exit 1`;
  const attaches = (name: string) => succeedsAs(pidOf(100), 'perl -e "$1" "$2"', script, name);
  expect([await attaches('tap100i0'), await attaches('tap101i0')]).toEqual([true, false]);
});

test('adds a disk on hotplug, and takes it back when it is detached', async () => {
  const path = disk(100, 'disk-2.raw');
  await qm('set', 100, '--scsi1', 'local:1,format=raw');
  expect([await writes(pidOf(100), path), await sees(pidOf(101), path)]).toEqual([true, false]);
  await qm('set', 100, '--delete', 'scsi1');
  expect([existsSync(path), await sees(pidOf(100), path)]).toEqual([true, false]);
  expect(await writes(pidOf(100), disk(100))).toBe(true);
});

test('holds no deleted file after a backup and a disk move', async () => {
  await node.cli('vzdump', '101', '--storage', 'local', '--fleecing', '1,storage=local');
  await qm('disk', 'move', 101, 'scsi0', 'local', '--format', 'raw', '--delete', 1);
  const images = mountsOf(101)
    .split('\n')
    .filter((line) => line.includes('/images/'));
  expect(images).toEqual([expect.stringMatching(/vm-101-disk-\d\.raw /)]);
}, 120_000);

test('does not follow a symlink that QEMU puts in place of its socket', async () => {
  const [own, other] = [inData('run/qemu/100.vnc'), inData('run/qemu/101.vnc')];
  const { ino } = lstatSync(own);
  expect(await succeedsAs(pidOf(100), 'ln -sf "$2" "$1"', own, other)).toBe(true);
  expect(lstatSync(own).ino).toBe(ino);
});

test('gives the files, folders and sockets that `args` names', async () => {
  const [log, rom, socket] = [join(folder, 'log'), join(folder, 'data'), inData('run/qemu/102.extra')];
  await writeFile(rom, 'data', { mode: 0o644 });
  const server = createServer().listen(join(folder, 'peer'));
  await waitFor(() => server.listening, { timeout: 5, what: 'the socket' });
  await chmod(join(folder, 'peer'), 0o666);
  const args = [
    `-chardev file,id=a,path=${log} -fw_cfg name=opt/a,file=${rom} -chardev pty,id=d`,
    `-chardev socket,id=b,path=${socket},server=on,wait=off -chardev socket,id=c,path=${folder}/peer`,
  ];
  await qm(
    'create',
    102,
    '--memory',
    32,
    '--scsi0',
    'local:1',
    '--args',
    `${args.join(' ')} -fw_cfg name=opt/b,string=/tmp`,
  );
  await qm('start', 102).finally(() => server.close());
  expect([existsSync(log), lstatSync(socket).isSocket()]).toEqual([true, true]);
  // The last option names the folder that contains the node's data.
  expect(await sees(pidOf(102), disk(100))).toBe(false);
  await qm('stop', 102);
  expect(existsSync(inData('run/confined/102'))).toBe(false);
});

describe('a disk whose header has been rewritten', () => {
  async function expectRefusal(vmid: number): Promise<void> {
    await expect(qm('start', vmid)).rejects.toThrow('which is not part of this disk');
    await expect(qm('clone', vmid, 199, '--full', 1)).rejects.toThrow('which is not part of this disk');
  }

  beforeAll(async () => {
    await qm('create', 901, '--memory', 32, '--scsi0', 'local:1,format=qcow2');
    await qm('template', 901);
    await qm('clone', 900, 103);
    await run('qemu-img', ['create', '-f', 'qcow2', disk(103, 'disk-9.qcow2'), '1M']);
    await run('qemu-img', ['create', '-f', 'qcow2', join(folder, 'public.qcow2'), '1M']);
  }, 120_000);

  test.each([
    ["another VM's disk", () => '../100/vm-100-disk-0.qcow2'],
    ['a disk that an earlier guest has left in its folder', () => 'vm-103-disk-9.qcow2'],
    ['a file that every user can read', () => join(folder, 'public.qcow2')],
  ])('is refused if it names %s', async (_name, backing) => {
    await run('qemu-img', ['rebase', '-u', '-b', backing(), '-F', 'qcow2', disk(103)]);
    await expectRefusal(103);
  });

  test('is refused at the start if it names a template that is not its base', async () => {
    await run('qemu-img', ['rebase', '-u', '-b', '../901/base-901-disk-0.qcow2', '-F', 'qcow2', disk(103)]);
    await expect(qm('start', 103)).rejects.toThrow('which is not part of this disk');
  });

  const nameTemplate = (path: string) =>
    run('qemu-img', ['rebase', '-u', '-b', '../901/base-901-disk-0.qcow2', '-F', 'qcow2', path]);

  test('is refused if it had no base when its VM ran, also after it has become a template', async () => {
    await qm('create', 120, '--memory', 32, '--scsi0', 'local:1,format=qcow2');
    await qm('start', 120);
    await qm('stop', 120);
    await nameTemplate(disk(120));
    await expectRefusal(120);
    await qm('template', 120);
    await qm('clone', 120, 121);
    await expectRefusal(121);
  });

  test('is refused if it names another template than at its last start, and its ID has no base', async () => {
    await qm('clone', 900, 122);
    await qm('set', 122, '--scsi0', 'local:122/vm-122-disk-0.qcow2');
    for (const command of ['start', 'stop', 'start', 'stop']) await qm(command, 122);
    await nameTemplate(disk(122));
    await expectRefusal(122);
  });

  test('is refused if it was created for a running VM', async () => {
    await qm('create', 123, '--memory', 32, '--scsihw', 'virtio-scsi-pci');
    await qm('start', 123);
    await qm('set', 123, '--scsi0', 'local:1,format=qcow2');
    await qm('stop', 123);
    await nameTemplate(disk(123));
    await expectRefusal(123);
  });

  test('is refused if it is a snapshot layer, whose merges keep a linked clone valid', async () => {
    const path = join(folder, 'layered');
    await node.cli('pvesm', 'add', 'dir', 'layered', '--path', path, '--snapshot-as-volume-chain', '1');
    for (const vmid of [903, 904]) {
      await qm('create', vmid, '--memory', 32, '--scsi0', 'layered:1,format=qcow2');
      await qm('template', vmid);
    }
    await qm('clone', 903, 124);
    await qm('start', 124);
    for (const name of ['one', 'two']) await qm('snapshot', 124, name);
    await qm('delsnapshot', 124, 'one');
    for (const command of ['stop', 'start']) await qm(command, 124);
    await qm('snapshot', 124, 'three');
    await qm('stop', 124);
    const top = join(path, 'images/124/vm-124-disk-0.qcow2');
    await run('qemu-img', ['rebase', '-u', '-b', '../904/base-904-disk-0.qcow2', '-F', 'qcow2', top]);
    await expect(qm('clone', 124, 199, '--full', 1)).rejects.toThrow('which is not part of this disk');
  }, 120_000);

  test("is refused if it is a VMDK descriptor that names another VM's disk", async () => {
    await qm('create', 104, '--memory', 32, '--scsi0', 'local:1,format=vmdk');
    const path = disk(104, 'disk-0.vmdk');
    await run('qemu-img', ['create', '-f', 'vmdk', '-o', 'subformat=monolithicFlat', path, '1M']);
    await qm('clone', 104, 105, '--full', 1);
    await writeFile(path, readFileSync(path, 'utf8').replace('vm-104-disk-0-flat.vmdk', disk(100)));
    await expectRefusal(104);
  });
});

test('starts a linked clone that is attached by its ID without the base', async () => {
  await qm('clone', 900, 117);
  await qm('set', 117, '--scsi0', 'local:117/vm-117-disk-0.qcow2');
  await qm('start', 117);
  expect(mountsOf(117)).toContain('base-900');
  await qm('stop', 117);
});

test('starts a linked clone of a template that is itself a linked clone', async () => {
  await qm('clone', 900, 902);
  await qm('template', 902);
  await qm('clone', 902, 106);
  await qm('start', 106);
  expect(mountsOf(106).match(/base-\d+/g)).toEqual(expect.arrayContaining(['base-900', 'base-902']));
  await qm('stop', 106);
});

test("runs the FUSE export of a TPM without privileges, and without another VM's files", async () => {
  await qm('create', 107, '--memory', 32, '--tpmstate0', 'local:1,version=v2.0,format=qcow2');
  await qm('start', 107);
  // A snapshot restarts the image server, which the export must find again.
  await qm('snapshot', 107, 'one');
  const state = inData('run/tpm/107.state');
  expect(await readFile(`/proc/${pidOf(107, 'tpm-pid')}/root${state}`, 'latin1')).toContain('nilmptws');
  const pid = Number.parseInt(readFileSync(inData('run/tpm/107.fuse-pid'), 'utf8'), 10);
  expect([statusOf(pid, 'Uid')[0], statusOf(pid, 'CapEff')[0]].map(Number)).toEqual([guestAccount().uid, 0]);
  for (const path of [disk(100), inData('run/qemu/100.qmp'), inData('config.db')])
    expect(await sees(pid, path), path).toBe(false);
  expect(await succeedsAs(pid, 'kill -0 $1', pidOf(100))).toBe(false);
  await qm('stop', 107);
  expect(existsSync(state)).toBe(false);
}, 120_000);

test('runs virtiofsd in its directory, without the capabilities that lead out of it', async () => {
  const shared = mkdtempSync(join(folder, 'shared-'));
  await writeFile(join(shared, 'file'), '');
  await node.cli(
    'pvesh',
    'create',
    '/cluster/mapping/dir',
    '--id',
    'docs',
    '--map',
    `node=${node.name},path=${shared}`,
  );
  await qm('create', 108, '--memory', 32, '--virtiofs0', 'docs');
  await qm('start', 108);
  // The first process only waits for the one that serves the guest.
  const pid =
    pidsWith(`--socket-path=${inData('run/qemu/108.vfs0')}`).find((pid) => pid !== pidOf(108, 'vfs0-pid')) ??
    0;
  expect(readdirSync(`/proc/${pid}/root`)).toEqual(['file']);
  expect(statusOf(pid, 'NSpid').at(-1)).toBe('1');
  const held = BigInt(`0x${statusOf(pid, 'CapPrm')[0]}`);
  for (const [name, bit] of Object.entries({
    DAC_READ_SEARCH: 2n,
    SYS_PTRACE: 19n,
    SYS_ADMIN: 21n,
    MKNOD: 27n,
  }))
    expect((held >> bit) & 1n, name).toBe(0n);
  await qm('stop', 108);
});

test("runs a migration tunnel as a user of its own, with only its VM's sockets", async () => {
  const socket = tunnelSocket(dataPaths(node.dataDir), 100, 'memory');
  await withTunnels({ signal: new AbortController().signal, log() {} }, async ({ listen }) => {
    await listen(socket, { host: '127.0.0.1', key: newKey() });
    const [pid = 0] = pidsWith(socket.path);
    expect(readlinkSync(`/proc/${pid}/root`)).toBe(inData('run/confined/100/qemu'));
    // The fourth ID applies only to files.
    expect(statusOf(pid, 'Uid').slice(0, 3)).toEqual(Array(3).fill('1100000100'));
    expect(Number(statusOf(pid, 'CapPrm')[0])).toBe(0);
  });
});

test("gives a Ceph storage's key only to the VMs that use it, whose disks then work", async () => {
  const network = { host: '127.0.0.1', prefix: node.namespace.prefix };
  const cluster = await CephCluster.start('disks', { sizeMib: 512, network });
  onTestFinished(() => cluster.stop());
  const { monitor: monhost, keyring } = cluster;
  await node.addStorage({
    storage: 'ceph',
    type: 'rbd',
    pool: 'disks',
    monhost,
    keyring,
    content: 'images',
    krbd: 0,
  });
  const key = inData('run/storage/ceph/keyring');
  await qm('create', 109, '--memory', 32, '--scsihw', 'virtio-scsi-pci', '--scsi0', 'ceph:0.015625');
  await qm('start', 109);
  expect([await reads(pidOf(109), key), await sees(pidOf(100), key)]).toEqual([true, false]);
  await qm('set', 109, '--scsi1', 'ceph:0.015625');
  await qm('disk', 'resize', 109, 'scsi1', '+16M');
  await qm('disk', 'move', 109, 'scsi1', 'local', '--delete', 1);
  await qm('disk', 'move', 109, 'scsi1', 'ceph', '--delete', 1);
  await qm('snapshot', 109, 'one');
  expect(await qm('config', 109)).toMatchObject({ stdout: expect.stringMatching(/scsi1: ceph:.*size=32M/) });
  await qm('stop', 109);
}, 300_000);
