/** Tests hotplug on running VMs. QEMU must apply each change immediately, and the Linux guest must see it. */
import { copyFile, mkdir, readdir, readFile } from 'node:fs/promises';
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
let iso: string;
/** Shells of two Linux guests that boot concurrently. VM 300 has the machine type pc, and VM 301 has q35. */
const shells = new Map<number, GuestShell>();

beforeAll(async () => {
  ({ iso } = await buildTinyGuest(testCacheDir()));
  node = await startNode({ withoutTrash: true, natBridge: true });
  admin = await node.admin();
  await node.namespace.run('ip', 'link', 'add', 'vmbr1', 'type', 'bridge');
  await node.namespace.run('ip', 'link', 'set', 'vmbr1', 'up');
  const folder = join(node.dataDir, 'storage/template/iso');
  await mkdir(folder, { recursive: true });
  for (const name of ['tiny.iso', 'other.iso']) await copyFile(iso, join(folder, name));
  const numa = { cores: 2, vcpus: 1, numa: 1, memory: 1024, shares: 0 };
  const hotplug = 'network,disk,usb,cpu,memory,cloudinit';
  await Promise.all([
    bootGuest(300, { machine: 'pc', scsi0: 'local:1', ide0: 'local:cloudinit', hotplug, ...numa }),
    bootGuest(301, { machine: 'q35', memory: 128 }),
  ]);
}, 400_000);
afterAll(async () => {
  for (const shell of shells.values()) shell.close();
  await node?.stop();
});

const qemu = (vmid: number, path = '') => `${node.path}/qemu/${vmid}${path}`;
const put = (vmid: number, params: Record<string, string | number | undefined>) =>
  admin.call('PUT', qemu(vmid, '/config'), params);
const current = (vmid: number) => admin.get<Record<string, string>>(qemu(vmid, '/config'), { current: 1 });
const monitor = (vmid: number, command: string) =>
  admin.call<string>('POST', qemu(vmid, '/monitor'), { command });

/** Returns the config keys whose changes are pending until the next start. */
async function pendingKeys(vmid: number): Promise<string[]> {
  const rows = await admin.get<{ key: string; pending?: unknown; delete?: number }[]>(qemu(vmid, '/pending'));
  return rows.filter((row) => row.pending !== undefined || row.delete).map((row) => row.key);
}

async function bootGuest(vmid: number, params: Record<string, unknown>): Promise<void> {
  await admin.run('POST', `${node.path}/qemu`, {
    vmid,
    serial0: 'socket',
    scsihw: 'virtio-scsi-single',
    boot: 'order=ide2',
    ide2: 'local:iso/tiny.iso,media=cdrom',
    ...params,
  });
  await admin.run('POST', qemu(vmid, '/status/start'), {}, 60);
  const shell = new GuestShell(node.guestSocket(vmid, 'serial0'));
  shells.set(vmid, shell);
  await shell.ready();
}

function shellOf(vmid: number): GuestShell {
  const shell = shells.get(vmid);
  if (!shell) throw new Error(`guest ${vmid} has not booted`);
  return shell;
}

const stop = async (vmid: number) => admin.run('POST', qemu(vmid, '/status/stop'));

describe.each([300, 301])('guest %i', (vmid) => {
  test('hotplugs and unplugs disks and network devices, and the guest sees the changes', async () => {
    const shell = shellOf(vmid);
    await put(vmid, { virtio1: 'local:1', scsi3: 'local:1,iothread=1', net0: 'virtio=BC:24:11:00:00:77' });
    await shell.waitForOutput(
      'ls /sys/block',
      vmid === 300 ? /\bsdb\b[\s\S]*\bvda\b/ : /\bsda\b[\s\S]*\bvda\b/,
    );
    await shell.waitForOutput('cat /sys/class/net/eth0/address', /bc:24:11:00:00:77/);
    await put(vmid, { net7: 'virtio=BC:24:11:00:00:78,link_down=1' });
    await shell.waitForOutput('ip link set eth1 up; cat /sys/class/net/eth1/carrier', /^0$/m);
    await put(vmid, { net7: 'virtio=BC:24:11:00:00:78' });
    await shell.waitForOutput('cat /sys/class/net/eth1/carrier', /^1$/m);
    expect(await pendingKeys(vmid)).toEqual([]);
    expect(await current(vmid)).toMatchObject({ net0: 'virtio=BC:24:11:00:00:77' });
    await put(vmid, { delete: 'virtio1,scsi3,net0' });
    await shell.waitForOutput(
      'ls /sys/block /sys/class/net',
      vmid === 300 ? /^(?!.*\b(vda|sdb|eth0)\b)/s : /^(?!.*\b(vda|sda|eth0)\b)/s,
    );
    const config = await current(vmid);
    expect([config.virtio1, config.scsi3, config.net0]).toEqual([undefined, undefined, undefined]);
    expect([config.unused0, config.unused1]).toEqual([expect.any(String), expect.any(String)]);
    expect(await monitor(vmid, 'info block')).not.toMatch(/virtio1|scsi3/);
    // An unplugged disk can be plugged back into the same slot.
    await put(vmid, { scsi3: config.unused1 });
    await shell.waitForOutput('ls /sys/block', vmid === 300 ? /\bsdb\b/ : /\bsda\b/);
  });
});

