import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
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
  for (const frame of ['week', 'month'] as const) expect(after.read(frame)).toEqual(before.read(frame));
  for (const series of [whole, after]) series.add(2 * day - 10, { used: 7 });
  expect(after.read('month')).toEqual(whole.read('month'));
});

it('prunes points outside their time frame and deletes a whole series', () => {
  const series = new Series(archive.series('guest/100'));
  for (let time = 0; time < 100 * 1800; time += 1800) series.add(time, { cpu: 1 });
  series.flush();
  const kept = archive
    .series('guest/100')
    .load()
    .filter(([frame]) => frame === 'day');
  expect(kept).toHaveLength(70);
  archive.forget('guest/100');
  expect(archive.series('guest/100').load()).toEqual([]);
});
