import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { setMemoryLimit } from './memory-limit.ts';

const mib = 1024 ** 2;
let group: string;
beforeEach(() => {
  group = mkdtempSync(join(tmpdir(), 'ryokan-memory-'));
  const files = { current: 300 * mib, max: 1024 * mib, high: 'max' };
  for (const [name, value] of Object.entries(files))
    writeFileSync(join(group, `memory.${name}`), `${value}\n`);
});
afterEach(() => rmSync(group, { recursive: true }));

const values = () =>
  ['max', 'high'].map((name) => readFileSync(join(group, `memory.${name}`), 'utf8').trim());

it('rejects a limit below the current usage and leaves the cgroup unchanged', () => {
  expect(() => setMemoryLimit(group, 256 * mib)).toThrow(/uses 300 MiB of memory.* 256 MiB/);
  expect(values()).toEqual([String(1024 * mib), 'max']);
});

it('accepts a limit at or above the current usage', () => {
  for (const size of [300, 2048]) {
    setMemoryLimit(group, size * mib);
    expect(values()).toEqual([String(size * mib), 'max']);
  }
});