test('applies disk limits and CD changes immediately, and leaves a cache mode change pending', async () => {
  const { scsi0 = '' } = await current(300);
  await put(300, { scsi0: `${scsi0},iops_rd=100` });
  expect((await current(300)).scsi0).toMatch(/iops_rd=100/);
  const limits = () => monitor(300, 'qom-get /objects/throttle-scsi0 limits');
  expect(await limits()).toMatch(/"iops-read": 100\b/);
  await put(300, { scsi0 });
  expect(await limits()).toMatch(/"iops-read": 0\b/);
  await put(300, { scsi0: `${scsi0},cache=writeback` });
  expect(await pendingKeys(300)).toEqual(['scsi0']);
  await put(300, { revert: 'scsi0' });
  await put(300, { ide2: 'local:iso/other.iso,media=cdrom' });
  expect(await monitor(300, 'info block')).toMatch(/other\.iso/);
  await put(300, { ide2: 'none,media=cdrom' });
  expect(await monitor(300, 'info block')).not.toMatch(/\.iso/);
  // If the medium cannot be opened, the drive keeps its old medium and the change stays pending.
  await put(300, { ide2: 'local:iso/tiny.iso,media=cdrom' });
  const answer = await admin.request('PUT', qemu(300, '/config'), { ide2: 'cdrom,media=cdrom' });
  expect([answer.status, answer.body.toString()]).toEqual([
    400,
    expect.stringMatching(/hotplug problem - '\/dev\/cdrom' does not exist/),
  ]);
  expect(await monitor(300, 'info block')).toMatch(/tiny\.iso/);
  await put(300, { revert: 'ide2' });
  expect(await pendingKeys(300)).toEqual([]);
});

test('allows only root to attach host files and devices as drives', async () => {
  const own = await admin.request('PUT', qemu(301, '/config'), { ide2: `${iso},media=cdrom` });
  expect(own.reason).toMatch(/only root can use a path of the node as 'ide2'/);
  const file = join(node.dataDir, 'backing.img');
  await run('truncate', ['-s', '48M', file]);
  const loop = (await run('losetup', ['--find', '--show', file])).stdout.trim();
  try {
    await run('install', ['-m', '644', iso, join(node.dataDir, 'run/qemu/own.iso')]);
    await node.cli('qm', 'set', '301', '--ide2', `${join(node.dataDir, 'run/qemu/own.iso')},media=cdrom`);
    expect(await monitor(301, 'info block')).toMatch(/own\.iso/);
    await node.cli('qm', 'set', '301', '--virtio5', loop);
    await shellOf(301).waitForOutput('cat /sys/block/vd?/size', /^98304$/m);
    await expect(node.cli('qm', 'resize', '301', 'virtio5', '+1M')).rejects.toThrow('Resize it on the node');
    await expect(node.cli('qm', 'disk', 'move', '301', 'virtio5', 'local')).rejects.toThrow(
      'file of the node',
    );
    await node.cli('qm', 'create', '391', '--memory', '32', '--virtio0', loop);
    await expect(node.cli('qm', 'start', '391')).rejects.toThrow(`'${loop}' is in use by VM 301`);
    await node.cli('qm', 'destroy', '391');
    await node.cli('qm', 'set', '301', '--delete', 'virtio5');
    await node.cli('qm', 'set', '301', '--ide2', 'local:iso/tiny.iso,media=cdrom');
    expect(await pendingKeys(301)).toEqual([]);
  } finally {
    await run('losetup', ['--detach', loop]);
  }
});

