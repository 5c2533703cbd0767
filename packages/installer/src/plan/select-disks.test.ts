/**
 * The installer never erases the wrong disk.
 *
 * @module-tag safety
 */
import { basename } from 'node:path';
import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { describe, expect, it } from 'vitest';
import type { Answer, DiskSelection, DiskSetup } from '../answer/answer.ts';
import type { Disk } from '../inventory/inventory.ts';
import {
  accepted,
  refusalOf,
  sampleAnswer,
  sampleDisk,
  sampleInventory,
} from '../testing/machines.fixture.ts';
import { matchesPattern } from './filter.ts';
import { makePlan } from './make-plan.ts';
import type { Plan } from './plan.ts';
import { MiB } from './volume-sizes.ts';

const planOn = (disks: Disk[], setup: Partial<DiskSetup>) =>
  makePlan(sampleAnswer(setup), sampleInventory({ disks }));
const erased = (plan: Plan) => plan.disks.map(({ path }) => basename(path));
const used = { contents: [{ type: 'ext4' }] };
const anyDisk = { filter: { ID_MODEL: '*' } };

describe('disk selection', () => {
  const [sda, sdb] = [sampleDisk('sda'), sampleDisk('sdb')];
  const twin = (name: string) => sampleDisk(name, 500, { udev: { ID_WWN: '0x5000' } });

  it.each<[string, Disk[], Partial<DiskSetup>, RegExp]>([
    [
      'a misspelled property',
      [sda],
      { filter: { ID_MODEL: '*', ID_SERAIL: 'x' } },
      /Did you mean 'ID_SERIAL'/,
    ],
    [
      'a property that the disk lacks',
      [sda],
      { filter: { ID_MODEL: '*', ID_WWN: '*' }, 'filter-match': 'all' },
      /no usable/,
    ],
    ['a filter that is ambiguous among used disks', [{ ...sda, ...used }, sdb], anyDisk, /ambiguous/],
    ['the end of a name', [sda], { 'disk-list': ['a'] }, /does not name/],
    [
      'a missing member',
      [sda],
      { 'disk-list': ['sda', 'sdb'], md: { raid: 'raid1' } },
      /'sdb' does not name/,
    ],
    ['the medium', [{ ...sda, unavailable: 'medium' }, sdb], { 'disk-list': ['sda'] }, /holds the installer/],
    [
      'a mirror on two paths to one disk',
      [twin('sda'), twin('sdb')],
      { filter: { ID_WWN: '*' }, md: { raid: 'raid1' } },
      /twice/,
    ],
  ])('refuses %s', (_, disks, setup, cause) => expect(refusalOf(planOn(disks, setup))).toMatch(cause));

  it('warns that a second path to the selected disk is not a disk that is kept', () => {
    const { warnings } = accepted(planOn([twin('sda'), twin('sdb')], { 'disk-list': ['sda'] }));
    expect(warnings[0]?.text.en).toMatch(/^Multipath is not supported.*: sdb /);
  });

  it('takes the first of several empty disks in the order of the kernel, skipping the medium', () => {
    const disks = [
      sampleDisk('sdaa'),
      sampleDisk('sdz'),
      sampleDisk('sda', 16, { ...used, unavailable: 'medium' }),
    ];
    expect(erased(accepted(planOn(disks, anyDisk)))).toEqual(['sdz']);
  });

  it('erases a used disk that is named unambiguously', () => {
    const disks = [sda, { ...sdb, ...used }];
    for (const setup of [
      { filter: { ID_SERIAL: '*-sdb' } },
      { 'disk-list': ['/dev/disk/by-id/ata-Acme_SSD_S-sdb'] },
    ])
      expect(erased(accepted(planOn(disks, setup)))).toEqual(['sdb']);
  });

  it('reinstalls only with the ID of the installation, and only once', () => {
    const installed = (installation: string) => [sda, { ...sdb, ...used, installation }];
    const reinstall = /reinstall = "(\w+)"/.exec(refusalOf(planOn(installed('first'), anyDisk)))?.[1];
    const setup = { 'disk-list': ['sdb'], reinstall };
    expect(erased(accepted(planOn(installed('first'), setup)))).toEqual(['sdb']);
    expect(refusalOf(planOn(installed('second'), setup))).toContain('already installed');
    const confirmed = makePlan(sampleAnswer(setup), sampleInventory({ disks: installed('second') }), {
      interactive: true,
    });
    expect(accepted(confirmed).warnings[0]?.text.en).toContain('installation of Ryokan is erased');
  });

  it('erases the pool of a node whose system disk was replaced only with its ID, and only once', () => {
    const contents = [{ type: 'zfs_member', name: 'rpool' }];
    const withPool = (table: string) => [sda, { ...sdb, contents, udev: { ID_PART_TABLE_UUID: table } }];
    const system = { 'disk-list': ['sda'] };
    const setup: Partial<DiskSetup> = { ...system, 'zfs-data': { raid: 'raid0', 'disk-list': ['sdb'] } };
    const refusal = refusalOf(planOn(withPool('first'), setup));
    expect(refusal).toMatch(/ZFS pool on sdb .* guests/);
    const confirmed = { ...setup, reinstall: /reinstall = "(\w+)"/.exec(refusal)?.[1] };
    expect(erased(accepted(planOn(withPool('first'), confirmed)))).toEqual(['sda', 'sdb']);
    expect(refusalOf(planOn(withPool('second'), confirmed))).toContain('ZFS pool');
    expect(erased(accepted(planOn(withPool('first'), system)))).toEqual(['sda']);
  });

  it('does not install the system over the pool when the disks have swapped names', () => {
    const pool = { ...sda, contents: [{ type: 'zfs_member', name: 'rpool' }] };
    const system = { 'disk-list': ['sda'] };
    const setup: Partial<DiskSetup> = { ...system, 'zfs-data': { raid: 'raid0', 'disk-list': ['sdb'] } };
    for (const each of [setup, system])
      expect(refusalOf(planOn([pool, sdb], each))).toMatch(/ZFS pool on sda .* guests/);

    const node = { ...sdb, ...used, installation: 'id' };
    const idFor = (selection: Partial<DiskSetup>) =>
      /reinstall = "(\w+)"/.exec(refusalOf(planOn([pool, node], selection)))?.[1];
    const forNode = { ...system, reinstall: idFor({ 'disk-list': ['sdb'] }) };
    expect(refusalOf(planOn([pool, node], forNode))).toMatch(/ZFS pool on sda .* guests/);
    expect(erased(accepted(planOn([pool, node], { ...system, reinstall: idFor(system) })))).toEqual(['sda']);
  });

  it.each(['ceph-0d1f', 'guests'])(
    'erases a disk with the volume group %s only if a filter selects it',
    (name) => {
      const disks = [{ ...sda, contents: [{ type: 'LVM2_member', name }] }, sdb];
      expect(refusalOf(planOn(disks, { 'disk-list': ['sda'] }))).toContain('may be a Ceph OSD');
      expect(erased(accepted(planOn(disks, { 'disk-list': ['sdb'] })))).toEqual(['sdb']);
      expect(erased(accepted(planOn(disks, { filter: { ID_SERIAL: sda.udev.ID_SERIAL ?? '' } })))).toEqual([
        'sda',
      ]);
    },
  );

  describe('when the machine joins a cluster', () => {
    const token = 'a'.repeat(32);
    const joinNew = { name: 'home', address: '192.0.2.10', token };
    const join = { address: '192.0.2.10', fingerprint: Array(32).fill('AB').join(':'), token };
    const planWith = (cluster: Answer['cluster'], name: string, setup: Partial<DiskSetup> = {}) =>
      makePlan(
        sampleAnswer({ 'disk-list': ['sda'], ...setup }, { cluster }),
        sampleInventory({ disks: [sda, { ...sdb, contents: [{ type: 'LVM2_member', name }] }] }),
      );

    it("refuses to keep a volume group that the cluster's local-lvm would use", () => {
      for (const cluster of [joinNew, join])
        for (const name of ['pve', 'pve1'])
          expect(refusalOf(planWith(cluster, name))).toMatch(/^cluster: .*'local-lvm'.* sdb .*vgrename/);
    });

    it('accepts a volume group that is erased, has another name or is on the first node', () => {
      const create = { ...joinNew, address: '192.0.2.20' };
      expect(refusalOf(planWith(joinNew, 'pve', { 'disk-list': ['sdb'] }))).toBe('');
      expect(refusalOf(planWith(joinNew, 'old'))).toBe('');
      expect(refusalOf(planWith(create, 'pve'))).toBe('');
    });
  });

  it('replaces another system that boots from ZFS', () => {
    const contents = [{ type: 'vfat' }, { type: 'zfs_member', name: 'rpool' }];
    expect(erased(accepted(planOn([{ ...sda, contents }], { 'disk-list': ['sda'] })))).toEqual(['sda']);
  });

  it.each([
    ['/dev/sda', '*sd?', true],
    ['sda1', 'sda', false],
    ['sdb', 'sd[a-c]', true],
    ['sdb', 'sd[!a-c]', false],
    ['sdb', 'sd.', false],
    ['a[b', 'a[*', true],
    ['SDA', 'sda', false],
    ['sda', '', false],
  ])('matches %s against %s: %s', (text, pattern, expected) =>
    expect(matchesPattern(text, pattern)).toBe(expected),
  );
});

