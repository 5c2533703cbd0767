import { definitionsIn } from '@ryokan/server/network/host/definition.ts';
import { InterfacesFile } from '@ryokan/server/network/interfaces-file.ts';
import { describe, expect, it } from 'vitest';
import type { Answer, DiskSetup } from '../answer/answer.ts';
import type { Inventory } from '../inventory/inventory.ts';
import {
  accepted,
  refusalOf,
  sampleAnswer,
  sampleDisk,
  sampleInterface,
  sampleInventory,
} from '../testing/machines.fixture.ts';
import { makePlan } from './make-plan.ts';
import type { Plan } from './plan.ts';
import { summarize } from './summary.ts';
import { GiB } from './volume-sizes.ts';

const onDisks = (setup: Partial<DiskSetup>, machine: Partial<Inventory> = {}) =>
  makePlan(sampleAnswer({ 'disk-list': ['sda'], ...setup }), sampleInventory(machine));
const withTables = (tables: Partial<Answer>, machine: Partial<Inventory> = {}) =>
  makePlan(sampleAnswer(undefined, tables), sampleInventory(machine));
const fileOf = (plan: Plan, path: string) => plan.files.find((file) => file.path === path)?.content ?? '';
const storageIds = (plan: Plan) => plan.storages.map(({ id }) => id);

describe('disk layout', () => {
  it.each([
    [8, {}, [1, 6.5, undefined]],
    [32, {}, [4, 13.7, 11.7]],
    [500, {}, [8, 96, 371.4]],
    [500, { hdsize: 100, swapsize: 0, maxroot: 20, minfree: 0 }, [20, 77.5]],
    [500, { maxvz: 0 }, [8, 96, undefined]],
  ])('sizes the volumes on %d GiB with %j', (size, lvm, expected) => {
    const { volumeGroup } = accepted(onDisks({ lvm }, { disks: [sampleDisk('sda', size)] }));
    const sizes = [...(volumeGroup?.volumes ?? []), volumeGroup?.thinPool].map(
      (volume) => volume && Number((volume.sizeBytes / GiB).toFixed(1)),
    );
    expect(sizes).toEqual(expected);
  });

  it('stores guests in local-lvm, or in local if there is no thin pool', () => {
    expect(storageIds(accepted(onDisks({})))).toEqual(['local', 'local-lvm']);
    const { storages } = accepted(onDisks({ lvm: { maxvz: 0 } }));
    expect(storages).toMatchObject([
      { id: 'local', options: { content: expect.stringContaining('rootdir') } },
    ]);
  });

  it('gives the members of an md mirror equal partitions and an ESP each', () => {
    const disks = [sampleDisk('nvme0n1', 500), sampleDisk('sda', 480)];
    const plan = accepted(onDisks({ 'disk-list': ['nvme0n1', 'sda'], md: { raid: 'raid1' } }, { disks }));
    expect(plan.mirror?.members).toEqual(['/dev/nvme0n1p3', '/dev/sda3']);
    expect(plan.volumeGroup?.device).toBe(plan.mirror?.path);
    expect(new Set(plan.disks.map(({ partitions }) => partitions[2]?.sizeBytes)).size).toBe(1);
    expect(plan.fileSystems.filter(({ type }) => type === 'vfat')).toHaveLength(2);
  });

  it('lets a btrfs mirror mount without one of its disks', () => {
    const plan = accepted(
      onDisks({ filesystem: 'btrfs', 'disk-list': ['sda', 'sdb'], btrfs: { raid: 'raid1' } }),
    );
    expect(plan.fileSystems[0]?.mountOptions).toContain('degraded');
    expect(plan.boot.kernelArguments).toContain('rootflags=degraded');
    expect(storageIds(plan)).toEqual(['local', 'local-btrfs']);
  });

  it('builds a ZFS pool from the disks that the system leaves', () => {
    const plan = accepted(onDisks({ 'zfs-data': { raid: 'raid10', filter: { ID_MODEL: 'Acme*' } } }));
    expect(plan.zfsPool?.vdevs.join(' ').replaceAll('/dev/disk/by-id/ata-Acme_SSD_S-', '')).toBe(
      'mirror sdb sdc mirror sdd sde',
    );
    expect(plan.packages).toEqual(expect.arrayContaining(['zfs-dkms', 'linux-headers-amd64']));
    expect(storageIds(plan)).toContain('local-zfs');
  });

  it('avoids the name of a volume group on a disk that is kept', () => {
    const disks = [
      sampleDisk('sda'),
      sampleDisk('sdb', 500, { contents: [{ type: 'LVM2_member', name: 'pve' }] }),
    ];
    expect(accepted(onDisks({}, { disks })).storages[1]?.options.vgname).toBe('pve1');
    expect(accepted(onDisks({ 'disk-list': ['sdb'] }, { disks })).volumeGroup?.name).toBe('pve');
  });

  it.each<[Partial<DiskSetup>, Partial<Inventory>, RegExp]>([
    [{}, { disks: [sampleDisk('sda', 4)] }, /needs 4.00 GiB/],
    [{ lvm: { minfree: 600 } }, {}, /^disk-setup.lvm.minfree/],
    [{ lvm: { swapsize: 300 } }, {}, /half of the disk/],
    [{}, { bootMode: 'bios', disks: [sampleDisk('sda', 500, { sectorBytes: 4096 })] }, /UEFI mode/],
    [{ 'zfs-data': { raid: 'raid0', 'disk-list': ['sdb'] } }, { secureBoot: true }, /Secure Boot/],
    [{ 'zfs-data': { raid: 'raid0', 'disk-list': ['sda'] } }, {}, /selected twice/],
  ])('refuses %j on %j', (setup, machine, cause) =>
    expect(refusalOf(onDisks(setup, machine))).toMatch(cause),
  );
});

