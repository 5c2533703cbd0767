/**
 * Runs a node against the kernel's iSCSI and NVMe targets, with Debian 13's initiators. The tests build on each other.
 * Each protocol gets a storage and a volume group of its own name.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { inProject } from '../../scripts/checkout.ts';
import { buildQuickFork, bundleInside } from '../support/lab/kernel-lab.ts';
import { keptFolder, SanMachine, sanImage } from '../support/lab/san/machine.ts';

vi.setConfig({ testTimeout: 1_800_000 });

const protocols = ['iscsi', 'nvmeof'] as const;
const wwids = {
  iscsi: (lun: number) => `36001405${lun}`.padEnd(33, '0'),
  nvmeof: (lun: number) => `uuid.00000000-0000-4000-8000-00000000000${lun}`,
};
const portals = { iscsi: '192.0.2.11', nvmeof: '192.0.2.11,192.0.2.12' };

let folder: string;
let array: SanMachine;
let node: SanMachine;

const eventually = (check: () => Promise<unknown>) => vi.waitFor(check, { timeout: 240_000, interval: 3000 });
const get = async (path: string): Promise<unknown> =>
  JSON.parse(await node.sh(`ryokan pvesh get ${path} --output-format json`));
const forBoth = (script: string) => `for p in ${protocols.join(' ')}; do\n${script}\ndone`;
const setUp = (storage: string, protocol: (typeof protocols)[number], lun: number, options = '') =>
  node.sh(
    `ryokan pvesm san setup ${storage} --transport ${protocol} --portal ${portals[protocol]} --wwid ${wwids[protocol](lun)} ${options}`,
  );
const startDaemon = (machine: SanMachine) => machine.sh('ryokan up --detach');
const runInside = (titles: string, env = '') =>
  node.sh(
    `cd /checkout; ${env} LD_PRELOAD=$PWD/test-output/quick-fork.so node test-output/san.test.mjs '${titles}'`,
  );

/** Drops the packets to these portals, and restores the others. */
const cut = (...hosts: number[]) =>
  array.sh(`nft 'destroy table ip cut; table ip cut { chain input { type filter hook input priority 0;
    ${hosts.map((host) => `ip daddr 192.0.2.${host} drop;`).join(' ')} }; }'`);

const waitForState = (state: string) =>
  eventually(async () => {
    const luns = protocols.map((protocol) => expect.objectContaining({ wwid: wwids[protocol](1), state }));
    expect(await get('/cluster/san/status')).toMatchObject({ luns: expect.arrayContaining(luns) });
  });

const setTimeouts = (retry: string, seconds: number) =>
  node.sh(`ryokan pvesh set /cluster/multipath/wwid/${wwids.iscsi(1)} --no-path-retry ${retry}
    ryokan pvesm set nvmeof-base --fast-io-fail-tmo=${seconds}
    ryokan pvesm san rescan`);

beforeAll(async () => {
  await run(inProject('ryokan'), ['build'], { timeout: 600_000 });
  await bundleInside('san.test');
  await buildQuickFork();
  const image = await sanImage();
  folder = keptFolder ?? (await mkdtemp('/tmp/ryokan-san-'));
  [array, node] = [new SanMachine(folder, 'array'), new SanMachine(folder, 'node')];
  for (const machine of [array, node]) await machine.powerOn(image);
  await Promise.all([array.waitForBoot(), node.waitForBoot()]);
}, 3_600_000);

afterAll(async () => {
  for (const machine of [node, array]) await machine?.release();
  if (folder && !keptFolder) await rm(folder, { recursive: true });
});

test('starts with the initiator names that were set before the packages were installed', async () => {
  await node.sh(`echo '# of the administrator' >/etc/multipath.conf
    truncate --size 64M /srv/local; vgcreate local $(losetup --find --show /srv/local)`);
  await Promise.all([array.sh('bash /checkout/test/support/lab/san/array.sh'), startDaemon(node)]);
  expect(await node.sh('ryokan pvesm san status')).toMatch(/iqn\S+example:node +nqn\S+example:node/);
});

test('recognizes VMFS, refuses it without a confirmation and leaves no connection behind', async () => {
  expect(await node.sh('ryokan pvesm san probe --portal 192.0.2.11')).toMatch(/iscsi .*\n *nvmeof /);
  for (const protocol of protocols)
    await expect(setUp('vmfs', protocol, 2)).rejects.toThrow('VMware datastore');
  expect(await node.sh('find /sys/class/nvme /sys/class/iscsi_session -mindepth 1')).toBe('');
});

test('finds a volume group on a LUN with two paths and no multipath device', async () => {
  await node.sh(`ryokan pvesm add iscsi iscsi-base --portal 192.0.2.11 --target iqn.2003-01.org.example:disks --content none
    ryokan pvesm add lvm plain --vgname iscsi --shared 1 --base iscsi-base:0.0.1.scsi-${wwids.iscsi(1)}`);
  await expect(node.sh('vgs iscsi')).rejects.toThrow('not found');
  await node.sh(`ryokan pvesm alloc plain 100 vm-100-disk-0 4M
    ryokan pvesm free plain:vm-100-disk-0
    ryokan pvesm remove plain`);
});

