/** @module-tag safety */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Answer, DiskSetup } from '../answer/answer.ts';
import type { Disk, Inventory } from '../inventory/inventory.ts';
import { makePlan } from '../plan/make-plan.ts';
import { secretsOf } from '../plan/secrets.ts';
import { type InstallOptions, install } from './install.ts';
import type { Machine } from './machine.ts';

const GiB = 1024 ** 3;
const password = 'correct horse';
const token = '0123456789abcdef0123456789abcdef0123456789abcdef';

const disk = (name: string): Disk => ({
  name,
  sizeBytes: 64 * GiB,
  serial: `serial-${name}`,
  udev: { DEVLINKS: `/dev/disk/by-id/ata-${name}` },
  contents: [],
});

const inventory: Inventory = {
  bootMode: 'bios',
  memoryBytes: 8 * GiB,
  disks: ['sda', 'sdb', 'sdc'].map(disk),
  interfaces: [{ name: 'eno1', mac: '52:54:00:00:00:01', carrier: true, udev: {} }],
  dhcp: { interface: 'eno1', cidr: '192.0.2.10/24', gateway: '192.0.2.1', dns: ['192.0.2.1'] },
};

const ext4: DiskSetup = { filesystem: 'ext4', 'disk-list': ['sda'] };
const mirrors: Record<string, DiskSetup> = {
  md: { filesystem: 'xfs', 'disk-list': ['sda', 'sdb'], md: { raid: 'raid1' } },
  btrfs: { filesystem: 'btrfs', 'disk-list': ['sda', 'sdb'], btrfs: { raid: 'raid1' } },
};
const withZfs: DiskSetup = { ...ext4, 'zfs-data': { 'disk-list': ['sdb'], raid: 'raid0' } };

const answerOf = (setup: DiskSetup): Answer => ({
  global: {
    country: 'jp',
    keyboard: 'jp',
    timezone: 'Asia/Tokyo',
    fqdn: 'pve1.example.com',
    mailto: 'admin@example.com',
    'root-password': password,
  },
  network: { source: 'from-dhcp' },
  'disk-setup': setup,
  'first-boot': { source: 'from-iso' },
  cluster: { address: '192.0.2.10', name: 'home', token },
});

function write(path: string, text = ''): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

interface Scenario {
  readonly bootMode?: Inventory['bootMode'];
  /** The disks that the machine has when the installation starts. */
  readonly disks?: Disk[];
  /** Output of lsblk. */
  readonly devices?: object[];
  readonly failing?: string;
}

/** Prepares an installation into a temporary folder, on a machine that only records the commands. */
function prepare(setup: DiskSetup, { bootMode = 'bios', disks, devices = [], failing }: Scenario = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'install-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [target, pool] = [join(folder, 'target'), join(folder, 'pool')];
  const zfs = ['linux-headers-amd64', 'zfs-dkms', 'zfsutils-linux', 'zfs-zed', 'gcc'];
  for (const name of ['bios/grub-pc', 'uefi/grub-efi-amd64', ...zfs.map((each) => `zfs/${each}`)])
    write(join(pool, `${name}_1_amd64.deb`));
  write(join(target, 'etc/lvm/lvmlocal.conf'));
  write(join(target, 'boot/initrd.img-6'), 'ready');

  const commands: string[] = [];
  const inputs: string[] = [];
  const log: string[] = [];
  const machine: Machine = {
    target,
    pool,
    medium: folder,
    image: 'image',
    probe: async () => ({ ...inventory, disks: disks ?? inventory.disks }),
    run: async (program, args, options) => {
      const command = [program, ...args].join(' ').replaceAll(target, '/target');
      commands.push(command);
      inputs.push(options?.input ?? '');
      if (failing !== undefined && command.includes(failing)) throw new Error('no space');
      const last = args.at(-1) ?? '';
      if (program === 'ssh-keygen') write(`${last}.pub`, 'key\n');
      const stdout = {
        lsblk: JSON.stringify({ blockdevices: devices }),
        cpio: `archive of ${options?.input}`,
        blkid: `uuid-${last.split('/').at(-1)}\n`,
        chroot: args.includes('guid') ? '42\n' : '',
      }[program];
      return { code: 0, stdout: stdout ?? '', stderr: '' };
    },
  };
  const answer = answerOf(setup);
  const plan = makePlan(answer, { ...inventory, bootMode });
  if (!plan.ok) throw new Error(JSON.stringify(plan.problems));
  const secrets = { ...secretsOf(answer), firstBootScript: Buffer.from('#!/bin/sh\n') };
  return {
    start: (checkDisks?: InstallOptions['checkDisks']) =>
      install(plan.value, secrets, () => {}, { machine, checkDisks, log: (line) => log.push(line) }),
    matching: (pattern: RegExp) => commands.filter((command) => pattern.test(command)),
    read: (path: string) => readFileSync(join(target, path), 'utf8'),
    ...{ commands, inputs, log, target, pool },
  };
}

