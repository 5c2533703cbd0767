import { expect, it } from 'vitest';
import { currentSpace, type ForecastPool, type Layout, worstFailure } from './forecast.ts';

interface Shape extends Partial<Omit<ForecastPool, 'domains'>> {
  readonly domain?: 'host' | 'osd';
  readonly down?: readonly number[];
  readonly monitors?: readonly string[];
}

/** `hosts` has the OSD sizes of each host. `usedBytes` is the measured usage of every OSD. */
function layoutOf(hosts: readonly (readonly number[])[], usedBytes: number, shape: Shape = {}): Layout {
  const { domain = 'host', down = [], monitors = [], ...pool } = shape;
  const osds = hosts
    .flatMap((sizes, index) => sizes.map((sizeBytes) => ({ host: `pve${index + 1}`, sizeBytes })))
    .map((osd, id) => ({ ...osd, id, weight: osd.sizeBytes, usedBytes, isUp: !down.includes(id) }));
  const domains = new Map(osds.map(({ id, host }) => [id, domain === 'host' ? host : `osd.${id}`]));
  return {
    osds,
    pools: [{ size: 3, minSize: 2, dataChunks: 1, storedBytes: 0, domains, ...pool }],
    monitors: monitors.map((host) => ({ host, isUp: true })),
    fullRatio: 0.95,
    backfillFullRatio: 0.9,
  };
}
const hostsWith = (count: number, ...sizes: number[]) => Array.from({ length: count }, () => sizes);

it('limits three copies on three hosts to the smallest host', () => {
  expect(currentSpace(layoutOf([[1000], [4000], [4000]], 0)).availableBytes).toBe(950);
});

it('counts the data chunks of an erasure-coded pool as usable', () => {
  const layout = layoutOf(hostsWith(4, 1000), 0, { size: 4, minSize: 3, dataChunks: 2 });
  expect(currentSpace(layout).availableBytes).toBe(1900);
});

it('reports fewer copies but the same space if one of three hosts with one OSD fails', () => {
  expect(worstFailure(layoutOf(hostsWith(3, 1000), 300, { storedBytes: 300 }))).toMatchObject({
    type: 'host',
    outcome: 'degraded',
    availableBytes: 650,
    fullest: 0.3,
  });
});

it('reports blocked guests if a host has more OSDs than Ceph would mark down', () => {
  const layout = layoutOf([Array(10).fill(100), [1000], [1000]], 0);
  expect(worstFailure(layout)).toMatchObject({ name: 'pve1', outcome: 'blocked' });
});

it('moves the data of a failed OSD to the same host if each host holds one copy', () => {
  const hosts = hostsWith(3, 1000, 1000);
  expect(worstFailure(layoutOf(hosts, 300, { storedBytes: 600 }))).toMatchObject({
    type: 'osd',
    outcome: 'recovers',
    availableBytes: 350,
    fullest: 0.6,
  });
  expect(worstFailure(layoutOf(hosts, 500, { storedBytes: 1000 }))).toMatchObject({
    outcome: 'full',
    availableBytes: 0,
    fullest: 1,
  });
});

it('spreads the data of a failed host over the other three', () => {
  expect(worstFailure(layoutOf(hostsWith(4, 1000), 300, { storedBytes: 400 }))).toMatchObject({
    outcome: 'recovers',
    availableBytes: 550,
    fullest: 0.4,
  });
});

it.each<[string, Shape, string]>([
  ['a single copy', { size: 1, minSize: 1 }, 'data-loss'],
  ['size 2 with min_size 2', { size: 2 }, 'blocked'],
  ['all copies on one host', { domain: 'osd' }, 'data-loss'],
  ['an OSD that is already down', { down: [0] }, 'blocked'],
  ['two monitors', { monitors: ['pve1', 'pve2'] }, 'blocked'],
  ['three monitors', { monitors: ['pve1', 'pve2', 'pve3'] }, 'recovers'],
])('predicts the outcome for %s', (_title, shape, outcome) => {
  expect(worstFailure(layoutOf(hostsWith(3, 1000, 1000, 1000), 0, shape))?.outcome).toBe(outcome);
});

it('considers only disk failures on a single host', () => {
  const layout = layoutOf([[1000, 1000, 1000]], 0, { domain: 'osd', monitors: ['pve1'] });
  expect(worstFailure(layout)).toMatchObject({ type: 'osd', outcome: 'degraded' });
});

it('predicts nothing if no OSD is running', () => {
  const layout = layoutOf([[0]], 0, { down: [0] });
  expect(worstFailure(layout)).toBeUndefined();
  expect(currentSpace(layout)).toEqual({ availableBytes: 0, fullest: 0 });
});

it('promises no recovery if Ceph would not mark all OSDs of the failed host out', () => {
  const uneven = layoutOf([[1000, 1000, 1000, 1000], ...hostsWith(3, 1000, 1000)], 0);
  expect(worstFailure(uneven)).toMatchObject({ name: 'pve1', outcome: 'degraded' });
  const even = layoutOf(hostsWith(4, 1000, 1000), 0);
  expect(worstFailure({ ...even, outOsdCount: 1 })?.outcome).toBe('recovers');
  expect(worstFailure({ ...even, outOsdCount: 2 })?.outcome).toBe('degraded');
});

it('moves the chunks of a failed OSD to the same host even if there is a spare host', () => {
  const hosts = hostsWith(5, 1000, 1000);
  const shape = { size: 4, minSize: 3, dataChunks: 2, storedBytes: 2500 };
  expect(worstFailure(layoutOf(hosts, 500, shape))).toMatchObject({
    type: 'osd',
    outcome: 'full',
    fullest: 1,
  });
  expect(worstFailure(layoutOf(hosts, 480, { storedBytes: 1600 }))?.outcome).toBe('recovers');
});
