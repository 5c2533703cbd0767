import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { accepted, refusalOf, sampleDisk, sampleInventory } from '../testing/machines.fixture.ts';
import type { DiskContent } from './inventory.ts';
import { parseInventory } from './parse.ts';
import { hardwareArguments } from './probe.ts';
import { type Device, readContents, toDisk } from './probe-disks.ts';
import { leaseOf } from './probe-network.ts';
import { parseUdev } from './udev.ts';

describe('toDisk', () => {
  const udev = parseUdev([
    'P: /devices/x/block/sda',
    'E: DEVPATH=/devices/x/block/sda',
    'E: SUBSYSTEM=block',
    'E: ID_MODEL=a=b',
  ]);
  const withPartition = (more: Partial<Device>, found?: DiskContent[]) => {
    const children = [{ path: '/dev/sda1', type: 'part', size: 10, ...more }];
    const signatures = new Map<string, DiskContent[]>([['/dev/sda', []]]);
    if (found) signatures.set('/dev/sda1', found);
    return toDisk({ path: '/dev/sda', type: 'disk', size: 20, children }, signatures, udev);
  };

  it('does not take a bare or unreadable partition for empty', () => {
    expect(withPartition({}, [])).toMatchObject({
      contents: [{ type: 'partition' }],
      udev: { ID_MODEL: 'a=b' },
    });
    expect(withPartition({}).contents).toMatchObject([{ type: 'unreadable' }]);
  });

  it('does not report a partition table that the kernel has read as unknown data', () => {
    const children = [{ path: '/dev/sda1', type: 'part', size: 10 }];
    const signatures = new Map([
      ['/dev/sda', [{ type: 'data' }]],
      ['/dev/sda1', [{ type: 'ext4' }]],
    ]);
    const { contents } = toDisk({ path: '/dev/sda', type: 'disk', size: 20, children }, signatures, udev);
    expect(contents).toMatchObject([{ type: 'ext4' }]);
  });

  it('recognizes the medium by its mount, by its label and by the label of the answer', () => {
    const stacked = { path: '/dev/mapper/iso', type: 'dm', size: 1, mountpoints: ['/run/live/medium'] };
    const media = [
      withPartition({ children: [stacked] }, []),
      withPartition({}, [{ type: 'iso9660', name: 'RYOKAN_0_1' }]),
      withPartition({}, [{ type: 'vfat', name: 'PROXMOX-AIS' }]),
    ];
    expect(media.map(({ unavailable }) => unavailable)).toEqual(['medium', 'medium', 'medium']);
    expect(withPartition({ mountpoints: ['/mnt'] }, []).unavailable).toBe('mounted');
    expect(
      withPartition({ mountpoints: [null] }, [{ type: 'iso9660', name: 'Other' }]).unavailable,
    ).toBeUndefined();
  });

  it('recognizes only a complete installation', () => {
    expect(withPartition({ partlabel: 'ryokan-system', partuuid: 'id' }, []).installation).toBe('id');
    expect(
      withPartition({ partlabel: 'ryokan-incomplete', partuuid: 'id' }, []).installation,
    ).toBeUndefined();
  });
});