test('hotplugs a CPU and memory, unplugs memory and resizes the balloon', async () => {
  const shell = shellOf(300);
  await put(300, { vcpus: 2 });
  await shell.waitForOutput('ls -d /sys/devices/system/cpu/cpu1', /^\/sys.*cpu1$/m);
  // Memory can only be unplugged later if it holds no unmovable pages.
  await shell.run('echo online_movable > /sys/devices/system/memory/auto_online_blocks');
  await put(300, { memory: 1536 });
  const memory = /MemTotal: +1[3-5]\d{5} kB/;
  await shell.waitForOutput('grep MemTotal /proc/meminfo', memory);
  expect(await current(300)).toMatchObject({ vcpus: 2, memory: '1536' });
  await put(300, { memory: 1024 });
  await shell.waitForOutput('grep MemTotal /proc/meminfo', /MemTotal: +\d{6} kB/);
  expect(await current(300)).toMatchObject({ memory: '1024' });
  await put(300, { balloon: 512 });
  await waitFor(async () => /actual=512\b/.test(await monitor(300, 'info balloon')), {
    timeout: 30,
    what: 'the balloon to grow',
  });
  await put(300, { balloon: 1024 });
  await waitFor(async () => /actual=1024\b/.test(await monitor(300, 'info balloon')), {
    timeout: 30,
    what: 'the balloon to shrink',
  });
  expect(await pendingKeys(300)).toEqual([]);
  await put(301, { memory: 256 });
  expect(await pendingKeys(301)).toEqual(['memory']);
  await put(301, { revert: 'memory' });
});

test('changes the bridge, rate limit and link state of a network device without replugging it', async () => {
  const net0 = 'virtio=BC:24:11:00:00:79';
  const shell = shellOf(300);
  const masterOf = async () => {
    const text = await node.namespace.run('ip', '-json', 'link', 'show', 'tap300i0');
    return (JSON.parse(text) as { master?: string }[])[0]?.master;
  };
  const isRateLimited = async () =>
    /\btbf\b/.test(await node.namespace.run('tc', 'qdisc', 'show', 'dev', 'tap300i0'));
  await put(300, { net0: `${net0},bridge=vmbr0` });
  await shell.waitForOutput('ip link set eth0 up; cat /sys/class/net/eth0/carrier', /^1$/m);
  expect([await masterOf(), await isRateLimited()]).toEqual(['vmbr0', false]);
  const index = await shell.run('cat /sys/class/net/eth0/ifindex');
  await put(300, { net0: `${net0},bridge=vmbr1,rate=2` });
  expect([await masterOf(), await isRateLimited()]).toEqual(['vmbr1', true]);
  // Other hypervisors write MAC addresses in lowercase. Setting the same address in lowercase must not
  // replace the device.
  await put(300, { net0: `${net0.toLowerCase()},bridge=vmbr1,link_down=1` });
  await shell.waitForOutput('cat /sys/class/net/eth0/carrier', /^0$/m);
  expect(await isRateLimited()).toBe(false);
  const refused = await admin.request('PUT', qemu(300, '/config'), { net0: `${net0},bridge=nosuchbr` });
  expect(refused.body.toString()).toMatch(/hotplug problem - .*nosuchbr/);
  expect(await masterOf()).toBe('vmbr1');
  expect(await shell.run('cat /sys/class/net/eth0/ifindex')).toBe(index);
  await put(300, { revert: 'net0' });
});

test("regenerates the cloud-init image immediately with 'hotplug: cloudinit'", async () => {
  const disc = join(node.dataDir, 'storage/images/300/vm-300-cloudinit.qcow2');
  const content = async () => {
    const raw = join(node.dataDir, 'cloudinit.raw');
    await run('qemu-img', ['convert', '-U', '-O', 'raw', disc, raw]);
    return readFile(raw, 'latin1');
  };
  expect(await content()).not.toMatch(/hanako/);
  await put(300, { ciuser: 'hanako' });
  expect(await content()).toMatch(/hanako/);
  expect(await monitor(300, 'info block')).toMatch(/vm-300-cloudinit\.qcow2/);
  const rows = await admin.get<{ key: string; pending?: string }[]>(qemu(300, '/cloudinit'));
  expect(rows.filter(({ pending }) => pending !== undefined)).toEqual([]);
});

