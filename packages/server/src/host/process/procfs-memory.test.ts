import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { memoryInfo } from './procfs.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-memory-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

function put(name: string, content: string | Buffer): void {
  mkdirSync(dirname(join(folder, name)), { recursive: true });
  writeFileSync(join(folder, name), content);
}

test.each([
  [500, 550],
  [20, 100],
  [5000, 1000],
])('counts a ZFS cache of %i KiB as available above its minimum', (size, available) => {
  put('meminfo', 'MemTotal: 1000 kB\nMemAvailable: 100 kB\n');
  put('spl/kstat/zfs/arcstats', `data_size  4  1\nc_min  4  51200\nsize  4  ${size * 1024}\n`);
  expect(memoryInfo(folder).available).toBe(available * 1024);
});
