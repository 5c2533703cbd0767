/**
 * Runs guests under KVM on an emulated server that was installed from the package and keeps the shipped timeouts.
 * The first test installs the node. On a kept machine, the others can then run one at a time.
 */
import { cp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { writeBusyboxTemplate } from '../support/images/busybox-template.ts';
import { zfsModules } from '../support/lab/kvm/assets.ts';
import { diskDevice, KvmMachine, macOf, outsideAddress } from '../support/lab/kvm/machine.ts';
import { waitFor } from '../support/node/wait.ts';
import { containerWizardParams } from '../support/package/wizard-defaults.ts';
import { CephCluster } from '../support/storage/ceph-cluster.ts';

vi.setConfig({ testTimeout: 7_200_000, hookTimeout: 3_600_000 });

let machine: KvmMachine;
const node = '/nodes/machine13';
const hardware =
  '--memory 256 --ostype l26 --vga none --tablet 0 --scsihw virtio-scsi-single --boot order=scsi0';
const bootDisk = (storage: string) => `--scsi0 ${storage}:0,import-from=/shared/cloud.img`;
const network = (vmid: number) => `--net0 virtio=${macOf(vmid)},bridge=vmbr0`;

beforeAll(async () => {
  machine = await KvmMachine.start();
});
afterAll(() => machine?.release());
beforeEach(({ onTestFailed }) =>
  onTestFailed(async () => {
    const logs = 'journalctl -n 12; tail -n 10 /var/lib/ryokan/log/{qemu,lxc}/*.log || true';
    console.error(await machine.run(logs).catch(String));
  }),
);

async function expectBootUnderKvm(vmid: number): Promise<void> {
  expect(await machine.runInVm(vmid, 'dmesg | grep Hypervisor')).toContain('Hypervisor detected: KVM');
}

test('the package starts a node that detects KVM', async () => {
  expect(await machine.installPackages()).toMatch(/^URL: https:/m);
  const probe = '/var/lib/ryokan/run/accelerator.json';
  const result = await machine.run(`until [ -e ${probe} ]; do sleep 3; done; cat ${probe}`);
  expect(JSON.parse(result)).toMatchObject({ accelerator: 'kvm' });
});

test('a qcow2 image named .img becomes a template whose clone boots and answers over the network', async () => {
  await machine.run(`qm create 9000 ${hardware}
    qm importdisk 9000 /shared/cloud.img local
    qm set 9000 --scsi0 local:9000/vm-9000-disk-0.qcow2
    qm template 9000
    qm clone 9000 100 --full 1
    qm set 100 ${network(100)}
    qm start 100`);
  await expectBootUnderKvm(100);
  await machine.run('qm stop 100');
});

test('ryokan selftest passes with KVM and skips only the migration', async () => {
  await machine.run('ryokan selftest --yes');
  const report = await machine.run('ryokan selftest --last --output-format json');
  const { checks } = JSON.parse(report) as { checks: { check: string; outcome: string }[] };
  expect(checks).toContainEqual(expect.objectContaining({ check: 'kvm', outcome: 'passed' }));
  expect(checks.filter(({ outcome }) => outcome !== 'passed' && outcome !== 'info')).toMatchObject([
    { check: 'migration', outcome: 'skipped' },
  ]);
});

test('a VM answers through an SR-IOV virtual function while the host keeps the adapter', async () => {
  const adapter = '/sys/class/net/enp1s0/device';
  const drivers = `basename -a $(readlink ${adapter}/{.,virtfn0,virtfn1}/driver)`;
  await machine.run(`ip link set enp1s0 arp off up
    echo 2 >${adapter}/sriov_numvfs
    udevadm settle
    ip link set enp1s0 vf 0 mac ${macOf(102)}
    qm create 102 ${hardware} ${bootDisk('local')} --machine q35 \
      --hostpci0 $(basename $(readlink ${adapter}/virtfn0)),pcie=1 --start 1`);
  await expectBootUnderKvm(102);
  expect(await machine.runInVm(102, 'readlink /sys/class/net/eth0/device/driver')).toMatch(/\/igbvf$/);
  expect(await machine.run(drivers)).toBe('igb\nvfio-pci\nigbvf');
  await machine.run('qm stop 102');
  expect(await machine.run(drivers)).toBe('igb\nigbvf\nigbvf');
});

test('a VM in huge pages writes 512-byte sectors to a directory and LVM-thin on 4Kn disks', async () => {
  const pages = 'cat /sys/kernel/mm/hugepages/hugepages-2048kB/{nr,free}_hugepages';
  for (const type of ['directory', 'lvmthin'] as const) {
    expect(await machine.run(`blockdev --getss ${diskDevice(type)}`)).toBe('4096');
    await machine.run(
      `pvesh create ${node}/disks/${type} --device ${diskDevice(type)} --name ${type} --add_storage 1`,
    );
  }
  await machine.run(`qm create 103 ${hardware} ${bootDisk('lvmthin')} ${network(103)} --numa 1 --hugepages 2 \
    --scsi1 lvmthin:1,cache=none --scsi2 directory:1,format=raw,cache=none --start 1`);
  await machine.runInVm(
    103,
    `for disk in /sys/block/sd?; do
      [ $(cat $disk/size) = 2097152 ] || continue
      echo written | dd of=/dev/$(basename $disk) bs=512 seek=3 conv=sync,fsync oflag=direct
    done`,
  );
  const stored =
    await machine.run(`for disk in /dev/lvmthin/vm-103-disk-1 /mnt/pve/directory/images/103/*.raw; do
      dd if=$disk bs=4096 count=1 iflag=direct status=none | grep --text --only-matching --byte-offset written
    done`);
  expect(stored).toBe('1536:written\n1536:written');
  expect(await machine.run(pages)).toBe('128\n0');
  await machine.run('qm stop 103');
  expect(await machine.run(pages)).toBe('0\n0');
});

test('a VM starts from folders that an earlier release or Proxmox VE has left closed to QEMU', async () => {
  await machine.run(`chmod 750 /mnt/pve
    chmod 740 /mnt/pve/directory/images/103
    pvesm set directory --content images
    qm start 103
    qm stop 103`);
});

test("a Debian 13 container with the CLI's defaults boots under AppArmor without failed units", async () => {
  await machine.run('pct create 200 /shared/debian-13.tar.zst --start 1');
  const pid = '$(lxc-info --name 200 --pid --no-humanize)';
  expect(await machine.run(`cat /proc/${pid}/attr/current`)).toMatch(/^lxc-200_.*\(enforce\)/);
  const state = await machine.run(`pct exec 200 -- sh -c 'until [ -S /run/systemd/private ]; do sleep 3; done
    systemctl is-system-running --wait; systemctl --failed --plain --no-legend'`);
  expect(state).toBe('running');
  await machine.run('pct stop 200');
});

const initPid = (vmid: number) => machine.run(`lxc-info --name ${vmid} --pid --no-humanize`);
const readCgroup = (vmid: number, files: string) =>
  machine.run(`cd /sys/fs/cgroup/ryokan-machine13/${vmid}; cat ${files}`);

test("a container with the wizard's defaults has cgroup v2 limits, which can change, and can be frozen", async () => {
  const logShutdown = "trap 'echo stopped >>/starts; exit 0' PWR TERM\nsleep 86400 & wait\n";
  await writeBusyboxTemplate(join(machine.shared, 'logging.tar.gz'), logShutdown);
  const choices = { vmid: '203', template: '/shared/logging.tar.gz', onboot: true };
  const { node: _node, ...params } = await containerWizardParams(choices);
  const options = Object.entries(params).map(([name, value]) => `--${name} '${value}'`);
  await machine.run(`pvesh create ${node}/lxc ${options.join(' ')}`);
  expect(await readCgroup(203, 'memory.max memory.swap.max')).toBe(`${512 * 1024 ** 2}\n${512 * 1024 ** 2}`);
  // The AppArmor profile must allow mounting proc, which nested containers need.
  expect(await machine.run("pct exec 203 -- sh -c 'mount -t proc proc /tmp && echo mounted'")).toBe(
    'mounted',
  );
  // LXC would log any setting that this version does not recognize or support.
  expect(await machine.run('cat /var/lib/ryokan/log/lxc/203.log')).not.toMatch(/ (?:WARN|ERROR) /);
  await machine.run('pct set 203 --memory 128 --cpulimit 0.5; pct suspend 203');
  expect(await readCgroup(203, 'memory.max cpu.max cgroup.freeze')).toBe(
    `${128 * 1024 ** 2}\n50000 100000\n1`,
  );
  await machine.run('pct resume 203');
  expect(await readCgroup(203, 'cgroup.freeze')).toBe('0');
});

test('a container survives a restart of the service', async () => {
  const before = await initPid(203);
  await machine.run('systemctl restart ryokan');
  expect(await machine.run('pct status 203')).toContain('running');
  expect(await initPid(203)).toBe(before);
});

test('a VM has its CPU limit, and regains a USB device after udev has created a new device file for it', async () => {
  const plug = () => machine.monitor('device_add', { driver: 'usb-tablet', id: 'tablet' });
  await plug();
  // With this OS type, the device is on an xHCI controller, which accepts every speed.
  await machine.run(
    'qm create 104 --memory 64 --ostype l26 --tablet 0 --cpulimit 0.5 --usb0 host=0627:0001 --start 1',
  );
  expect(await readCgroup(104, 'cpu.max')).toBe('50000 100000');
  const pid = await machine.run("cut -d ' ' -f 1 /var/lib/ryokan/run/qemu/104.pid");
  // find fails if QEMU closes a file during the search.
  const find = `find /proc/${pid}/fd -lname '/dev/bus/usb/*' -printf '%l\\n' 2>/dev/null || true`;
  const openedDevice = (former?: string) =>
    waitFor(
      async () => (await machine.run(find)).split('\n').find((file) => /\d$/.test(file) && file !== former),
      {
        timeout: 900,
        every: 3000,
        what: 'QEMU to open the tablet',
      },
    );
  const first = await openedDevice();
  await machine.monitor('device_del', { id: 'tablet' });
  await machine.run(`while [ -e ${first} ]; do sleep 1; done`);
  await plug();
  await openedDevice(first);
  await machine.run('qm stop 104');
});

test('a container on krbd is snapshotted, rolled back and destroyed without leaving a mapping', async ({
  onTestFinished,
}) => {
  const ceph = await CephCluster.start('guests', {
    standardPorts: true,
    network: { host: outsideAddress, prefix: machine.networkPrefix },
  });
  onTestFinished(() => ceph.stop());
  await writeFile(join(machine.shared, 'keyring'), ceph.keyring);
  await machine.run(`pvesm add rbd ceph --pool guests --monhost ${outsideAddress} --keyring /shared/keyring --krbd 1 --content rootdir
    pct create 201 /shared/busybox.tar.gz --rootfs ceph:0.25 --start 1`);
  expect(await machine.run("pct exec 201 -- sh -c 'echo before >/file; grep rbd /proc/mounts'")).toContain(
    ' / ext4 ',
  );
  await machine.run(`pct snapshot 201 first
    pct exec 201 -- sh -c 'echo after >/file; sync'
    pct rollback 201 first --start 1`);
  expect(await machine.run('pct exec 201 -- cat /file')).toBe('before');
  await machine.run('pct destroy 201 --force 1; pvesm remove ceph');
  expect(await machine.run('ls /sys/bus/rbd/devices')).toBe('');
});

test('a VM and a container on a ZFS pool start with their data after a reboot', async () => {
  await cp(await zfsModules(await machine.run('uname -r')), join(machine.shared, 'zfs'), { recursive: true });
  // depmod would decompress every module of the kernel.
  await machine.run(`cp -r /shared/zfs /opt
    echo 'install zfs test -d /sys/module/zfs || { insmod /opt/zfs/spl.ko; insmod /opt/zfs/zfs.ko; }' >/etc/modprobe.d/zfs.conf
    modprobe zfs
    pvesh create ${node}/disks/zfs --devices ${diskDevice('zfs')} --name tank --raidlevel single --add_storage 1
    qm create 105 ${hardware} ${bootDisk('tank')} ${network(105)} --onboot 1
    pct create 202 /shared/busybox.tar.gz --rootfs tank:1 --onboot 1 --start 1
    pct exec 202 -- sh -c 'echo kept >/file'`);
  await machine.reboot();
  await expectBootUnderKvm(105);
  await machine.run('lxc-wait --name 202 --state RUNNING --timeout 600');
  expect(await machine.run('pct exec 202 -- cat /file')).toBe('kept');
  await machine.run('qm stop 105; pct stop 202');
});

test('the reboot has shut a container down cleanly and started it again', async () => {
  await machine.run('lxc-wait --name 203 --state RUNNING --timeout 600');
  expect(await machine.run('pct exec 203 -- cat /starts')).toBe('started\nstopped\nstarted');
  await machine.run('pct stop 203');
});

const onSecond = '--data /var/lib/second';

test('a second node starts in a network namespace', async () => {
  await machine.run(`ip netns add second
    ip link add cable type veth peer name eth0 netns second
    ip link set cable master vmbr0 up
    ip -n second link set lo up
    ip -n second link add vmbr0 address 02:00:00:00:00:03 up type bridge
    ip -n second link set eth0 master vmbr0 up
    ip -n second address add 192.0.2.3/24 dev vmbr0
    ip netns exec second sh -ec 'mount -t cgroup2 cgroup2 /sys/fs/cgroup
      ryokan up --detach --node second --listen 0.0.0.0 ${onSecond} >/dev/null'`);
});

test('the nodes form a cluster that keeps its quorum on the slow CPU', async () => {
  await machine.run(`pvecm create lab --link0 192.0.2.2
    join=$(pvecm token --output-format json)
    field() { grep -oP '"'$1'": ?"\\K[^"]+' <<<$join; }
    field token | pvecm add 192.0.2.2 --link0 192.0.2.3 --fingerprint $(field fingerprint) --join-token ${onSecond}`);
  expect(await machine.run('journalctl --boot --unit ryokan')).not.toContain('the cluster has no quorum');
});

test('a writing VM migrates live with its memory and disk intact', async () => {
  await machine.run(`qm create 106 ${hardware} ${bootDisk('local')} ${network(106)} --start 1`);
  await expectBootUnderKvm(106);
  // The guest runs from memory, so it can overwrite its boot disk.
  await machine.runInVm(106, 'echo 0 >/tmp/rounds; writer /dev/sda >>/tmp/rounds 2>&1 &');
  const finishedRounds = async () => {
    const line = await machine.runInVm(106, 'tail -n 1 /tmp/rounds');
    expect(line).toMatch(/^\d+$/);
    return Number(line);
  };
  const waitForRound = (round: number) =>
    waitFor(async () => (await finishedRounds()) >= round, {
      timeout: 900,
      every: 10_000,
      what: `round ${round}`,
    });
  await waitForRound(1);
  const log = await machine.run('qm migrate 106 second --online 1 --with-local-disks 1');
  expect(log).toMatch(/the guest was paused for \d+ ms/);
  // The second round from now starts on the target, so it checks every page there.
  await waitForRound((await finishedRounds()) + 2);
  await machine.run(`qm stop 106 ${onSecond}`);
});