describe('network', () => {
  const fixed = {
    source: 'from-answer',
    cidr: '192.0.2.5/24',
    gateway: '192.0.2.1',
    dns: '192.0.2.1',
  } as const;
  const definitions = (plan: Plan) =>
    definitionsIn(InterfacesFile.parse(fileOf(plan, '/etc/network/interfaces')));

  it('makes the DHCP lease static on vmbr0 and pins the current names', () => {
    const plan = accepted(withTables({}));
    expect(definitions(plan)).toContainEqual(
      expect.objectContaining({ cidr: '192.0.2.20/24', bridge_ports: 'eno2' }),
    );
    expect(fileOf(plan, '/etc/systemd/network/50-ryokan-eno1.link')).toContain(
      'MACAddress=52:54:00:00:00:a1',
    );
    expect(fileOf(plan, '/etc/hosts')).toContain('192.0.2.20 node1.example.com node1');
  });

  it('uses the pinned names in a bond below a VLAN', () => {
    const members = ['52:54:00:00:00:A1', '52-54-00-00-00-a2'];
    const plan = accepted(
      withTables({
        network: {
          ...fixed,
          bond: { members, mode: 'active-backup', 'primary-interface': members[1] },
          vlan: { vid: 20 },
          'interface-name-pinning': { enabled: true, mapping: { '52:54:00:00:00:A2': 'nic0' } },
        },
      }),
    );
    expect(definitions(plan)).toContainEqual(
      expect.objectContaining({ slaves: 'nic1 nic0', 'bond-primary': 'nic0' }),
    );
    expect(fileOf(plan, '/etc/network/interfaces')).toContain(
      'iface vmbr0.20 inet static\n\taddress 192.0.2.5/24',
    );
  });

  it('warns if the address from DHCP belongs to an interface outside the bond', () => {
    const interfaces = [1, 2, 3].map((number) => sampleInterface(number));
    const warningsFor = (...numbers: number[]) => {
      const bond = { members: numbers.map((n) => sampleInterface(n).mac), mode: 'active-backup' } as const;
      return accepted(withTables({ network: { source: 'from-dhcp', bond } }, { interfaces })).warnings;
    };
    expect(warningsFor(1, 3)[0]?.text.en).toMatch(/eno2, which is not a member/);
    expect(warningsFor(1, 2)).toEqual([]);
  });

  it('prefers a matching interface that has a link, and does not pin a random address', () => {
    const interfaces = [sampleInterface(1, { carrier: false }), sampleInterface(2, { randomMac: true })];
    const plan = accepted(
      withTables({ network: { ...fixed, filter: { INTERFACE: 'eno*' } } }, { interfaces }),
    );
    expect(plan.network.ports).toMatchObject([{ name: 'eno2' }]);
    expect(fileOf(plan, '/etc/systemd/network/50-ryokan-eno2.link')).toBe('');
  });

  it.each(['n2', 'n2.dhcp.example'])('prefers the domain of the answer for the DHCP name %s', (hostname) => {
    const global = { ...sampleAnswer().global, fqdn: { domain: 'example.org' } };
    const lease = sampleInventory().dhcp;
    const dhcp = lease && { ...lease, hostname, domain: 'dhcp.example' };
    expect(accepted(withTables({ global }, { dhcp })).system.fqdn).toBe('n2.example.org');
  });

  it('takes the host name from DHCP, and never invents a name or an address', () => {
    const global = { ...sampleAnswer().global, fqdn: { domain: 'example.org' } };
    expect(accepted(withTables({ global })).system.fqdn).toBe('n2.example.org');
    expect(refusalOf(withTables({ global }, { dhcp: undefined }))).toMatch(
      /^global.fqdn: .*\nnetwork.source: /,
    );
  });
});

