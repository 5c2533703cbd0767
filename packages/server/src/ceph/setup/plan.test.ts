import { setTimeout as sleep } from 'node:timers/promises';
import type { CephInventory, CephSetupChoices } from '@ryokan/api/methods/ceph/setup.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { describe, expect, it } from 'vitest';
import { testServices } from '../../node/testing/services.ts';
import type { Disk } from '../../storage/hardware/disks/disk.ts';
import { forecastCapacity, placementGroupsFor } from './capacity.ts';
import { isAvailable } from './inventory.ts';
import type { NodeClient } from './node-client.ts';
import { type PlanInput, planResult, planSetup } from './plan.ts';
import { assertOnlyResumes, assertSameDisks } from './run.ts';
import { candidateNetworks, type NodeSurvey, surveyNodes } from './survey.ts';

const GiB = 2 ** 30;
const [management, storage] = ['192.0.2.0/24', '198.51.100.0/24'];
const disk = (name: string, change: Partial<CephInventory['disks'][number]> = {}) =>
  ({
    devpath: `/dev/${name}`,
    size: 100 * GiB,
    type: 'ssd',
    serial: name,
    osd: 0,
    'system-disk': 0,
    ...change,
  }) as const;

function node(index: number, change: Partial<CephInventory> = {}, clockOffsetMs = 0): NodeSurvey {
  const inventory: CephInventory = {
    version: '18.2.7',
    installed: 1,
    memory: 64 * GiB,
    'memory-available': 32 * GiB,
    clock: 0,
    synchronized: 1,
    addresses: [
      {
        iface: 'vmbr0',
        address: `192.0.2.${index}`,
        network: management,
        mtu: 1500,
        speed: 1000,
        'cluster-link': 1,
      },
      {
        iface: 'eno2',
        address: `198.51.100.${index}`,
        network: storage,
        mtu: 9000,
        speed: 25_000,
        'cluster-link': 0,
      },
    ],
    disks: [disk('sdb')],
    ...change,
  };
  return { node: `pve${index}`, inventory, clockOffsetMs };
}

const nodes = (count: number) => Array.from({ length: count }, (_, index) => node(index + 1));
const planOf = (all: readonly NodeSurvey[], choices: CephSetupChoices = {}, more: Partial<PlanInput> = {}) =>
  planSetup({
    choices: { network: storage, disks: 'all', ...choices },
    survey: { nodes: all, failures: [] },
    probes: [],
    storages: ['local'],
    monitors: [],
    ...more,
  });
const problems = (...args: Parameters<typeof planOf>) =>
  planResult(planOf(...args)).checks.flatMap(({ check, result, text }) =>
    result === 'ok' ? [] : `${result} ${check}: ${text}`,
  );

it('does not offer a disk of exactly 5 GiB, which is too small for an OSD', async () => {
  const services = testServices();
  const isOffered = (size: number) =>
    isAvailable(services, partial<Disk>({ path: '/dev/sdb', size, usage: [] }));
  expect([await isOffered(5 * GiB), await isOffered(6 * GiB)]).toEqual([false, true]);
});

