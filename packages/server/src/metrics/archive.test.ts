import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { MetricsArchive } from './archive.ts';
import { Series } from './series.ts';

let folder: string;
let archive: MetricsArchive;
const open = () => new MetricsArchive(join(folder, 'metrics.db'));
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-metrics-'));
  archive = open();
});
afterEach(() => {
  archive.close();
  rmSync(folder, { recursive: true });
});

const day = 86_400;

it('persists metrics across a restart and resumes the unfinished interval', () => {
  const before = new Series(archive.series('storage/local'));
  const whole = new Series();
  for (let time = 0; time < 2 * day; time += 3600)
    for (const series of [before, whole]) series.add(time, { used: time });
  before.flush();
  archive.close();
  archive = open();
  const after = new Series(archive.series('storage/local'));
  for (const frame of ['week', 'month'] as const) expect(after.read(frame)).toEqual(whole.read(frame));
  for (const series of [whole, after]) series.add(2 * day - 10, { used: 7 });
  expect(after.read('month')).toEqual(whole.read('month'));
});

it('prunes points outside their time frame and deletes a whole series', () => {
  const series = new Series(archive.series('guest/100'));
  for (let time = 0; time < 100 * 1800; time += 1800) series.add(time, { cpu: 1 });
  series.flush();
  expect(archive.series('guest/100').load('day', 1000)).toHaveLength(70);
  archive.forget('guest/100');
  expect(archive.series('guest/100').load('day', 1000)).toEqual([]);
});

it('loads only the newest point of a long time frame until that frame is read', () => {
  const stored = archive.series('guest/100');
  const [before, whole] = [new Series(stored), new Series()];
  for (let time = 0; time <= 400 * day; time += day)
    for (const series of [before, whole]) series.add(time, { cpu: time });
  before.flush();
  const load = vi.spyOn(stored, 'load');
  const after = new Series(stored);
  for (const series of [after, whole]) series.add(407 * day, { cpu: 1 });
  expect(load.mock.calls.filter(([, count]) => count !== 1)).toEqual([['hour', 70]]);
  expect(after.read('year')).toEqual(whole.read('year'));
});

it('forgets only the series without a recent point', () => {
  const lastDays = { 'guest/100': 1, 'guest/101': 9, 'guest/102': 2, node: 5 };
  for (const [name, lastDay] of Object.entries(lastDays)) {
    const series = new Series(archive.series(name));
    for (const time of [0, lastDay * day]) series.add(time, { cpu: 1 });
    series.flush();
  }
  archive.forgetIdle(5 * day);
  const kept = Object.keys(lastDays).filter((name) => archive.series(name).load('year', 1).length > 0);
  expect(kept).toEqual(['guest/101', 'node']);
});