test('sets up shared LVM on a blank LUN, and on one with a volume group', async () => {
  await setUp('nvmeof', 'nvmeof', 1);
  await setUp('iscsi', 'iscsi', 1, '--vgname iscsi');
  await waitForState('optimal');
  expect(await get('/nodes/node/san/iscsi/target')).toMatchObject([
    { state: 'logged-in' },
    { state: 'logged-in' },
  ]);
  expect(await get('/nodes/node/san/nvmeof/controller')).toMatchObject([
    { namespaces: 2 },
    { namespaces: 2 },
  ]);
  expect(await node.sh('cat /etc/multipath.conf')).toBe('# of the administrator');
});

test('passes the two-node conformance suite', async () => {
  // The suite simulates the second node by swapping device nodes, with which udev would interfere.
  const udev = 'systemd-udevd-{control,kernel}.socket systemd-udevd';
  await node.sh(`systemctl stop ${udev}`);
  await runInside('two nodes', 'DM_DISABLE_UDEV=1').finally(() => node.sh(`systemctl start ${udev}`));
});

test('loses no write while each path is cut in turn, and reports the lost path', async () => {
  await node.sh(
    forBoth(`lvcreate --yes --size 8M --name vm-200-disk-0 $p
    ( trap "echo failed >/run/$p.result" ERR
      for ((n = 0; n < 2048; n++)); do
        printf '%4096d' $n | tee -a /srv/$p.expected | dd of=/dev/$p/vm-200-disk-0 bs=4096 seek=$n iflag=fullblock oflag=direct
        touch /run/$p.wrote; [ -e /run/stop ] && break; sleep 2
      done
      dd if=/dev/$p/vm-200-disk-0 bs=4096 count=$((n + 1)) iflag=direct | cmp - /srv/$p.expected
      echo verified >/run/$p.result ) &>/dev/null &`),
  );
  for (const host of [11, 12]) {
    await cut(host);
    await waitForState('degraded');
    await node.sh('rm -f /run/*.wrote');
    await eventually(() => node.sh(forBoth('ls /run/$p.wrote')));
    if (host === 11)
      expect(JSON.stringify(await get('/nodes/node/health --run all'))).toContain('has 1 of 2 paths');
    await cut();
    await waitForState('optimal');
  }
  await node.sh('touch /run/stop');
  await eventually(async () => expect(await node.sh('cat /run/*.result')).toBe('verified\nverified'));
});

test('extends the storages after their LUNs have grown', async () => {
  await array.sh(`truncate --size 512M /srv/{iscsi,nvmeof}1; losetup --set-capacity /dev/loop0
    echo 1 | tee /sys/kernel/config/nvmet/subsystems/*/namespaces/1/revalidate_size`);
  await node.sh(forBoth('ryokan pvesm san grow $p'));
  expect(await node.sh('vgs --noheadings --options vg_size iscsi nvmeof')).toMatch(/^50\d.00m\s+50\d.00m$/);
});

test('pauses VMs while all paths are down, and continues them afterwards', async () => {
  // Copies itself to the second sector with the BIOS, and halts.
  const bootSector = '31c08ec0b80103bb007cb90200b600cd13faf4'.padEnd(1020, '0').concat('55aa');
  const vms = protocols.map((protocol, index) => ({
    protocol,
    vmid: 301 + index,
    disk: `/dev/${protocol}/vm-${301 + index}-disk-0`,
  }));
  const waitForVms = async (qmpstatus: string) => {
    for (const { vmid } of vms)
      await eventually(async () =>
        expect(await get(`/nodes/node/qemu/${vmid}/status/current`)).toMatchObject({ qmpstatus }),
      );
  };
  await setTimeouts('1', 5);
  for (const { protocol, vmid, disk } of vms)
    await node.sh(`ryokan qm create ${vmid} --memory 32 --kvm 0 --vga none --tablet 0 --freeze 1 --virtio0 ${protocol}:0.004 --boot order=virtio0 --start 1
      echo ${bootSector} | busybox xxd -r -p | dd of=${disk} conv=fsync`);
  await cut(11, 12);
  for (const { vmid } of vms) await node.sh(`ryokan qm resume ${vmid}`);
  await waitForVms('io-error');
  await cut();
  await waitForVms('running');
  for (const { vmid, disk } of vms) {
    const sector = `dd if=${disk} bs=4096 count=1 iflag=direct status=none`;
    await eventually(async () =>
      expect(await node.sh(`${sector} | od -An -v -tx1 | tr -d ' \\n'`)).toContain(bootSector.repeat(2)),
    );
    await node.sh(`ryokan qm stop ${vmid}`);
  }
});

