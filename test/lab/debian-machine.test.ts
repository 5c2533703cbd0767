/**
 * Tests the Debian package on a typical host: Debian 13 with systemd, udev, AppArmor, cgroup v2 and KVM. This is a lab test
 * because the host and its guests are emulated, which takes minutes.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { writeBusyboxTemplate } from '../support/images/busybox-template.ts';
import { DebianMachine } from '../support/lab/debian-machine.ts';
import { type ApiSession, logIn } from '../support/node/api-session.ts';
import { jsonOf } from '../support/node/http-client.ts';
import { waitFor } from '../support/node/wait.ts';
import { containerWizardParams } from '../support/package/wizard-defaults.ts';

let machine: DebianMachine;
let admin: ApiSession;
const path = '/nodes/machine13';

beforeAll(async () => {
  machine = await DebianMachine.boot(testCacheDir());
}, 3_600_000);
afterAll(async () => {
  admin?.close();
  await machine?.remove();
});
// The machine's disks are discarded, so its logs are the only evidence of a failure.
beforeEach(({ onTestFailed }) =>
  onTestFailed(async () => {
    const logs =
      'journalctl -n 400 | grep -v qemu-ga | tail -n 60; tail -n 20 /var/lib/ryokan/log/{qemu,lxc}/*.log; true';
    console.error(await machine.run(logs).catch(String));
  }),
);

test('the package starts a node that is reachable from outside', async () => {
  expect(
    await machine.run(
      'systemctl is-system-running --wait || true; systemctl --failed --plain --no-legend',
      600,
    ),
  ).toMatch(/running|degraded/);
  // apt would spend minutes on its package lists, and the dependencies are already installed.
  const output = await machine.run('dpkg --install /packages/repository/ryokan*.deb', 1200);
  expect(output).toMatch(/^URL: https:/m);
  await machine.run('ryokan install-service --with-nat-bridge', 1200);
  const password = await machine.run('cat /var/lib/ryokan/initial-admin-password');
  expect(await machine.run('systemctl is-active ryokan')).toBe('active');
  admin = await waitFor(() => logIn(machine.url, 'admin@pve', password).catch(() => undefined), {
    timeout: 300,
    every: 3000,
    what: 'a login from outside',
  });
  expect(await admin.get<{ node: string }[]>('/nodes')).toMatchObject([
    { node: 'machine13', status: 'online' },
  ]);
}, 2_400_000);

test("a container with the wizard's defaults runs with cgroup v2 limits and an AppArmor profile", async () => {
  const folder = await mkdtemp('/tmp/ryokan-template-');
  try {
    const logShutdown = "trap 'echo stopped >>/starts; exit 0' PWR TERM\n";
    await writeBusyboxTemplate(join(folder, 'busybox.tar.gz'), logShutdown);
    const upload = await admin.uploadFile(`${path}/storage/local/upload`, join(folder, 'busybox.tar.gz'), {
      content: 'vztmpl',
    });
    expect((await admin.waitForTask(jsonOf<string>(upload).data, 120)).exitstatus).toBe('OK');
  } finally {
    await rm(folder, { recursive: true });
  }
  const choices = { vmid: '200', template: 'local:vztmpl/busybox.tar.gz', onboot: true };
  await admin.run('POST', `${path}/lxc`, await containerWizardParams(choices), 600);
  const limit = String(512 * 1024 ** 2);
  expect(await readCgroupFiles('memory.max', 'memory.swap.max')).toEqual([limit, limit]);
  // LXC generates a separate AppArmor profile for each container.
  expect(await machine.run(`cat /proc/${await initPid()}/attr/current`)).toMatch(/^lxc-200_.*\(enforce\)/);
  // The profile must allow mounting proc, which nested containers need.
  expect(await machine.run("pct exec 200 -- sh -c 'mount -t proc proc /tmp && echo mounted'", 300)).toBe(
    'mounted',
  );
  // LXC would log any setting that this version does not recognize or support.
  expect(await machine.run('cat /var/lib/ryokan/log/lxc/200.log')).not.toMatch(/ (?:WARN|ERROR) /);
}, 1_000_000);

/** Returns the host PID of the container's init process. */
const initPid = () =>
  machine.run('lxc-info --lxcpath /var/lib/ryokan/run/lxc --name 200 --pid --no-humanize');

/** Reads the named files from the container's cgroup. */
async function readCgroupFiles(...names: string[]): Promise<string[]> {
  const group = '/sys/fs/cgroup/ryokan-machine13/200';
  return (await machine.run(`cd ${group} && cat ${names.join(' ')}`)).split('\n');
}

test('a running container can have its limits changed and be frozen and thawed', async () => {
  await admin.call('PUT', `${path}/lxc/200/config`, { memory: 128, cpulimit: 0.5 });
  expect(await readCgroupFiles('memory.max', 'cpu.max')).toEqual([String(128 * 1024 ** 2), '50000 100000']);
  await admin.run('POST', `${path}/lxc/200/status/suspend`, {}, 120);
  expect(await readCgroupFiles('cgroup.freeze')).toEqual(['1']);
  await admin.run('POST', `${path}/lxc/200/status/resume`, {}, 120);
  expect(await readCgroupFiles('cgroup.freeze')).toEqual(['0']);
}, 600_000);

