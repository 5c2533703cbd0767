/**
 * Tests SANs against the kernel's iSCSI and NVMe targets, with Debian 13's initiators. The tests build on each other.
 * Those with two nodes or with path faults are in inside/san.test.ts. The others use a real daemon.
 */
import { rm } from 'node:fs/promises';
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { copyProgramFiles, programFiles } from '../../packages/admin/src/program-files.ts';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { inProject } from '../../scripts/checkout.ts';
import { openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { pressInDialog } from '../support/browser/web-ui.ts';
import { buildQuickFork, bundleInside } from '../support/lab/kernel-lab.ts';
import { keptFolder, machineFolder } from '../support/lab/machine-folder.ts';
import { SanMachine, sanImage } from '../support/lab/san/machine.ts';

vi.setConfig({ testTimeout: 1_800_000, hookTimeout: 3_600_000 });

let folder: string;
let array: SanMachine;
let node: SanMachine;
const program = 'test-output/san-program';
const startBundle =
  'cd /checkout/test-output; RYOKAN_STORAGE_PATIENCE=2 LD_PRELOAD=$PWD/quick-fork.so exec node';
const wwid = '360014054'.padEnd(33, '0');
const password = 'a-test-password';

async function runInside(titles: string): Promise<void> {
  await array.sh(`pidof -q node && exit
    (${startBundle} san-peer.mjs) &>/run/peer.log &
    until grep -qs listening /run/peer.log; do kill -0 $! || ! cat /run/peer.log || exit 1; sleep 1; done`);
  const output = await node.sh(`(${startBundle} san.test.mjs '${titles}') 2>&1 | tee /dev/ttyS0`);
  expect(output).toMatch(/[1-9]\d* passed, 0 failed, 0 skipped$/);
}

beforeAll(async () => {
  await run(inProject('ryokan'), ['build'], { timeout: 600_000 });
  await rm(inProject(program), { recursive: true, force: true });
  copyProgramFiles(programFiles(inProject('dist')), inProject(program));
  for (const name of ['san.test', 'san-peer']) await bundleInside(name);
  await buildQuickFork();
  const image = await sanImage();
  folder = machineFolder('san');
  [array, node] = [new SanMachine(folder, 'array'), new SanMachine(folder, 'node')];
  for (const machine of [array, node]) await machine.powerOn(image);
  await Promise.all([array.waitForBoot(), node.waitForBoot()]);
  await Promise.all([array.configure(), node.configure()]);
  await array.sh('[ -e /srv/iscsi1 ] || bash /checkout/test/support/lab/san/array.sh');
});

afterAll(async () => {
  for (const machine of [node, array]) await machine?.release();
  if (folder && !keptFolder) await rm(folder, { recursive: true });
});

beforeEach(({ onTestFailed }) =>
  onTestFailed(async () => {
    console.error(await node.sh('journalctl --no-pager -n 80; dmsetup table', 120).catch(String));
  }),
);

test("leaves no initiator name of Debian's packages in the ISO's system or its initramfs", async () => {
  const output = await node.sh(`grep -c . /root/generated-names
    cat /root/names-in-image
    cp /checkout/packaging/iso/node/etc/initramfs-tools/conf.d/open-iscsi /etc/initramfs-tools/conf.d
    DESTDIR=$(mktemp -d) sh -ec 'mkdir $DESTDIR/etc; /usr/share/initramfs-tools/hooks/iscsi; find $DESTDIR -type f'`);
  expect(output).toBe('3');
});

test('leaves the local disks to the node while multipathd runs', async () => {
  const disks = '/dev/disk/by-id/{wwn-0x5000c50000000001,nvme-QEMU_NVMe_Ctrl_local}';
  expect(await node.sh(`systemctl is-active multipathd; lsblk --noheadings --output TYPE ${disks}`)).toBe(
    'active\ndisk\ndisk',
  );
});

test('sets up shared LVM on two nodes, and grows it', () => runInside('^setup:'));
test.each(['iscsi', 'nvmeof'])('passes the two-node conformance suite on %s', (protocol) =>
  runInside(`^conformance: storage driver ${protocol}`),
);
test('survives the loss of paths', () => runInside('^outage:'));

test('resets a node that misses its HA deadline, which discards its queued writes', async () => {
  await runInside('^fencing:');
  await node.restart('echo limit $(cut -d. -f1 /proc/uptime)000000000 1 >/run/heartbeat');
  await runInside('^reset:');
});

test('starts the daemon as a service', () =>
  node.sh(`echo root:${password} | chpasswd; /checkout/${program}/ryokan install-service`));

test('erases a VMFS datastore with the wizard only after its WWID is typed', async () => {
  const browser = await openBrowser();
  const { page, problems } = await openPage(browser);
  page.setDefaultTimeout(600_000);
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  try {
    await page.goto(`${node.url}/datacenter/storage`);
    await page.locator('#user').fill('root');
    await page.locator('#password').fill(password);
    await page.locator('#realm').selectOption('pam');
    await page.locator('#user').press('Enter');
    await button('Connect SAN').click();
    await page.getByText('node: iqn.2003-01.org.example:node').waitFor();
    await page.locator('#san-portal').fill('192.0.2.13');
    await button('Next').click();
    await page.locator('#san-target').selectOption('iqn.2003-01.org.example:wizard');
    await button('Next').click();
    await page.getByRole('radio', { name: /VMware datastore/ }).check();
    expect(await page.getByRole('dialog').textContent()).toMatch(/Empty.*Active paths: 2 \/ 2/);
    await screenshot(page, 'san-luns');
    await button('Next').click();
    await page.locator('#san-storage').fill('web');
    expect(await button('Erase LUN and add').isEnabled()).toBe(false);
    await page.locator('#san-erase').fill(wwid);
    await screenshot(page, 'san-confirm');
    await pressInDialog(page, 'Erase LUN and add');
    await page.getByRole('row', { name: /web-base/ }).waitFor();
  } catch (cause) {
    throw new Error(`${await page.getByRole('dialog').allTextContents()}\n${problems.join('\n')}`, { cause });
  } finally {
    await screenshot(page, 'san-end').finally(() => browser.close());
  }
  expect(await node.sh('pvs --noheadings --options pv_name --select vg_name=web')).toBe(
    `/dev/mapper/${wwid}`,
  );
});

test('keeps the base storage of a volume group', async () => {
  await expect(node.sh('pvesm remove web-base')).rejects.toThrow("Remove 'web' first");
});

const others = { iscsi: 'iqn.2003-01.org.example:others', nvme: 'nqn.2014-08.org.example:others' };
const activeVolumes = () =>
  node.sh(`udevadm settle
    while systemctl is-active --quiet 'lvm-activate-*'; do sleep 1; done
    dmsetup ls; [ ! -e /proc/mdstat ] || cat /proc/mdstat`);

test("does not write to another host's thin pools and md array in a probe or through a storage", async () => {
  const checksums = () => array.sh('sync; cksum /srv/{iscsi,nvmeof}{5,6}');
  const before = await checksums();
  expect(await node.sh(`pvesm san probe --portal 192.0.2.15:4420 --target ${others.nvme}`)).toContain(
    'other_nvmeof',
  );
  expect(await node.sh('cat /sys/class/nvme/*/subsysnqn')).not.toContain(others.nvme);
  await node.sh(
    `pvesm add nvmeof others-nvme --portals 192.0.2.15 --subsysnqn ${others.nvme} --content none
    pvesm add iscsi others-iscsi --portal 192.0.2.15 --target ${others.iscsi} --content none --managed-multipath 1
    until [ $(dmsetup ls | grep -c '^36001405[56]') = 2 ]; do sleep 5; done`,
    900,
  );
  expect(await activeVolumes()).not.toMatch(/other_|^md/m);
  expect(await checksums()).toBe(before);
});

test('activates a volume group and an md array again that the administrator has activated once', async () => {
  const members = '/dev/mapper/360014056* /dev/disk/by-id/nvme-uuid.*6';
  await node.sh(
    `vgchange --activate y other_nvmeof; mdadm --assemble /dev/md0 ${members}
    until ls /var/lib/ryokan-autoactivate/{vg-other_nvmeof,md-*}; do sleep 5; done`,
    600,
  );
  // LVM activates a group only once per boot, and only on the device number that it saw first. A boot removes both records.
  await node.sh(`vgchange --activate n other_nvmeof; mdadm --stop --scan; rm /run/lvm/{vgs_online/other_*,pvs_online/*}
    udevadm trigger --action add --settle ${members} /dev/mapper/360014055* /dev/disk/by-id/nvme-uuid.*5`);
  const active = await activeVolumes();
  expect(active).toMatch(/other_nvmeof-pool.*\nmd\d+ : /s);
  expect(active).not.toContain('other_iscsi');
  await node.sh(
    'vgchange --activate n other_nvmeof; mdadm --stop --scan; rm /var/lib/ryokan-autoactivate/{vg-other_nvmeof,md-*}',
  );
});

const onBothDisks = (command: string) =>
  node.sh(`for disk in /dev/{iscsi,nvmeof}/vm-200-disk-0; do ${command}; done`);
const verifyDisks = () => onBothDisks("qemu-io -f raw -r -U --nocache -c 'read -P 7 1M 1M' $disk");

/** Reboots the node in an orderly way, and checks that systemd did not have to give up on a storage unit. */
async function reboot(): Promise<void> {
  // The signal makes systemd report its progress on the console.
  await node.restart(`kill -s RTMIN+20 1
    systemd-run --quiet --on-active=5 --timer-property=AccuracySec=1 systemctl reboot`);
  const journal = await node.sh(
    'journalctl --boot -1 --output short-monotonic _PID=1 | grep -EA 999 "Stopping ryokan-guests"',
  );
  expect(journal).toContain('Stopped lvm2-monitor.service');
  expect(journal).not.toMatch(/ryokan-san.*Failed|(?:lvm2-monitor|blk-availability|iscsi).*timed out/);
}

test('keeps waiting for lost paths when the SAN unit stops outside a shutdown', async () => {
  await node.sh('systemctl is-active ryokan-san; systemctl restart ryokan-san');
  expect(await node.sh('cat /sys/class/nvme/*/ctrl_loss_tmo | sort -u')).toBe('off');
});

test('reboots although I/O may wait indefinitely', async () => {
  // The daemon takes over the storages of the tests inside, with their disks and their unlimited timeouts.
  await node.sh(`cd /etc/pve
    for name in storage multipath; do
      { cat $name.cfg; echo; awk -v RS= -v ORS='\\n\\n' '$2 ~ /^(iscsi|nvmeof|360014052)/' /srv/$name.cfg; } >/tmp/merged
      cp /tmp/merged $name.cfg
    done
    grep 'fast-io-fail-tmo -1' storage.cfg; grep 'no-path-retry queue' multipath.cfg
    printf '%s\\n' 'freeze: 1' 'kvm: 0' 'memory: 16' 'onboot: 1' 'startup: down=10' 'vga: none' \\
      'virtio0: iscsi:vm-200-disk-0' 'virtio1: nvmeof:vm-200-disk-0' >qemu-server/200.conf`);
  await onBothDisks("qemu-io -f raw -c 'write -P 7 1M 1M' $disk");
  // The status queries of these storages saturate the emulated CPU, and the daemon must start nevertheless.
  await reboot();
});

test('reconnects after the reboot, and starts a VM whose data is intact', async () => {
  // The daemon gets no request before the VM has opened its disks, so it must have connected by itself.
  await node.sh(
    'until [ $(dmsetup info -c --noheadings -o name,open | grep -c "vm--200.*:1$") = 2 ] && pgrep vm-200; do sleep 5; done',
    900,
  );
  await verifyDisks();
  expect(await node.sh('dmsetup deps -o devname iscsi-vm--200--disk--0')).toContain('(360014052');
  const { luns } = JSON.parse(await node.sh('pvesm san status --output-format json'));
  for (const storage of ['web', 'iscsi', 'nvmeof'])
    expect(luns).toContainEqual(expect.objectContaining({ 'used-by-storage': storage, state: 'optimal' }));
  expect(await node.sh('vgs --noheadings --options vg_name web')).toBe('web');
  await node.sh('until vgs other_iscsi other_nvmeof; do sleep 5; done', 600);
  expect(await activeVolumes()).not.toMatch(/other_|^md/m);
  expect(
    await node.sh('cat /sys/class/iscsi_session/*/initiatorname /sys/class/nvme/*/hostnqn | sort -u'),
  ).toBe('iqn.2003-01.org.example:node\nnqn.2014-08.org.example:node');
});

test('reboots with queued writes while the array is down, and reconnects when it returns', async () => {
  await array.sh(
    "nft 'table ip down { chain input { type filter hook input priority 0; ip saddr 192.0.2.2 drop; }; }'",
  );
  try {
    await onBothDisks(
      `systemd-run --quiet --property=KillMode=none dd if=/dev/zero of=$disk bs=1M seek=1 count=1 oflag=direct
      until grep -q ' [1-9][0-9]*$' /sys/block/$(basename $(realpath $disk))/inflight; do sleep 1; done`,
    );
    await reboot();
    await node.sh('until systemctl is-active --quiet ryokan; do sleep 5; done', 900);
  } finally {
    await array.sh('nft destroy table ip down');
  }
  // No request makes the daemon connect.
  await node.sh('until [ $(vgs --noheadings iscsi nvmeof web | wc -l) = 3 ]; do sleep 10; done', 900);
  await node.sh('lvchange --activate y {iscsi,nvmeof}/vm-200-disk-0');
  await verifyDisks();
});

test('gives each LUN of an existing volume group a multipath entry', async () => {
  const wwids = [5, 6].map((lun) => `36001405${lun}`.padEnd(33, '0'));
  await node.sh(`until [ -e /dev/mapper/${wwids[1]} ]; do sleep 5; done
    wipefs --all /dev/mapper/${wwids[1]}; vgextend other_iscsi /dev/mapper/${wwids[1]}
    pvesm san setup kept --portal 192.0.2.15:3260 --target ${others.iscsi} --wwid ${wwids[0]} --vgname other_iscsi`);
  const entries = await node.sh('cat /etc/pve/multipath.cfg');
  for (const id of wwids) expect(entries).toContain(id);
  expect(await node.sh('lvs --noheadings --options lv_name other_iscsi')).toBe('pool');
});
