import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { expect, onTestFinished, test } from 'vitest';
import { rankGuests } from '../status/guest-ranking.ts';
import type { ResourceRow } from '../status/resource-row.ts';
import { MetricsArchive } from './archive.ts';
import { GuestUsageCache } from './guest-usage.ts';
import { frames, type Measurement, type Point, Series } from './series.ts';
import { type SizedGuest, sizingOf, summarize } from './sizing.ts';

const gib = 1024 ** 3;
const { step } = frames.month;
const vm: SizedGuest = { type: 'qemu', maxcpu: 4, maxmem: 8 * gib, reportsMemory: true };
const container: SizedGuest = { ...vm, type: 'lxc', reportsMemory: false };
const usual = { cpu: 1, mem: 5 * gib, memhost: 0, netin: 0.1, netout: 0.1, diskread: 0.1, diskwrite: 0.1 };

/** Returns the points of a guest that has run for `days` until now. */
function pointsOf(days: number, average: Measurement, peak: Measurement = {}): Point[] {
  const count = step / 2;
  const values = { ...usual, ...average };
  const sum = Object.fromEntries(Object.entries(values).map(([key, value]) => [key, value * count]));
  const last = Math.floor(Date.now() / 1000 / step) * step;
  const times = Array.from({ length: 2 * days }, (_, index) => last - index * step).reverse();
  return times.map((time) => ({ time, count, sum, max: { ...values, ...peak } }));
}

test.each<[string, string, SizedGuest, Point[]]>([
  ['a guest with ordinary usage', 'fits', vm, pointsOf(30, {})],
  ['an idle guest after 6 days', 'unknown', vm, pointsOf(6, { cpu: 0 })],
  ['a VM with idle CPUs', 'oversized', vm, pointsOf(7, { cpu: 0.1 })],
  ['a VM with short daily bursts', 'fits', vm, pointsOf(30, { cpu: 0.1 }, { cpu: 4 })],
  ['a container with idle CPUs', 'fits', container, pointsOf(30, { cpu: 0.1 })],
  ['unused memory', 'oversized', container, pointsOf(30, { mem: gib })],
  ['memory with one peak', 'fits', vm, [...pointsOf(29, { mem: gib }), ...pointsOf(1, {})]],
  ['busy CPUs beside unused memory', 'starved', vm, pointsOf(30, { cpu: 3.5, mem: gib })],
  ['busy CPUs after more were added', 'fits', { ...vm, maxcpu: 8 }, pointsOf(30, { cpu: 3.5 })],
  ['waiting for CPUs', 'starved', vm, pointsOf(30, { pressurecpusome: 30 })],
  ['a VM that reports full memory', 'starved', vm, pointsOf(30, { mem: 7.5 * gib })],
  ['a VM without a report', 'fits', { ...vm, reportsMemory: false }, pointsOf(30, { mem: 8 * gib })],
  ['a container full of caches', 'fits', container, pointsOf(30, { mem: 7.9 * gib })],
  [
    'a container waiting for memory',
    'starved',
    container,
    pointsOf(30, { mem: 7 * gib, pressurememorysome: 9 }),
  ],
])('judges %s as %s', (_title, sizing, guest, points) => {
  expect(sizingOf(guest, summarize(points, 0)).sizing).toBe(sizing);
});

const rowOf = (vmid: number, node = 'pve1'): ResourceRow => ({
  ...{ id: `qemu/${vmid}`, type: 'qemu', vmid, node, status: 'running' },
  ...{ cpu: vmid / 10_000, maxcpu: 4, mem: gib, maxmem: 8 * gib },
});

test("adds up the history on all nodes, unless the guest's own node does not respond", () => {
  const part = [{ vmid: 100, month: summarize(pointsOf(4, { cpu: 0 }), 0) }];
  const reports = new Map([
    ['pve1', part],
    ['pve2', part],
  ]);
  expect(rankGuests([rowOf(100)], reports, {})).toMatchObject([{ sizing: 'oversized' }]);
  expect(rankGuests([rowOf(100, 'pve3')], reports, {})).toMatchObject([{ sizing: 'unknown', mem: gib }]);
});

test.each([
  ['disk', [101, 102, 100]],
  ['pressure', [102, 101, 100]],
] as const)('ranks by %s, with unknown values last', (sort, order) => {
  const usage = [
    { vmid: 101, 'read-rate': 0, 'write-rate': 9, pressurecpusome: 0 },
    { vmid: 102, 'read-rate': 0, 'write-rate': 0, pressureiosome: 5 },
  ];
  const rows = rankGuests([rowOf(100), rowOf(101), rowOf(102)], new Map([['pve1', usage]]), { sort });
  expect(rows.map(({ vmid }) => vmid)).toEqual(order);
});

function cacheOf(guests: readonly { vmid: number; uid: string; rtime?: number }[]): GuestUsageCache {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-sizing-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const archive = new MetricsArchive(join(folder, 'metrics.db'));
  const points = pointsOf(35, { cpu: 0.1 }).map((point) => ['month', point] as const);
  for (const { vmid } of guests) archive.series(`guest/${vmid}`).save(points);
  const cache = new GuestUsageCache({
    guests: () => guests,
    reportsMemory: () => true,
    sampler: {
      series: (vmid) => new Series(archive.series(`guest/${vmid}`)),
      guest: () => ({ cpus: 0, memory: 0, netin: 0, netout: 0, diskread: 0, diskwrite: 0 }),
    },
  });
  onTestFinished(() => cache.stop().then(() => archive.close()));
  return cache;
}

test('does not judge a new guest by the history of the earlier one with its VMID', async () => {
  const guests = [
    { vmid: 100, uid: 'new', rtime: Date.now() },
    { vmid: 101, uid: 'old' },
  ];
  const cache = cacheOf(guests);
  cache.start();
  const verdicts = async () =>
    rankGuests([rowOf(100), rowOf(101)], new Map([['pve1', await cache.read(() => true)]]), {
      sort: 'memory',
    });
  expect(await verdicts()).toMatchObject([{ sizing: 'unknown' }, { sizing: 'oversized' }]);
  guests[1] = { vmid: 101, uid: 'next' };
  expect(await verdicts()).toMatchObject([{ sizing: 'unknown' }, { sizing: 'unknown' }]);
});

test('summarizes 1,000 guests in slices, and reads no history for a request', {
  timeout: 60_000,
}, async () => {
  const guests = Array.from({ length: 1000 }, (_, index) => ({ vmid: 100 + index, uid: 'a' }));
  const cache = cacheOf(guests);
  const delay = monitorEventLoopDelay({ resolution: 1 });
  delay.enable();
  const begin = performance.now();
  cache.start();
  await cache.read(() => true);
  const refreshMs = performance.now() - begin;
  delay.disable();
  const resources = guests.map(({ vmid }) => rowOf(vmid));
  const cpu = process.threadCpuUsage();
  const rows = rankGuests(resources, new Map([['pve1', await cache.read(() => true)]]), {
    sizing: 'oversized',
  });
  const { user, system } = process.threadCpuUsage(cpu);
  expect(rows).toHaveLength(1000);
  // Relative limits hold on a busy machine too.
  expect(delay.count).toBeGreaterThan(5);
  expect((user + system) / 1000).toBeLessThan(refreshMs / 2);
});