test('the backup of a running container is restored and starts', async () => {
  await admin.run('POST', `${path}/vzdump`, { vmid: 200, storage: 'local' }, 900);
  const [backup] = await admin.get<{ volid: string }[]>(`${path}/storage/local/content`, {
    content: 'backup',
  });
  await admin.run(
    'POST',
    `${path}/lxc`,
    { vmid: 201, restore: 1, ostemplate: String(backup?.volid), unique: 1 },
    900,
  );
  await admin.run('POST', `${path}/lxc/201/status/start`, {}, 300);
  expect(await machine.run('pct exec 201 -- cat /starts', 300)).toBe('started\nstarted');
  await admin.run('POST', `${path}/lxc/201/status/stop`, {}, 300);
  await admin.run('DELETE', `${path}/lxc/201`, {}, 300);
}, 2_400_000);

test('a VM starts with its CPU limit applied', async () => {
  await admin.run(
    'POST',
    `${path}/qemu`,
    {
      vmid: 100,
      memory: 64,
      cpulimit: 0.5,
      net0: 'virtio',
      // The VM has no OS to handle a shutdown request, so keep the timeout short.
      startup: 'down=5',
    },
    300,
  );
  await admin.run('POST', `${path}/qemu/100/status/start`, { timeout: 240 }, 300);
  // The PID file contains the PID followed by the process start time.
  const pid = await machine.run("cut -d ' ' -f 1 /var/lib/ryokan/run/qemu/100.pid");
  const group = (await machine.run(`cat /proc/${pid}/cgroup`)).replace(/^0::/, '');
  expect(await machine.run(`cat /sys/fs/cgroup${group}/cpu.max`)).toBe('50000 100000');
}, 1_000_000);

test('guests survive a restart of the service', async () => {
  const before = await initPid();
  await machine.run('systemctl restart ryokan', 1200);
  await waitFor(
    () =>
      admin.get<{ vmid: number; status: string }[]>('/cluster/resources', { type: 'vm' }).then(
        (rows) => rows.length === 2 && rows.every(({ status }) => status === 'running'),
        () => false,
      ),
    { timeout: 300, every: 3000, what: 'the node with both guests' },
  );
  expect(await initPid()).toBe(before);
}, 1_800_000);

test('a reboot shuts the container down cleanly and starts it again', async () => {
  await machine.reboot();
  const status = () => admin.get<{ status: string }>(`${path}/lxc/200/status/current`).catch(() => undefined);
  await waitFor(async () => (await status())?.status === 'running', {
    timeout: 1200,
    every: 5000,
    what: 'the container after the reboot',
  });
  expect(await machine.run('pct exec 200 -- cat /starts', 300)).toBe('started\nstopped\nstarted');
  // The polling loop of its init would take a share of the only CPU from the other tests.
  await admin.run('POST', `${path}/lxc/200/status/stop`, {}, 300);
}, 3_000_000);

const monitor = (vmid: number, command: string) =>
  admin.call<string>('POST', `${path}/qemu/${vmid}/monitor`, { command });

test('a USB device returns to its VM after udev has created a new device file for it', async () => {
  await machine.plugUsbTablet();
  // With this OS type, the device is on an xHCI controller, which accepts every speed.
  await admin.run('POST', `${path}/qemu`, { vmid: 101, memory: 64, ostype: 'l26', tablet: 0 }, 300);
  await machine.run('qm set 101 --usb0 host=0627:0001', 300);
  await admin.run('POST', `${path}/qemu/101/status/start`, { timeout: 240 }, 300);
  const pid = await machine.run("cut -d ' ' -f 1 /var/lib/ryokan/run/qemu/101.pid");
  /** Waits until QEMU has a USB device file open that differs from `former`, and returns its path. */
  const openedDevice = (former?: string) =>
    waitFor(
      async () => {
        // find fails if QEMU closes a file during the search.
        const find = `find /proc/${pid}/fd -lname '/dev/bus/usb/*' -printf '%l\\n' 2>/dev/null || true`;
        const files = await machine.run(find);
        return files.split('\n').find((file) => /\d$/.test(file) && file !== former);
      },
      { timeout: 180, every: 1000, what: 'QEMU to open the tablet' },
    );
  const first = await openedDevice();
  await machine.unplugUsbTablet();
  await waitFor(async () => (await machine.run(`test -e ${first} || echo gone`)) === 'gone', {
    timeout: 120,
    every: 1000,
    what: `the removal of ${first}`,
  });
  await machine.plugUsbTablet();
  await openedDevice(first);
  await admin.run('POST', `${path}/qemu/101/status/stop`, {}, 300);
}, 1_000_000);

test('a VM runs under KVM as the unprivileged guest user', async () => {
  await machine.run('modprobe kvm_amd && udevadm settle', 300);
  // The self-test may time out or miss a feature on an emulated CPU, but udev must have granted /dev/kvm.
  await machine.run('ryokan accelerator auto', 300);
  const status = await admin.get<{ accelerator: unknown }>(`${path}/status`);
  expect(JSON.stringify(status.accelerator)).not.toMatch(/is missing|no permission/);
  await machine.run('ryokan accelerator kvm', 300);
  const options = "--memory 64 --cpu host --vga none --args '-serial file:/tmp/kvm-serial'";
  await machine.run(`qm create 102 ${options}`, 300);
  await admin.run('POST', `${path}/qemu/102/status/start`, { timeout: 300 }, 400);
  expect(await monitor(102, 'info kvm')).toContain('kvm support: enabled');
  await waitFor(async () => (await machine.run('cat /tmp/kvm-serial')).includes('SeaBIOS'), {
    timeout: 600,
    every: 3000,
    what: 'output of the firmware under KVM',
  });
  await admin.run('POST', `${path}/qemu/102/status/stop`, {}, 300);
}, 2_000_000);