/** Runs a command for the backing store of each first LUN, with the offset of the disk of VM 200. */
const onArray = (command: string) =>
  array.sh(
    forBoth(`disk=/srv/"$p"1; [ $p = iscsi ] && disk=/dev/loop0\noffset=$(cat /srv/$p.offset)\n${command}`),
  );
const readDisks = () => onArray('dd if=$disk bs=1 skip=$offset count=3 status=none');

/** Cuts all paths and kills a guest that has written "ooo". Its new instance then writes "new" on the array. */
async function queueWrites(): Promise<void> {
  await waitForState('optimal');
  await node.sh(
    forBoth(`lvchange --activate y $p/vm-200-disk-0; mkdir -p /sys/fs/cgroup/200; rm -f /run/write
    (until [ -e /run/write ]; do sleep 1; done; echo 'write -P 111 0 4k') 2>&- |
      qemu-io -f raw --nocache --aio=native /dev/$p/vm-200-disk-0 &>/run/$p.out &
    echo $! >/sys/fs/cgroup/200/cgroup.procs
    until grep -q 'qemu-io>' /run/$p.out; do sleep 1; done`),
  );
  await cut(11, 12);
  await waitForState('failed');
  await node.sh('touch /run/write');
  await eventually(() =>
    node.sh(forBoth("grep ' 1$' /sys/block/$(basename $(realpath /dev/$p/vm-200-disk-0))/inflight")),
  );
  await node.sh('echo 1 >/sys/fs/cgroup/200/cgroup.kill');
  await onArray('printf new | dd of=$disk bs=1 seek=$offset conv=notrunc,fsync');
}

test('stays responsive and keeps a killed guest while its writes are queued', async () => {
  for (const protocol of protocols) {
    const table = await node.sh(`dmsetup table ${protocol}-vm--200--disk--0`);
    await array.sh(`echo ${Number(table.split(' ').at(-1)) * 512} >/srv/${protocol}.offset`);
  }
  await setTimeouts('queue', -1);
  await queueWrites();
  expect(await node.sh('ryokan pvesm scan lvm')).toBe('local');
  await runInside('keeps a guest', 'RYOKAN_STORAGE_PATIENCE=0.3');
  expect(await node.sh('cat /sys/fs/cgroup/200/cgroup.events')).toContain('populated 1');
  expect(await readDisks()).toBe('newnew');
  await cut();
  await eventually(async () => expect(await readDisks()).toBe('oooooo'));
  await runInside('releases a guest');
});

test('discards queued writes by resetting the fenced node, and reconnects after the boot', async () => {
  const bootId = await node.waitForBoot();
  const query = (request: string) =>
    node.sh(
      `perl -e 'socket(S, 1, 1, 0) && connect(S, pack("S Z*", 1, "/run/guard")) or die; syswrite(S, "${request}\\n"); print <S>'`,
    );
  const now = '$(cut -d. -f1 /proc/uptime)000000000';
  // The test plays the heartbeat process. `!` is the method `reset`.
  await node.sh(`modprobe softdog; mkfifo /run/heartbeat; sync
    ryokan-guard serve /run/guard /dev/watchdog 600000 15 /sys/fs/cgroup -- sh -c 'cat 3<&0 <> /run/heartbeat' &>/run/guard.log &`);
  await eventually(() => query('guests 200!'));
  await node.sh(`echo sent ${now} >/run/heartbeat`);
  await eventually(async () => expect(await query('status')).toContain('"alive"'));
  await queueWrites();
  await node.sh(`(sleep 10; echo limit ${now} 1 >/run/heartbeat) &>/dev/null &`);
  await node.waitForBoot(bootId);
  await cut();
  await startDaemon(node);
  await waitForState('optimal');
  expect(await node.sh(forBoth('head --bytes 3 $(ryokan pvesm path $p:vm-200-disk-0)'))).toBe('newnew');
});

test('erases a confirmed VMFS LUN, and sets it up on both nodes of a cluster', async () => {
  await array.sh(`sed -i s/:node/:array/ /etc/iscsi/initiatorname.iscsi /etc/nvme/hostnqn
    cat /proc/sys/kernel/random/uuid >/etc/nvme/hostid; systemctl try-restart iscsid`);
  await Promise.all([startDaemon(array), node.sh('ryokan pvecm create san --link0 192.0.2.2')]);
  const { token, fingerprint } = JSON.parse(
    await node.sh('ryokan pvecm token --output-format json'),
  ) as Record<string, string>;
  await array.sh(
    `echo '${token}' | ryokan pvecm add 192.0.2.2 --link0 192.0.2.1 --fingerprint ${fingerprint} --join-token`,
  );
  for (const protocol of protocols) {
    const log = await setUp(`${protocol}2`, protocol, 2, `--erase ${wwids[protocol](2)}`);
    expect(log).toContain("node 'array' sees the LUN; working paths: 2");
  }
  await node.sh(forBoth('ryokan pvesm alloc "$p"2 400 vm-400-disk-0 4M'));
  await array.sh(forBoth('ryokan pvesm list "$p"2 | grep vm-400-disk-0'));
});
