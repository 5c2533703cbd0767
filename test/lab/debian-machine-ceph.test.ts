/**
 * Tests OSDs on block devices with Debian 13's Ceph, LVM, dm-crypt, udev and systemd, in an emulated machine.
 * The other tests of Ceph run on lab nodes, which have none of these.
 */
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { labTuning } from '../../packages/server/src/ceph/lab-tuning.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { DebianMachine, diskPath } from '../support/lab/debian-machine.ts';
import { waitFor } from '../support/node/wait.ts';

let machine: DebianMachine;
const node = '/nodes/machine13';
const osd = `${node}/ceph/osd`;
const timeoutSeconds = 3600;
const timeout = 2 * timeoutSeconds * 1000;

beforeAll(async () => {
  machine = await DebianMachine.boot(testCacheDir(), { first: 6, split: 12, spare: 6, parted: 4, log: 2 });
}, 3_600_000);
afterAll(() => machine?.remove());
// The machine's disks are discarded, so its logs are the only evidence of a failure.
beforeEach(({ onTestFailed }) =>
  onTestFailed(async () => {
    const logs =
      'lsblk; journalctl -n 400 | grep -v qemu-ga | tail -n 60; tail -n 20 /var/log/ceph/*.log; true';
    console.error(await machine.run(logs).catch(String));
  }),
);

const shell = (script: string) => machine.run(`set -e\n${script}`, timeoutSeconds);
const get = async <T>(request: string): Promise<T> =>
  JSON.parse(await shell(`pvesh get ${request} --output-format json`));
const eventually = <T>(what: string, check: () => Promise<T>) =>
  waitFor(() => check().catch(() => undefined), { timeout: timeoutSeconds, every: 30_000, what });

interface DiskRow {
  readonly devpath: string;
  readonly serial: string;
  readonly used?: string;
  readonly 'osdid-list': number[] | null;
}

async function disks(): Promise<Record<string, DiskRow | undefined>> {
  const rows = await get<DiskRow[]>(`${node}/disks/list --skipsmart 1`);
  return Object.fromEntries(rows.map((row) => [row.serial, row]));
}

/** The lab's settings that save memory and CPU time. Its short timeouts would not suit an emulated CPU. */
const settings = [
  ...Object.entries(labTuning)
    .filter(([key]) =>
      /^(?:bluestore|osd_op|osd_memory|osd_pool|ms_|mgr_\w+_modules|paxos)|_sleep_/.test(key),
    )
    .map(([key, value]) => `${key} = "${value}"`),
  ...['osd_crush_chooseleaf_type = 0', 'osd_pool_default_size = 2', 'osd_pool_default_min_size = 1'],
  ...['osd_heartbeat_grace = 300', 'mon_mgr_beacon_grace = 600'],
];

test(
  'sets up a monitor and a manager as systemd units',
  async () => {
    // One call of `ceph` takes longer on an emulated CPU than a node normally waits, and periodic calls would
    // take most of that CPU. Each context switch empties QEMU's caches, so the time slices are long.
    await shell(`systemctl is-system-running --wait || true
systemctl mask --now --no-reload etcd ceph-crash
echo 'w /sys/kernel/debug/sched/base_slice_ns - - - - 30000000' >/etc/tmpfiles.d/slice.conf
systemd-tmpfiles --create slice.conf
mkdir -p /etc/systemd/system/ryokan.service.d
printf '[Service]\\nEnvironment=RYOKAN_STORAGE_PATIENCE=150 RYOKAN_HEALTH_ROUNDS=0\\n' >/etc/systemd/system/ryokan.service.d/slow.conf
dpkg --install /packages/repository/ryokan*.deb`);
    await shell(`pveceph init --network 10.0.2.0/24
cat >>/etc/pve/ceph.conf <<'END'
[global]
${settings.join('\n')}
END`);
    await shell('pveceph mon create');
    expect(await shell('systemctl is-active ceph-mon@machine13 ceph-mgr@machine13')).toBe('active\nactive');
  },
  timeout,
);