test('applies only one of two concurrent hotplugs with the same digest and leaves no stray disk', async () => {
  const { digest } = await current(301);
  const before = (await readdir(join(node.dataDir, 'storage/images/301'))).length;
  const answers = await Promise.all([
    admin.request('PUT', qemu(301, '/config'), { virtio8: 'local:1', digest }),
    admin.request('PUT', qemu(301, '/config'), { virtio9: 'local:1', digest }),
  ]);
  const rejected = answers.filter(({ status }) => status !== 200);
  expect(rejected.map(({ reason }) => reason)).toEqual([
    expect.stringMatching(/detected modified configuration/),
  ]);
  const config = await current(301);
  expect([config.virtio8, config.virtio9].filter(Boolean).length).toBe(1);
  expect((await readdir(join(node.dataDir, 'storage/images/301'))).length).toBe(before + 1);
  expect((await monitor(301, 'info block')).match(/^drive-virtio\d/gm)?.length).toBe(1);
});

test('completes a pending unplug when the guest releases the device later', async () => {
  expect((await current(301)).net7).toBeDefined();
  await admin.run('POST', qemu(301, '/status/suspend'));
  const answer = await admin.request('PUT', qemu(301, '/config'), { delete: 'net7' });
  expect([answer.status, answer.body.toString()]).toEqual([
    400,
    expect.stringMatching(/hotplug problem - 'net7' cannot be unplugged now: the guest is paused/),
  ]);
  expect(await pendingKeys(301)).toEqual(['net7']);
  const rows = await admin.get<{ key: string; reason?: string }[]>(qemu(301, '/pending'));
  expect(rows.find(({ key }) => key === 'net7')?.reason).toMatch(/the guest is paused/);
  // A disk can be unplugged while the guest is paused. Its dedicated controller is removed when the guest
  // resumes.
  await put(301, { delete: 'scsi3' });
  expect(await monitor(301, 'info block')).not.toMatch(/scsi3/);
  expect(await monitor(301, 'info qtree')).toMatch(/virtioscsi3/);
  await admin.run('POST', qemu(301, '/status/resume'));
  await waitFor(async () => !/virtioscsi3/.test(await monitor(301, 'info qtree')), {
    timeout: 30,
    what: 'the guest to let go of the controller',
  });
  await waitFor(async () => (await pendingKeys(301)).length === 0, {
    timeout: 30,
    what: 'the pending removal to be completed',
  });
  expect((await current(301)).net7).toBeUndefined();
  expect(await monitor(301, 'info network')).not.toMatch(/net7/);
  await put(301, { scsi3: 'local:1,iothread=1' });
  expect(await pendingKeys(301)).toEqual([]);
  await stop(301);
});