function randomCase(seed: number): { disks: Disk[]; setup: Partial<DiskSetup> } {
  const random = seededRandom(seed);
  const pick = <Item>(...items: Item[]): Item => items[Math.floor(random() * items.length)] as Item;
  const names = ['nvme0n1', 'nvme10n1', 'sda', 'sdaa', 'sdb', 'vda'];
  const disks = names
    .filter(() => random() < 0.8)
    .map((name) =>
      sampleDisk(name, pick(500, 500, 500, 4 + random() * 40, random() * 20_000), {
        sectorBytes: pick(512, 512, 4096),
        udev: {
          ID_SERIAL: name,
          ...pick<object>({}, { ID_MODEL: 'A' }, { ID_MODEL: 'B' }),
          ...pick<object>({}, { ID_BUS: 'ata' }),
        },
        contents: pick([], [], [], [{ type: 'ext4' }], [{ type: 'unreadable' }]),
        unavailable: random() < 0.1 ? pick('medium', 'mounted', 'read-only') : undefined,
      }),
    );
  const selection = (): DiskSelection =>
    pick<DiskSelection>(
      { 'disk-list': [pick(...names)] },
      { 'disk-list': [pick(...names), pick(...names)] },
      { filter: { ID_MODEL: pick('A', 'B', '*') } },
      { filter: { ID_MODEL: pick('A', '*'), ID_BUS: 'ata' }, 'filter-match': pick('any', 'all') },
    );
  const lvm = {
    swapsize: pick(undefined, 0, 2.5),
    minfree: pick(undefined, 0, 30),
    hdsize: pick(undefined, 33.3),
  };
  const layout = pick<Partial<DiskSetup>>(
    { lvm },
    { lvm, md: { raid: 'raid1' } },
    { filesystem: 'btrfs', btrfs: { raid: pick('raid0', 'raid1') } },
  );
  const zfs =
    random() < 0.3 ? { ...selection(), raid: pick<'raid0' | 'raid1'>('raid0', 'raid1') } : undefined;
  return { disks, setup: { ...layout, ...selection(), 'zfs-data': zfs } };
}