test(
  'creates an encrypted OSD with its database in a new partition and its log on another disk',
  async () => {
    // The mounted partition keeps the kernel from rereading the table, as on a boot disk.
    await shell(`sgdisk --new=1:0:+64M ${diskPath('parted')}
udevadm settle
mkfs.ext4 -q ${diskPath('parted')}-part1
mount ${diskPath('parted')}-part1 /mnt
echo kept >/mnt/file`);
    const log = await shell(`pveceph osd create ${diskPath('first')} --encrypted 1 --crush-device-class nvme \
  --db_dev ${diskPath('parted')} --db_dev_size 1 --wal_dev ${diskPath('log')} --wal_dev_size 0.5`);
    expect(log).toContain('created osd.0');
    expect(log).not.toMatch(/AQ[A-Za-z0-9+/]{36}==/);
    expect(await shell('lsblk --noheadings --output TYPE | grep -c crypt')).toBe('3');
    const used = { 'osdid-list': [0] };
    const listed = await disks();
    expect(listed).toMatchObject({ first: used, parted: used, log: used });
    expect(await shell(`! pvesh set ${node}/disks/wipedisk --disk ${listed.log?.devpath}`)).toContain(
      'Ceph osd.0',
    );
    expect(await get(`${osd}/0/lv-info --type db`)).toMatchObject({ lv_size: 2 ** 30 });
    expect(await get(`${osd}/0/metadata`)).toMatchObject({
      osd: { encrypted: 1, pid: Number(await shell('systemctl show --value -p MainPID ceph-osd@0')) },
      devices: [{ device: 'block' }, { device: 'db' }, { device: 'wal' }],
    });
  },
  timeout,
);

test(
  'divides a disk between two OSDs',
  async () => {
    // An empty partition table counts as unused.
    await shell(`sgdisk --clear ${diskPath('split')}
udevadm settle`);
    await shell(`pveceph osd create ${diskPath('split')} --osds-per-device 2`);
    expect((await disks()).split?.['osdid-list']?.sort()).toEqual([1, 2]);
    await shell(
      'ceph osd pool create data 8 --autoscale-mode off && echo precious | rados -p data put record -',
    );
  },
  timeout,
);

test(
  'starts all OSDs after a reboot without Ryokan',
  async () => {
    await shell('systemctl disable ryokan');
    await machine.reboot();
    await eventually('all OSDs', async () => {
      const running = await shell('systemctl is-active ceph-osd@0 ceph-osd@1 ceph-osd@2');
      return running === 'active\nactive\nactive' && (await shell('ceph osd stat')).includes('3 up');
    });
    expect(await shell('rados -p data get record -')).toBe('precious');
    // Images need the object classes, which Debian 13 loads from a path relative to the OSD's working directory.
    expect(await shell('rbd create --size 1 data/image\nrbd ls data')).toBe('image');
    expect(await shell('systemctl is-active ryokan || true')).toBe('inactive');
    await shell('systemctl enable --now ryokan');
    await eventually('the node', () => get('/version'));
  },
  timeout,
);

test(
  'replaces a disk that has disappeared with an OSD of the same layout',
  async () => {
    await machine.unplugDisk('first');
    // An idle OSD notices the loss only at its next write.
    await shell('systemctl stop ceph-osd@0 || true');
    await shell(`pveceph osd replace 0 ${diskPath('spare')}`);
    const used = { 'osdid-list': [3] };
    expect(await disks()).toMatchObject({ spare: used, parted: used, log: used });
    expect(await shell('lsblk --noheadings --output TYPE | grep -c crypt')).toBe('3');
    // These are the three volumes of the new OSD with their encryption, and the two halves of the divided disk.
    expect(await shell('dmsetup ls | wc -l')).toBe('8');
    expect(await shell('ceph osd crush get-device-class 3')).toBe('nvme');
    expect(await shell('ls /etc/systemd/system/multi-user.target.wants /var/lib/ceph/osd')).not.toMatch(
      /lvm-0-|ceph-0/,
    );
    expect(await shell('rados -p data get record -')).toBe('precious');
  },
  timeout,
);

test(
  'frees the disks of a destroyed OSD and keeps the other partitions',
  async () => {
    await shell('ceph osd out 3');
    await eventually('osd.3 to be empty', () => shell('ceph osd safe-to-destroy 3 && echo safe'));
    await shell('pveceph stop --service osd.3');
    await eventually('osd.3 to be down', async () => (await shell('ceph osd stat')).includes('2 up'));
    await shell('pveceph osd destroy 3 --cleanup 1');
    const { spare, log, split } = await disks();
    expect([spare?.used, log?.used, split?.used]).toEqual([undefined, undefined, 'LVM']);
    expect(await shell(`lsblk --noheadings --output TYPE ${diskPath('parted')}`)).toBe('disk\npart');
    expect(await shell(`mount ${diskPath('parted')}-part1 /mnt && cat /mnt/file`)).toBe('kept');
  },
  timeout,
);