it('finds the volume group on a member of an md array that is not assembled', async () => {
  const image = Buffer.alloc(8 * 1024 ** 2);
  const dataOffset = 5 * 1024 ** 2;
  const superblock = image.subarray(4096, 4096 + 256);
  superblock.writeUInt32LE(0xa92b4efc, 0);
  superblock.writeUInt32LE(1, 4);
  superblock.write('old:system', 32);
  superblock.writeUInt32LE(dataOffset / 512, 128);
  superblock.writeUInt32LE(4096 / 512, 144);
  let sum = 0;
  for (let offset = 0; offset < superblock.length; offset += 4) sum += superblock.readUInt32LE(offset);
  superblock.writeUInt32LE((sum % 2 ** 32) + Math.floor(sum / 2 ** 32), 216);
  const metadata = image.subarray(dataOffset + 4096);
  metadata.write(' LVM2 x[5A%r0N*>', 4);
  metadata.writeUInt32LE(512, 40);
  metadata.write('pve {', 512);
  const folder = mkdtempSync(join(tmpdir(), 'probe-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'member'), image);

  expect(await readContents(join(folder, 'member'))).toEqual([
    { type: 'linux_raid_member', name: 'old:system' },
    { type: 'LVM2_member', name: 'pve' },
  ]);
});

describe('a disk on which the kernel finds no partitions', () => {
  /** Returns the contents of a disk with a protective MBR and `parts` at their offsets. */
  async function contentsWith(parts: Record<number, string>) {
    const image = Buffer.alloc(8 * 1024 ** 2);
    image.write('00000200eeffffff01000000ff3f0000', 446, 'hex');
    image.write('55aa', 510, 'hex');
    for (const [offset, text] of Object.entries(parts)) image.write(text, Number(offset));
    const folder = mkdtempSync(join(tmpdir(), 'probe-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const path = join(folder, 'disk');
    writeFileSync(path, image);
    const signatures = new Map([[path, await readContents(path)]]);
    return toDisk({ path, type: 'disk', size: image.length }, signatures, new Map()).contents;
  }

  it.each<[string, Record<number, string>]>([
    ['was written for another sector size', { 4096: 'EFI PART', 8192: 'entry' }],
    ['has lost its header', { 1024: 'entry' }],
    ['was written over existing data', { 512: 'EFI PART', [1024 ** 2]: 'data' }],
  ])('is not empty if its GPT %s', async (_, parts) =>
    expect(await contentsWith(parts)).toMatchObject([{ type: 'data' }]),
  );

  it.each([512, 4096])('is empty if it has only a GPT header at byte %i', async (offset) =>
    expect(await contentsWith({ [offset]: 'EFI PART' })).toEqual([]),
  );
});

it('keeps the kernel arguments for the hardware, but not those of the live system', () => {
  const live = 'BOOT_IMAGE=/live/vmlinuz boot=live systemd.unit=a.target quiet ryokan.installer=auto';
  const added = [
    'nomodeset',
    'libata.force=noncq',
    'nvme_core.default_ps_max_latency_us=0',
    'module_blacklist=a',
  ];
  expect(hardwareArguments(`${live} ${added.join(' ')}\n`)).toEqual(added);
});

describe('leaseOf', () => {
  const link = (ifname: string, local: string, more = {}) => {
    const [family, prefixlen] = local.includes(':') ? ['inet6', 64] : ['inet', 24];
    const address = { family, local, prefixlen, scope: 'global', dynamic: true, ...more };
    return { ifname, link_type: 'ether', flags: [], addr_info: [address] };
  };
  const state = { defaultRoutes: [{ dev: 'eno2', gateway: '192.0.2.1' }], resolvConf: '', leases: '' };

  it('takes the interface with the default route and its latest lease', () => {
    const lease = (name: string) =>
      `lease {\n fixed-address 192.0.2.5;\n option domain-name-servers 192.0.2.2,192.0.2.3;\n option host-name "${name}";\n option domain-name "example.com";\n}\n`;
    const links = [link('eno1', '198.51.100.5'), link('eno2', '192.0.2.5')];
    expect(leaseOf({ ...state, links, leases: lease('old') + lease('new') })).toEqual({
      interface: 'eno2',
      cidr: '192.0.2.5/24',
      gateway: '192.0.2.1',
      dns: ['192.0.2.2', '192.0.2.3'],
      hostname: 'new',
      domain: 'example.com',
    });
  });

  it('takes an infinite lease, whose address the kernel does not mark as dynamic', () => {
    const links = [link('eno2', '192.0.2.5', { dynamic: undefined })];
    const lease = (seconds: number) =>
      `lease {\n  fixed-address 192.0.2.5;\n  option dhcp-lease-time ${seconds};\n}\n`;
    expect(leaseOf({ ...state, links, leases: lease(2 ** 32 - 1) })?.cidr).toBe('192.0.2.5/24');
    expect(leaseOf({ ...state, links, leases: lease(3600) })).toBeUndefined();
  });

  it('reports a link-local DNS server without its interface', () => {
    const links = [link('eno2', '2001:db8::5')];
    expect(leaseOf({ ...state, links, resolvConf: 'nameserver fe80::1%eno2\n' })?.dns).toEqual(['fe80::1']);
  });

  it('takes an IPv6 address, but neither a temporary nor a static one', () => {
    const links = [
      link('eno1', '2001:db8::9', { temporary: true }),
      link('eno2', '192.0.2.5', { dynamic: false }),
    ];
    expect(leaseOf({ ...state, links })).toBeUndefined();
    expect(leaseOf({ ...state, links: [...links, link('eno3', '2001:db8::5')] })?.cidr).toBe(
      '2001:db8::5/64',
    );
  });
});

it('reads an inventory file, and refuses one that does not say what is on a disk', () => {
  const parse = (value: unknown) => parseInventory(Buffer.from(JSON.stringify(value)));
  expect(accepted(parse(sampleInventory()))).toEqual(sampleInventory());
  const disks = [{ ...sampleDisk('sda'), contents: undefined }];
  expect(refusalOf(parse({ ...sampleInventory(), disks }))).toBe('disks.contents: A value is required.');
});