describe('the plan', () => {
  it('refuses a LUN that is chosen on several nodes', () => {
    const withWwn = (wwn: string) => [1, 2, 3].map((index) => node(index, { disks: [disk('sdb', { wwn })] }));
    expect(problems(withWwn('0x600a098000a4b28d000001f25e1c0a11'))).toEqual([
      expect.stringContaining('blocker disks: These paths lead to the same LUN'),
    ]);
    expect(problems(withWwn('0x5000000000000000'))).toEqual([]);
  });

  it('passes every check for three equal nodes with a separate network', () => {
    const result = planResult(planOf(nodes(3)));
    expect(result.checks.map(({ result }) => result)).toEqual(Array(8).fill('ok'));
    expect(result).toMatchObject({ ready: 1, 'failure-domain': 'host', raw: 300 * GiB, usable: 85 * GiB });
  });

  it.each([
    [1, 1, 1],
    [2, 1, 1],
    [4, 3, 2],
    [7, 5, 3],
  ])('gives %i nodes %i monitors and %i managers', (count, monitors, managers) => {
    const planned = planOf(nodes(count)).nodes;
    expect(planned.filter(({ isMonitor }) => isMonitor)).toHaveLength(monitors);
    expect(planned.filter(({ isManager }) => isManager)).toHaveLength(managers);
  });

  it('keeps existing monitors, and puts new ones on nodes with disks', () => {
    const all = [node(1, { disks: [] }), node(2), node(3), node(4)];
    const monitorsOf = (monitors: string[]) =>
      planOf(all, {}, { monitors }).nodes.flatMap(({ node, isMonitor }) => (isMonitor ? node : []));
    expect(monitorsOf([])).toEqual(['pve2', 'pve3', 'pve4']);
    expect(monitorsOf(['pve1'])).toEqual(['pve1', 'pve2', 'pve3']);
  });

  it("leaves partitions and USB disks out of 'all'", () => {
    const disks = [disk('sdb'), disk('sdc', { type: 'usb' }), disk('sda4', { type: 'partition' })];
    expect(planResult(planOf([node(1, { disks })])).nodes[0]?.disks).toEqual(['/dev/sdb']);
  });

  it('lists the separate, fast network first', () => {
    expect(candidateNetworks({ nodes: nodes(3), failures: [] }).map(({ network }) => network)).toEqual([
      storage,
      management,
    ]);
  });

  it('does not guess between two networks, and does not list the network checks as passed', () => {
    const { ready, checks } = planResult(planOf(nodes(3), {}, { choices: { disks: 'all' } }));
    expect(ready).toBe(0);
    expect(checks.map(({ check }) => check)).not.toContain('mtu');
  });

  const third = (change: Partial<CephInventory>, offsetMs = 0) => [...nodes(2), node(3, change, offsetMs)];
  const lost = { from: 'pve1', to: 'pve2', network: storage, result: 'large-packets-lost' } as const;
  const offline = { nodes: nodes(3), failures: [{ node: 'pve4', error: 'no response' }] };

  it.each<[string, () => string[], RegExp]>([
    ['disks on two nodes', () => problems(nodes(2)), /^blocker disks: Ceph keeps three copies/],
    [
      'a disk in use',
      () => problems(nodes(3), { disks: 'pve1:/dev/sdb,pve2:/dev/sdb,pve3:/dev/sdb,pve3:/dev/sda' }),
      /^blocker disks: .*pve3:\/dev\/sda/,
    ],
    [
      'a disk without its node',
      () => problems(nodes(3), { disks: 'pve1:/dev/sdb,pve2:/dev/sdb,pve3:/dev/sdb,/dev/sdc' }),
      /^blocker disks: Name each disk with its node/,
    ],
    ['an offline node', () => problems([], {}, { survey: offline }), /^blocker nodes: Node 'pve4'/],
    ['another release', () => problems(third({ version: '19.2.3' })), /^blocker nodes: .*pve3: 19/],
    ['a node outside the network', () => problems(third({ addresses: [] })), /^blocker network: .*pve3/],
    [
      'lost full-size packets',
      () => problems(nodes(3), {}, { probes: [lost] }),
      /^blocker mtu: .*pve1 → pve2/,
    ],
    [
      'an untested path',
      () => problems(nodes(3), {}, { probes: [{ ...lost, result: 'unreachable' }] }),
      /^warning mtu/,
    ],
    ['a clock that is 3 s ahead', () => problems(third({}, 3000)), /^blocker clocks/],
    ['a clock that is 80 ms behind', () => problems(third({}, -80)), /^warning clocks: .*80 ms/],
    ['little memory', () => problems(third({ 'memory-available': 5 * GiB })), /^warning memory: .*6 GiB/],
    [
      "etcd's disk",
      () => problems(third({ disks: [disk('sdb', { 'system-disk': 1 })] })),
      /^warning disks: .*etcd/,
    ],
    [
      'a hard disk among SSDs',
      () => problems(third({ disks: [disk('sdb', { type: 'hdd' })] })),
      /^warning disks: .*mix/,
    ],
    [
      'a single node',
      () => problems([node(1, { disks: ['a', 'b', 'c'].map((name) => disk(name)) })]),
      /^warning disks: All copies/,
    ],
    ['a name in use', () => problems(nodes(3), { name: 'local' }), /^blocker storage/],
  ])('reports %s', (_title, find, expected) => {
    expect(find()).toEqual([expect.stringMatching(expected)]);
  });

  it("warns of a slow link that is shared with etcd, also as Ceph's cluster network", () => {
    expect(problems(nodes(3), { 'cluster-network': management })).toEqual([
      expect.stringMatching(/^warning link: 192.0.2.0\/24 shares/),
      expect.stringMatching(/^warning link: .*1000 Mbit/),
    ]);
  });

  it('refuses a cluster network of another IP version', () => {
    const network = '2001:db8::/64';
    const all = [1, 2, 3].map((index) => {
      const added = {
        iface: 'eno3',
        address: `2001:db8::${index}`,
        network,
        mtu: 9000,
        'cluster-link': 0,
      } as const;
      return node(index, { addresses: [...node(index).inventory.addresses, added] });
    });
    expect(problems(all, { network })).toEqual([]);
    expect(problems(all, { 'cluster-network': network })).toEqual([
      expect.stringMatching(/^blocker network: .*IPv6/),
    ]);
  });

  it('counts the OSDs of an unfinished run if only the remaining disks are listed', () => {
    const done = [1, 2].map((index) => node(index, { disks: [disk('sdb', { osd: 1 })] }));
    const last = node(3, { disks: [disk('sdb'), disk('sdc'), disk('sdd')] });
    const plan = planOf([...done, last], { disks: 'pve3:/dev/sdb,pve3:/dev/sdc,pve3:/dev/sdd' });
    expect(planResult(plan)).toMatchObject({ ready: 1, 'failure-domain': 'host', raw: 500 * GiB });
  });

  it('counts the partition of an existing OSD instead of its whole disk', () => {
    const begun = third({ disks: [disk('sdb', { osd: 1 }), disk('sdb2', { osd: 1, type: 'partition' })] });
    expect(planResult(planOf(begun)).nodes[2]?.disks).toEqual(['/dev/sdb2']);
  });

  it('refuses to change the encryption once an unfinished run has created OSDs', () => {
    const begun = third({ disks: [disk('sdb', { osd: 1 })] });
    expect(problems(begun, { encrypted: true }, { wasEncrypted: false })).toEqual([
      expect.stringMatching(/^blocker disks: .*without encryption/),
    ]);
    expect(problems(begun, {}, { wasEncrypted: true })).toEqual([
      expect.stringMatching(/^blocker disks: .*encrypted OSDs/),
    ]);
    expect(problems(begun, { encrypted: true }, { wasEncrypted: true })).toEqual([]);
    expect(problems(nodes(3), { encrypted: true }, { wasEncrypted: false })).toEqual([]);
  });

  it.each<CephSetupChoices>([{ encrypted: true }, { name: 'other' }, { 'cluster-network': management }])(
    'refuses to resume with %o instead of ignoring it',
    (choices) => {
      const recorded = { network: storage, disks: 'pve1:/dev/sdb', name: 'vms', encrypted: false };
      expect(() => assertOnlyResumes(choices, recorded)).toThrow();
      expect(() => assertOnlyResumes({ name: 'ceph-vm', encrypted: false }, recorded)).not.toThrow();
    },
  );

  it('notices a clock that is behind by less than the duration of the inventory', async () => {
    const getOnce = async () => {
      const begin = Date.now();
      await sleep(400);
      return { ...node(1).inventory, 'request-clock': begin - 300, clock: Date.now() - 300 };
    };
    const survey = await surveyNodes(partial<NodeClient>({ getOnce }), ['pve1']);
    expect(survey.nodes[0]?.clockOffsetMs).toBeLessThan(-50);
  });

  it('refuses to resume if another empty disk has taken the name of a chosen one', () => {
    const chosen = { node: 'pve1', devpath: '/dev/sdb', size: 100 * GiB, serial: 'sdb' };
    expect(() => assertSameDisks(planOf(nodes(3)), [chosen])).not.toThrow();
    expect(() => assertSameDisks(planOf(nodes(3)), [{ ...chosen, serial: 'other' }])).toThrow(
      'no longer the disk',
    );
  });
});