/** An independent reading of a selection, for the patterns that `randomCase` uses. */
function isMeant(
  disk: Disk,
  { 'disk-list': list, filter = {}, 'filter-match': mode }: DiskSelection = {},
): boolean {
  if (list) return list.includes(disk.name);
  const matches = ([key, value]: [string, string]) =>
    key in disk.udev && [disk.udev[key], '*'].includes(value);
  return mode === 'all' ? Object.entries(filter).every(matches) : Object.entries(filter).some(matches);
}

describe('random machines and answers', { timeout: 120_000 }, () => {
  const cases = Array.from({ length: 1500 }, (_, seed) => ({ seed, ...randomCase(seed) })).flatMap((one) => {
    const result = planOn(one.disks, one.setup);
    return result.ok ? [{ ...one, plan: result.value }] : [];
  });
  const failing = (holds: (one: (typeof cases)[number]) => boolean) =>
    cases.filter((one) => !holds(one)).map(({ seed }) => seed);

  it('include enough plans', () => expect(cases.length).toBeGreaterThan(200));

  it('erase only available disks that the answer selects, each once', () => {
    const wrong = failing(({ disks, setup, plan }) =>
      plan.disks.every(({ path, role }, index) => {
        const disk = disks.find(({ name }) => `/dev/${name}` === path);
        const isOnce = plan.disks.findIndex((other) => other.path === path) === index;
        return (
          disk && isOnce && !disk.unavailable && isMeant(disk, role === 'system' ? setup : setup['zfs-data'])
        );
      }),
    );
    expect(wrong).toEqual([]);
  });

  it('erase a used disk only if the filter leaves no choice', () => {
    const wrong = failing(({ disks, setup, plan }) => {
      const needed = setup.md || setup.btrfs?.raid === 'raid1' ? 2 : 1;
      const choices = disks.filter((disk) => disk.unavailable !== 'medium' && isMeant(disk, setup));
      const losesData = plan.disks.some(({ role, contents }) => role === 'system' && contents.length > 0);
      return !setup.filter || !losesData || choices.length === needed;
    });
    expect(wrong).toEqual([]);
  });

  it('name no device of a disk that is kept', () => {
    const wrong = failing(({ plan }) => {
      const own = plan.disks.flatMap(({ path, partitions }) => [
        path,
        ...partitions.map((part) => part.path),
      ]);
      return (JSON.stringify(plan).match(/\/dev\/(?:sd|vd|nvme)\w+/g) ?? []).every((path) =>
        own.includes(path),
      );
    });
    expect(wrong).toEqual([]);
  });

  it('do not depend on the order of probing', () => {
    const wrong = failing(
      ({ disks, setup, plan }) =>
        JSON.stringify(accepted(planOn(disks.toReversed(), setup))) === JSON.stringify(plan),
    );
    expect(wrong).toEqual([]);
  });

  it('are refused at a second boot', () => {
    const wrong = failing(({ disks, setup, plan }) => {
      const after = disks.map((disk) =>
        disk.name === erased(plan)[0] ? { ...disk, ...used, installation: 'id' } : disk,
      );
      return !planOn(after, setup).ok;
    });
    expect(wrong).toEqual([]);
  });

  it('have partitions and volumes that fit', () => {
    const wrong = failing(({ plan: { disks, volumeGroup, mirror } }) => {
      const partitionsFit = disks.every(({ partitions, sizeBytes }) =>
        partitions.every(
          (part, index) =>
            part.startBytes + part.sizeBytes <= (partitions[index + 1]?.startBytes ?? sizeBytes - MiB) &&
            part.sizeBytes % MiB === 0,
        ),
      );
      const { volumes = [], thinPool } = volumeGroup ?? {};
      const pool = thinPool ? [thinPool.sizeBytes, thinPool.metadataBytes, thinPool.metadataBytes] : [];
      const sizes = [...volumes.map(({ sizeBytes }) => sizeBytes), ...pool];
      const capacity = (disks[0]?.partitions.at(-1)?.sizeBytes ?? 0) - (mirror ? 133 : 4) * MiB;
      const total = sizes.reduce((sum, size) => sum + size, 0);
      return partitionsFit && total <= capacity && sizes.every((size) => size > 0 && size % (4 * MiB) === 0);
    });
    expect(wrong).toEqual([]);
  });
});
