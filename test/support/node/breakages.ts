/** Things that can break on a node, each with the finding that it must cause and with its repair. */
import { mkdir, rename, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { ContainerLab } from '../containers/containers.ts';
import type { Verb } from './api-session.ts';
import { editStored } from './edit-stored.ts';
import type { Parameters } from './http-client.ts';
import { waitFor } from './wait.ts';

type Step = () => Promise<unknown>;

export interface Breakage {
  /** The ID of the finding, without the name of the node. */
  readonly id: string;
  readonly prepare?: Step;
  readonly cause: Step;
  readonly repair: Step;
}

const steps =
  (...all: Step[]): Step =>
  async () => {
    for (const step of all) await step();
  };
const call =
  (lab: ContainerLab, verb: Verb, path: string, params?: Parameters): Step =>
  () =>
    lab.admin.call(verb, path, params);
const task =
  (lab: ContainerLab, path: string, params?: Parameters): Step =>
  () =>
    lab.admin.run('POST', `${lab.node.path}/${path}`, params, 180);
const createVm = (lab: ContainerLab, vmid: number, params: Parameters = {}) =>
  task(lab, 'qemu', { vmid, memory: 32, freeze: 1, ...params });
const replace =
  (lab: ContainerLab, path: string, from: string, to: string): Step =>
  () =>
    editStored(lab.node, path, (text) => text.replace(from, to));
const append =
  (lab: ContainerLab, path: string, more: string): Step =>
  () =>
    editStored(lab.node, path, (text) => `${text}\n${more}\n`);

const sh = async (program: string, ...args: string[]) => (await run(program, args)).stdout;

/** Makes the ext4 at `point` meet an error. */
export async function failExt4(point: string): Promise<void> {
  const device = basename((await sh('findmnt', '-no', 'SOURCE', '--mountpoint', point)).trim());
  if (!device.startsWith('loop')) throw new Error(`${point} is not on a loop device`);
  await sh('mount', '-o', 'remount,errors=remount-ro', point);
  await sh('sync', '-f', point);
  await writeFile(`/sys/fs/ext4/${device}/trigger_fs_error`, 'test');
}

export function guestBreakages(lab: ContainerLab): Breakage[] {
  const iso = join(lab.node.dataDir, 'storage/template/iso/setup.iso');
  const images104 = join(lab.node.dataDir, 'storage/images/104');
  const kill = (pid: () => Promise<number | undefined>) => async () =>
    process.kill(Number(await pid()), 'SIGKILL');
  const inside = (command: string) => () => lab.inside(203, command);
  const bootFailure = (vmid: number, repair: Step): Breakage => ({
    id: `guest-state-${vmid}`,
    prepare: steps(
      () => writeFile(iso, Buffer.alloc(4096)),
      createVm(lab, vmid, { onboot: 1, ide2: 'local:iso/setup.iso,media=cdrom' }),
    ),
    cause: steps(
      () => run('rm', ['-f', iso]),
      async () =>
        lab.admin.waitForTask(
          await lab.admin.call<string>('POST', `${lab.node.path}/startall`, { vms: vmid }),
        ),
    ),
    repair,
  });
  return [
    {
      id: 'guest-state-100',
      prepare: createVm(lab, 100, { start: 1 }),
      cause: kill(() => lab.node.guestPid(100)),
      repair: task(lab, 'qemu/100/status/start'),
    },
    {
      id: 'guest-state-103',
      prepare: createVm(lab, 103, { start: 1 }),
      // A lack of memory stalls QEMU before the kernel kills it.
      async cause() {
        const pid = Number(await lab.node.guestPid(103));
        process.kill(pid, 'SIGSTOP');
        const status = () =>
          lab.admin.call<{ warning?: string }>('GET', `${lab.node.path}/qemu/103/status/current`);
        await waitFor(async () => (await status()).warning !== undefined, {
          timeout: 120,
          every: 500,
          what: 'the warning of VM 103',
        });
        process.kill(pid, 'SIGKILL');
      },
      repair: task(lab, 'qemu/103/status/stop'),
    },
    bootFailure(101, call(lab, 'PUT', `${lab.node.path}/qemu/101/config`, { onboot: 0 })),
    {
      id: 'guest-102',
      prepare: createVm(lab, 102),
      cause: append(lab, `${lab.node.path.slice(1)}/qemu-server/102.conf`, 'garbage'),
      repair: replace(lab, `${lab.node.path.slice(1)}/qemu-server/102.conf`, 'garbage', ''),
    },
    {
      id: 'disks-missing-104',
      prepare: createVm(lab, 104, { scsi0: 'local:0.01' }),
      cause: () => rename(images104, `${images104}-away`),
      repair: () => rename(`${images104}-away`, images104),
    },
    {
      id: 'mac-020000000105',
      prepare: steps(
        ...[105, 106].map((vmid) => createVm(lab, vmid, { net0: 'virtio=02:00:00:00:01:05,bridge=vmbr0' })),
        task(lab, 'qemu/105/status/start'),
      ),
      cause: task(lab, 'qemu/106/status/start'),
      repair: task(lab, 'qemu/106/status/stop'),
    },
    {
      id: 'guest-state-200',
      prepare: () => lab.create(200, { start: 1 }),
      cause: kill(async () => (await lab.status(200)).pid),
      repair: task(lab, 'lxc/200/status/start'),
    },
    {
      id: 'guest-state-201',
      prepare: () => lab.create(201, { start: 1 }),
      cause: kill(() => lab.monitor(201)),
      repair: task(lab, 'lxc/201/status/stop'),
    },
    {
      id: 'volume-203-rootfs',
      prepare: () => lab.create(203, { start: 1, mp0: 'local:0.01,mp=/data' }),
      cause: inside('cat /dev/zero >/fill; true'),
      repair: inside('rm /fill'),
    },
    {
      id: 'volume-203-mp0',
      cause: inside('mkdir /data/d; i=0; while true >/data/d/$i; do i=$((i+1)); done'),
      repair: inside('rm -r /data/d'),
    },
  ];
}

/** The node must see the mounts that the test makes below `folder`. */
export function storageBreakages(lab: ContainerLab, folder: string): Breakage[] {
  const entry = (
    name: string,
    suffix: string,
    cause: string | Step,
    repair: string,
    mount = 'mount -t tmpfs -o size=4m,nr_inodes=200 tmpfs "$1"',
  ): Breakage => {
    const path = join(folder, name);
    const script = (text: string) => () => sh('sh', '-ec', text, 'sh', path);
    return {
      id: `storage-${name}${suffix}`,
      prepare: steps(
        () => mkdir(path),
        script(mount),
        () =>
          lab.node.addStorage({ storage: name, type: 'dir', path, content: 'images', is_mountpoint: '1' }),
      ),
      cause: typeof cause === 'string' ? script(cause) : cause,
      repair: script(repair),
    };
  };
  const newExt4 = 'rm -f "$1.img"; mkfs.ext4 -q "$1.img" 16M; mount -o loop "$1.img" "$1"';
  return [
    entry('full', '', 'fallocate -l 4M "$1/fill"', 'rm "$1/fill"'),
    entry('files', '-inodes', 'cd "$1"; seq -f f%g 200 | xargs touch || true', 'rm "$1"/f*'),
    entry('remounted', '-read-only', 'mount -o remount,ro "$1"', 'umount -l "$1"; mount -t tmpfs tmpfs "$1"'),
    entry('unplugged', '-unavailable', 'umount -l "$1"', 'mount -t tmpfs tmpfs "$1"'),
    entry(
      'failed',
      '-read-only',
      () => failExt4(join(folder, 'failed')),
      `cp -a "$1" "$1.copy"; umount -l "$1"; ${newExt4}; cp -a "$1.copy/." "$1"`,
      newExt4,
    ),
    entry(
      'nested',
      '-read-only',
      'mkdir -p "$1/images"; mount -t tmpfs -o ro tmpfs "$1/images"',
      'umount -l "$1/images"',
    ),
    entry('immutable', '-read-only', 'chattr -R +i "$1"', 'chattr -R -i "$1"', newExt4),
  ];
}

export function networkBreakages(lab: ContainerLab): Breakage[] {
  const ip = (...commands: string[]) =>
    steps(...commands.map((words) => () => lab.run('ip', 'link', ...words.split(' '))));
  const file = join(lab.node.dataDir, 'etc/network/interfaces');
  const configure =
    (more = '') =>
    async () => {
      await mkdir(join(file, '..'), { recursive: true });
      await writeFile(
        `${file}.tmp`,
        [1, 2, 3].map((n) => `iface vmbr${n} inet manual\n\tbridge-ports eno${n}\n`).join('') + more,
      );
      await rename(`${file}.tmp`, file);
    };
  const plug = (n: number) =>
    ip(`add eno${n} up master vmbr${n} type veth peer name switch${n}`, `set switch${n} up`);
  const uplink = (n: number, cause: Step, repair: Step): Breakage => ({
    id: `uplink-vmbr${n}`,
    prepare: steps(ip(`add vmbr${n} up type bridge`), plug(n)),
    cause,
    repair,
  });
  const nets = Object.fromEntries([0, 1, 2, 3].map((n) => [`net${n}`, `virtio,bridge=vmbr${n}`]));
  return [
    uplink(
      1,
      ip('add vpn0 up master vmbr1 type veth peer name vpn1', 'set vpn1 up', 'set switch1 down'),
      ip('set switch1 up'),
    ),
    uplink(2, ip('del eno2'), plug(2)),
    uplink(3, ip('set eno3 nomaster'), ip('set eno3 master vmbr3')),
    {
      id: 'bond-bond0',
      prepare: steps(configure(), createVm(lab, 110, { ...nets, start: 1 })),
      cause: configure('auto bond0\niface bond0 inet manual\n\tbond-slaves eno8 eno9\n'),
      repair: configure(),
    },
  ];
}

/** `receiver` accepts any request. Nothing listens on port 9 in the node's namespace. */
export function serviceBreakages(lab: ContainerLab, receiver: string): Breakage[] {
  const heartbeat = (url: string) => call(lab, 'PUT', '/cluster/health/heartbeat', { url });
  const matcher = (name: string, id: string, line: string): Breakage => ({
    id,
    cause: append(lab, 'notifications.cfg', `matcher: ${name}\n\t${line}`),
    repair: call(lab, 'DELETE', `/cluster/notifications/matchers/${name}`),
  });
  const dump = join(lab.node.dataDir, 'storage/dump');
  return [
    {
      id: 'heartbeat',
      cause: heartbeat('http://127.0.0.1:9/'),
      repair: heartbeat(`${receiver}/alive/{node}`),
    },
    {
      id: 'metric-server-flux',
      cause: append(lab, 'status.cfg', 'influxdb: flux\n\tserver 127.0.0.1\n\tport 9\n\tinfluxdbproto http'),
      repair: call(lab, 'DELETE', '/cluster/metrics/server/flux'),
    },
    matcher('lost', 'notification-target-gone', 'target gone'),
    matcher('typo', 'notification-matcher-typo', 'match-field exact:typo=vzdump\n\ttarget chat'),
    {
      id: 'realm-sync-job-users',
      prepare: call(lab, 'POST', '/access/domains', {
        realm: 'office',
        type: 'ldap',
        server1: '127.0.0.1',
        port: 9,
        base_dn: 'dc=test',
        user_attr: 'uid',
      }),
      cause: append(lab, 'jobs.cfg', 'realm-sync: users\n\tschedule *:*\n\trealm office\n\tscope users'),
      repair: call(lab, 'DELETE', '/cluster/jobs/realm-sync/users'),
    },
    {
      id: 'realm-tls-legacy',
      // A realm without `mode` and `verify` falls back to an unprotected connection.
      cause: append(
        lab,
        'domains.cfg',
        'ldap: legacy\n\tserver1 127.0.0.1\n\tport 9\n\tbase_dn dc=test\n\tuser_attr uid',
      ),
      repair: call(lab, 'PUT', '/access/domains/legacy', { mode: 'ldap+starttls', verify: 1 }),
    },
    {
      id: 'file-jobs.cfg',
      cause: append(lab, 'jobs.cfg', 'vzdump: typo\n\tstorage local\n\tschedule sometimes\n\tvmid 120'),
      repair: replace(lab, 'jobs.cfg', 'sometimes', '2060-01-01'),
    },
    {
      id: 'backup-120',
      prepare: steps(
        createVm(lab, 120, { scsi0: 'local:0.01' }),
        call(lab, 'POST', '/cluster/backup', { vmid: '120', storage: 'local', schedule: '2060-01-01' }),
        task(lab, 'vzdump', { vmid: '120', storage: 'local' }),
      ),
      cause: () => run('find', [dump, '-type', 'f', '-delete']),
      repair: task(lab, 'vzdump', { vmid: '120', storage: 'local' }),
    },
    {
      id: 'backups-storage-disabled-spare',
      prepare: steps(
        () => lab.node.addStorage({ storage: 'spare', type: 'dir', path: lab.folder, content: 'backup' }),
        call(lab, 'POST', '/cluster/backup', { vmid: '120', storage: 'spare', schedule: '2060-01-01' }),
      ),
      cause: call(lab, 'PUT', '/storage/spare', { disable: 1 }),
      repair: call(lab, 'PUT', '/storage/spare', { disable: 0 }),
    },
  ];
}

/** EXT4_IOC_SHUTDOWN. Reads then fail too, as they do after any error on Linux 6.12. */
const shutDown = `import fcntl, os, sys; fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587d, b'\\2\\0\\0\\0')`;
export const shutDownExt4 = (path: string) => run('python3', ['-c', shutDown, path]);