const checkMedium = 'md5sum --check --strict --quiet md5sum.txt';

describe('install', () => {
  it('installs the default layout', async () => {
    const { start, matching, read, target } = prepare(ext4);
    const { machineId } = await start();
    expect(matching(/^sgdisk --clear/)[0]).toMatch(/--new=1:2048:4095 .*--new=2:4096:1052671 .* \/dev\/sda$/);
    expect(matching(/^lvcreate/).map((command) => command.split(' ')[3])).toEqual(['swap', 'root', 'data']);
    expect(read('etc/fstab').split('\n').slice(1, -1)).toEqual([
      '/dev/pve/root / ext4 errors=remount-ro 0 1',
      'UUID=uuid-sda2 /boot/efi vfat umask=0077,nofail 0 2',
      '/dev/pve/swap none swap sw 0 0',
    ]);
    expect(read('etc/lvm/lvmlocal.conf')).toContain('global_filter = ["r|/dev/zd.*|", "r|/dev/rbd.*|"]');
    expect(read('etc/issue.d/ryokan.issue')).toContain('Ryokan is starting');
    expect(read('etc/machine-id')).toBe(`${machineId}\n`);
    expect(readlinkSync(join(target, 'etc/localtime'))).toBe('/usr/share/zoneinfo/Asia/Tokyo');
    expect(matching(/ dpkg /)).toEqual([expect.stringMatching(/--install \S+bios\/grub-pc_1_amd64.deb$/)]);
    expect(matching(/update-initramfs|efibootmgr/)).toEqual([]);
  });

  it('gives each installation its own initiator names', async () => {
    const names: string[] = [];
    for (const _ of [1, 2]) {
      const { start, read } = prepare(ext4);
      await start();
      names.push(read('etc/iscsi/initiatorname.iscsi'), read('etc/nvme/hostnqn'), read('etc/nvme/hostid'));
    }
    expect(new Set(names).size).toBe(6);
  });

  it.each(Object.entries({ ext4, ...mirrors, withZfs }))('names no other disk with %s', async (_, setup) => {
    const { start, commands, inputs } = prepare(setup, { bootMode: 'uefi' });
    await start();
    expect([...commands, ...inputs].join('\n')).not.toContain('sdc');
  });

  it.each<[string, Partial<Disk>]>([
    ['is gone', { name: 'sdz' }],
    ['has another serial number', { serial: 'other' }],
    ['has another size', { sizeBytes: 65 * GiB }],
    ['has another link', { udev: { DEVLINKS: '/dev/disk/by-id/ata-other' } }],
    ['has got a file system', { contents: [{ type: 'ext4' }] }],
    ['has been mounted', { unavailable: 'mounted' }],
  ])('writes nothing if the second disk %s', async (_, change) => {
    const { start, commands } = prepare(withZfs, { disks: [disk('sda'), { ...disk('sdb'), ...change }] });
    await expect(start()).rejects.toThrow(/\/dev\/sdb .* Nothing was written/);
    expect(commands).toEqual([checkMedium]);
  });

  it('writes nothing if a disk with a volume group of the planned name has appeared', async () => {
    const late = { ...disk('sdz'), contents: [{ type: 'LVM2_member', name: 'pve' }] };
    const { start, commands } = prepare(ext4, { disks: [disk('sda'), late] });
    await expect(start()).rejects.toThrow(/'pve' has appeared on sdz .* Nothing was written/);
    expect(commands).toEqual([checkMedium]);
  });

  it('writes nothing if the caller refuses the disks that the machine has now', async () => {
    const { start, commands } = prepare(ext4, { disks: [disk('sda'), disk('sdz')] });
    const refuse = (disks: readonly Disk[]) => {
      throw new Error(`refused ${disks.at(-1)?.name}`);
    };
    await expect(start(refuse)).rejects.toThrow('refused sdz');
    expect(commands).toEqual([checkMedium]);
  });

  it('writes nothing if the medium is damaged', async () => {
    const { start, commands } = prepare(ext4, { failing: 'md5sum' });
    await expect(start()).rejects.toThrow(/medium is damaged.* Nothing was written/);
    expect(commands).toEqual([checkMedium]);
  });

  it('writes nothing if the medium lacks a package', async () => {
    const { start, commands, pool } = prepare(ext4);
    rmSync(join(pool, 'bios'), { recursive: true });
    await expect(start()).rejects.toThrow('lacks the package grub-pc');
    expect(commands).toEqual([checkMedium, 'dpkg-query --status grub-pc']);
  });

  it('stops old volumes and arrays from the top down before it erases their partition', async () => {
    const device = (name: string, type: string, ...children: object[]) => ({ name, type, children });
    const pool = device('/dev/mapper/pool', 'lvm');
    const parts = ['meta', 'data'].map((name) => device(`/dev/mapper/${name}`, 'lvm', pool));
    const devices = [
      device('/dev/sda', 'disk', device('/dev/sda1', 'part', device('/dev/md127', 'raid1', ...parts))),
    ];
    const { start, matching } = prepare(ext4, { devices });
    await start();
    expect(matching(/^(?:dmsetup|mdadm|wipefs)/).slice(0, 5)).toEqual([
      ...['pool', 'meta', 'data'].map((name) => `dmsetup remove --retry /dev/mapper/${name}`),
      'mdadm --stop /dev/md127',
      'wipefs --all /dev/sda1',
    ]);
  });

  it.each(Object.entries(mirrors))('makes both disks of the %s mirror bootable', async (_, setup) => {
    const bios = prepare(setup);
    await bios.start();
    expect(bios.inputs.join('')).toContain('multiselect /dev/disk/by-id/ata-sda, /dev/disk/by-id/ata-sdb\n');
    const uefi = prepare(setup, { bootMode: 'uefi' });
    await uefi.start();
    expect(uefi.read('etc/ryokan/boot-partitions')).toBe('uuid-sda2\nuuid-sdb2\n');
    expect(uefi.matching(/grub-install --target=i386-pc/)).toHaveLength(2);
    expect(uefi.matching(/^efibootmgr/)).toHaveLength(2);
  });

  it.each([
    ['a btrfs mirror', mirrors.btrfs ?? ext4, 1],
    ['ext4', ext4, 0],
  ])('replaces grub-probe only where a missing disk makes it fail: %s', async (_, setup, count) => {
    const { start, matching } = prepare(setup);
    await start();
    expect(matching(/dpkg-divert .* \/usr\/sbin\/grub-probe$/)).toHaveLength(count);
  });

  it('erases the contents of an earlier array before it creates the volume group', async () => {
    const { start, matching } = prepare(mirrors.md ?? ext4);
    await start();
    const programs = matching(/\/dev\/md\/system/).map((command) => command.split(' ')[0]);
    expect(programs.slice(0, 5)).toEqual(['mdadm', 'udevadm', 'wipefs', 'dd', 'vgcreate']);
  });

  it.each([
    ['the configuration of an md mirror', mirrors.md ?? ext4, /etc\/mdadm\/mdadm\.conf\n/],
    [
      'the pinned interface names',
      ext4,
      /etc\/systemd\netc\/systemd\/network\n(\S+\/50-ryokan-\w+\.link\n)+$/,
    ],
  ])('appends %s to the ready initramfs', async (_, setup, files) => {
    const { start, target } = prepare(setup);
    await start();
    const appended = readFileSync(join(target, 'boot/initrd.img-6')).subarray('ready'.length);
    expect(String(gunzipSync(appended))).toMatch(files);
  });

  it('exports the ZFS pool and leaves its GUID for the first boot', async () => {
    const { start, matching, read } = prepare(withZfs);
    await start();
    expect(matching(/ dpkg /)[0]).toContain('zfs/gcc_');
    expect(matching(/ zpool /).at(-1)).toBe('chroot /target zpool export rpool');
    expect(read('var/lib/ryokan-installer/first-boot.json')).toContain('"zfsPoolGuid":"42"');
  });

  it('forbids services only while it installs packages', async () => {
    const interrupted = prepare(withZfs, { failing: ' dpkg ' });
    await expect(interrupted.start()).rejects.toThrow('no space');
    expect(interrupted.read('usr/sbin/policy-rc.d')).toContain('exit 101');
    const { start, target } = prepare(withZfs);
    await start();
    expect(existsSync(join(target, 'usr/sbin/policy-rc.d'))).toBe(false);
  });

  it('keeps secrets out of the log and the arguments, and the token in a private file', async () => {
    const { start, commands, inputs, log, target } = prepare(ext4);
    await start();
    expect(inputs).toContain(`root:${password}\n`);
    expect([...commands, ...log].join('\n')).not.toMatch(new RegExp(`${password}|${token}`));
    expect(statSync(join(target, 'var/lib/ryokan-installer/first-boot.json')).mode & 0o777).toBe(0o600);
  });

  it('marks the disk as installed only after it is unmounted', async () => {
    const { start, commands } = prepare(ext4);
    await start();
    expect(commands.slice(-2)).toEqual([
      'umount --recursive /target',
      'sgdisk --change-name=3:ryokan-system /dev/sda',
    ]);
  });

  it.each(['-percentage', ' dpkg ', 'update-grub', 'sync --file-system'])(
    'unmounts and leaves the disk unmarked if "%s" fails',
    async (failing) => {
      const { start, commands, matching } = prepare(ext4, { failing });
      await expect(start()).rejects.toThrow(/^the step ".+" failed: no space$/);
      expect(commands.at(-1)).toBe('umount --recursive /target');
      expect(matching(/ryokan-system/)).toEqual([]);
    },
  );

  it('succeeds if the firmware refuses a boot entry', async () => {
    const { start, log } = prepare(ext4, { bootMode: 'uefi', failing: 'efibootmgr' });
    await start();
    expect(log).toContain('warning: no space');
  });
});