describe('the capacity', () => {
  it.each<[string, number[][], number, number]>([
    ['three nodes with one disk, where no data moves after a failure', [[100], [100], [100]], 85, 85],
    [
      "three nodes with two disks, where the node's other disk takes the data",
      [
        [100, 100],
        [100, 100],
        [100, 100],
      ],
      170,
      85,
    ],
    ['one large node', [[1000], [100], [100]], 85, 85],
    ['four nodes', [[300], [300], [300], [300]], 340, 255],
    ['a single node with four disks', [[300, 300, 300, 300]], 340, 255],
    ['two nodes', [[100], [100]], 0, 0],
  ])('is forecast for %s', (_title, hosts, usable, afterFailure) => {
    expect(forecastCapacity(hosts)).toMatchObject({ usable, afterFailure });
  });

  it('plans about 100 placement groups for each OSD', () => {
    expect([3, 6, 12, 30].map(placementGroupsFor)).toEqual([128, 256, 512, 1024]);
  });
});

describe('the failures that a plan survives', () => {
  const onPartitions = (count: number, names: string[]) => {
    const disks = names.map((name) => disk(name, { type: 'partition' }));
    const all = Array.from({ length: count }, (_, index) => node(index + 1, { disks }));
    const chosen = all.flatMap(({ node }) => disks.map(({ devpath }) => `${node}:${devpath}`));
    return planResult(planOf(all, { disks: chosen.join() }));
  };

  it.each([
    [1, ['nvme0n1p4', 'nvme0n1p5', 'nvme0n1p6'], 'data can be lost'],
    [1, ['sda1', 'sda2', 'sdb1'], 'data can be lost'],
    [1, ['sdp1', 'nvme0n1p1', 'nvme1n1p1'], 'guests keep running'],
    [3, ['sda1', 'sda2'], 'only two copies'],
  ])('account for the disks of %i nodes with the partitions %j', (count, names, text) => {
    expect(onPartitions(count, names).survives[0]).toContain(text);
  });

  it('remove all partitions of the failed disk from the capacity', () => {
    expect(onPartitions(3, ['sda1', 'sda2', 'sdb1'])).toMatchObject({
      usable: 255 * GiB,
      'usable-after-failure': 85 * GiB,
    });
  });

  it('do not include the loss of the only monitor with the encryption keys', () => {
    const single = [node(1, { disks: ['sdb', 'sdc', 'sdd'].map((name) => disk(name)) })];
    expect(problems(single, { encrypted: true }).join()).toContain('only monitor');
    expect(problems(single).join()).not.toContain('only monitor');
  });
});