test('unplugs a CPU', async () => {
  // This test must be the last to use VM 300, because under TCG, QEMU 7.2 crashes soon after a CPU is
  // unplugged.
  await put(300, { vcpus: 1 });
  expect(await pendingKeys(300)).toEqual([]);
  expect(await current(300)).toMatchObject({ vcpus: 1 });
  expect(await monitor(300, 'info cpus')).not.toMatch(/CPU #1/);
  await stop(300);
});

test('if the guest ignores an unplug, leaves it pending with a reason and applies it on the next start', async () => {
  // Without an operating system, the guest never acknowledges a PCI unplug request.
  await admin.run('POST', `${node.path}/qemu`, { vmid: 325, memory: 64, net0: 'virtio', tablet: 1 });
  await admin.run('POST', qemu(325, '/status/start'));
  const upid = await admin.call<string>('POST', qemu(325, '/config'), { delete: 'net0', name: 'still-here' });
  const end = await admin.waitForTask(upid, 60);
  expect(end.exitstatus).toBe('WARNINGS: 1');
  expect(end.log.join('\n')).toMatch(/WARN: net0: hotplug problem - .*did not release/);
  expect(await pendingKeys(325)).toEqual(['net0']);
  expect(await current(325)).toMatchObject({ name: 'still-here', net0: expect.stringMatching(/^virtio=/) });
  // The tablet is a USB device, which needs no cooperation from the guest, so this works even while it is
  // paused.
  await admin.run('POST', qemu(325, '/status/suspend'));
  expect(await monitor(325, 'info usb')).toMatch(/tablet/i);
  await put(325, { tablet: 0 });
  expect(await monitor(325, 'info usb')).not.toMatch(/tablet/i);
  await put(325, { tablet: 1 });
  expect(await monitor(325, 'info usb')).toMatch(/tablet/i);
  await stop(325);
  await admin.run('POST', qemu(325, '/status/start'));
  expect((await current(325)).net0).toBeUndefined();
  expect(await pendingKeys(325)).toEqual([]);
  await stop(325);
});

test('removes a controller with its last device, so that the saved memory loads again', async () => {
  await bootGuest(327, { scsihw: 'virtio-scsi-pci', ostype: 'l26', memory: 128 });
  const controllers = async () =>
    (await monitor(327, 'info qtree')).match(/(?<=id ")(?:scsihw0|xhci)/g)?.sort() ?? [];
  const plugDisk = async (key: string) => {
    await put(327, { [key]: 'local:1' });
    await shellOf(327).waitForOutput('ls /sys/block', /\bsda\b/);
  };
  await plugDisk('scsi1');
  await node.cli('qm', 'set', '327', '--scsi2', 'local:1', '--usb0', 'host=ffff:fffe');
  await put(327, { delete: 'scsi1' });
  expect(await controllers()).toEqual(['scsihw0', 'xhci']);
  await node.cli('qm', 'set', '327', '--delete', 'scsi2,usb0');
  expect(await controllers()).toEqual([]);

  // A paused guest releases the disk, but not its controller.
  await plugDisk('scsi1');
  await admin.run('POST', qemu(327, '/status/suspend'));
  await put(327, { delete: 'scsi1' });
  const hibernate = () => admin.run('POST', qemu(327, '/status/suspend'), { todisk: 1 }, 120);
  await expect(hibernate()).rejects.toThrow('still has the controller of a removed device');
  await admin.run('POST', qemu(327, '/status/resume'));
  await hibernate();
  await admin.run('POST', qemu(327, '/status/start'), {}, 120);
  expect(await monitor(327, 'info status')).toMatch(/running/);
  await stop(327);
}, 300_000);

test("leaves a change of 'hotplug' pending only if it changes the devices", async () => {
  await admin.run('POST', `${node.path}/qemu`, { vmid: 328, memory: 2048, numa: 1, hotplug: '0' });
  await admin.run('POST', qemu(328, '/status/start'));
  await put(328, { net0: 'virtio', hotplug: 'network' });
  expect(await pendingKeys(328)).toEqual([]);
  await put(328, { hotplug: 'network,memory' });
  expect(await pendingKeys(328)).toEqual(['hotplug']);
  await stop(328);
});

test('leaves no device behind when a hotplug fails', async () => {
  await admin.run('POST', `${node.path}/qemu`, { vmid: 326, memory: 64, scsihw: 'virtio-scsi-single' });
  await admin.run('POST', qemu(326, '/status/start'));
  const answer = await admin.request('PUT', qemu(326, '/config'), { net0: 'virtio,bridge=nosuchbr' });
  expect(answer.body.toString()).toMatch(/hotplug problem - bridge 'nosuchbr' does not exist/);
  expect(await pendingKeys(326)).toEqual(['net0']);
  expect(await monitor(326, 'info network')).not.toMatch(/net0/);
  await put(326, { revert: 'net0' });
  await put(326, { net0: 'virtio' });
  expect(await pendingKeys(326)).toEqual([]);
  expect(await monitor(326, 'info network')).toMatch(/net0/);
  await stop(326);
});

test('applies all of 20 concurrent updates, but only one of them if they share a digest', async () => {
  await admin.run('POST', `${node.path}/qemu`, { vmid: 330, memory: 64 });
  const keys = Array.from({ length: 20 }, (_, number) => `net${number}`);
  await Promise.all(keys.map((key) => put(330, { [key]: 'virtio' })));
  const config = await current(330);
  expect(keys.filter((key) => config[key] === undefined)).toEqual([]);
  const { digest } = config;
  const answers = await Promise.all(
    keys.map((key) => admin.request('PUT', qemu(330, '/config'), { delete: key, digest })),
  );
  expect(answers.filter((answer) => answer.status === 200).length).toBe(1);
  expect(answers.filter((answer) => /detected modified configuration/.test(answer.reason)).length).toBe(19);
  const updated = await current(330);
  const deleted = keys.filter((_, index) => answers[index]?.status === 200);
  expect(keys.filter((key) => updated[key] === undefined)).toEqual(deleted);
});