it('lets one answer create the cluster on one machine and join it on the others, without the secrets', () => {
  const token = 'x'.repeat(32);
  const planFor = (address: string) => accepted(withTables({ cluster: { name: 'home', address, token } }));
  expect(planFor('192.0.2.20').cluster).toMatchObject({ action: 'create', name: 'home', nodes: 3 });
  expect(planFor('192.0.2.10').cluster).toMatchObject({ action: 'join-new', address: '192.0.2.10' });
  expect(JSON.stringify(planFor('192.0.2.10'))).not.toMatch(/xxxx|correct horse/);
});

it('does not offer the disks of the first node to nodes that may have another layout', () => {
  const cluster = { name: 'home', address: '192.0.2.20', token: 'x'.repeat(32) };
  const { storages, system } = accepted(withTables({ cluster }));
  expect(storages.map(({ id, options }) => [id, options.nodes])).toEqual([
    ['local', undefined],
    ['local-lvm', system.hostname],
  ]);
});

it('carries over a serial console and points out missing virtualization', () => {
  const cpu = { vendor: 'amd', virtualization: false } as const;
  const plan = accepted(onDisks({}, { cpu, kernelArguments: ['console=ttyS1,9600n8', 'video=$(x)'] }));
  expect(plan.boot).toMatchObject({
    kernelArguments: ['console=ttyS1,9600n8'],
    serial: { unit: 1, speed: 9600 },
  });
  expect(plan.warnings[0]?.text.en).toContain('AMD-V');
});

it('summarizes the erased disks first, with model, serial number and contents', () => {
  const disks = [sampleDisk('sda', 500, { contents: [{ type: 'ntfs', name: 'Photos' }] })];
  expect(summarize(accepted(onDisks({}, { disks })))[0]?.en).toBe(
    'Erase: sda (Acme SSD, S-sda, 500.00 GiB; ntfs "Photos")',
  );
});

describe('IPv6', () => {
  it.each([
    [['fe80::1'], ['network.dns']],
    [['fe80::1', '2001:db8::1'], []],
  ])('with the DNS servers %j, warns about %j', (dns, fields) => {
    const dhcp = { interface: 'eno1', cidr: '2001:db8::5/64', gateway: 'fe80::1', dns };
    expect(accepted(withTables({}, { dhcp })).warnings.map(({ field }) => field)).toEqual(fields);
  });

  it('refuses an IPv4 cluster if the only address is from a router advertisement', () => {
    const dhcp = { interface: 'eno1', cidr: '2001:db8::5/64' };
    const planFor = (address: string) =>
      withTables({ cluster: { name: 'home', address, token: 'a'.repeat(48) } }, { dhcp });
    expect(refusalOf(planFor('192.0.2.20'))).toContain('no IPv4 address');
    expect(planFor('2001:db8::6').ok).toBe(true);
  });
});

it.each([
  ['de', 'XKBLAYOUT="de"\nXKBVARIANT="nodeadkeys"\nXKBOPTIONS=""'],
  ['mk', 'XKBLAYOUT="us,mk"\nXKBVARIANT=",nodeadkeys"\nXKBOPTIONS="grp:alt_shift_toggle"'],
] as const)('configures the keyboard %s so that it can type Latin letters', (keyboard, expected) => {
  const plan = accepted(withTables({ global: { ...sampleAnswer().global, keyboard } }));
  expect(fileOf(plan, '/etc/default/keyboard')).toContain(expected);
});
