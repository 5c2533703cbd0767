import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { allocateHugepages, candidatePageSizes, releasePages } from './hugepages.ts';

let sys: string;
const pool = () => join(sys, 'kernel/mm/hugepages/hugepages-2048kB');
const total = () => readFileSync(join(pool(), 'nr_hugepages'), 'utf8');

beforeEach(() => {
  sys = mkdtempSync(join(tmpdir(), 'ryokan-hugepages-'));
  mkdirSync(pool(), { recursive: true });
  for (const [name, value] of Object.entries({ nr: 10, free: 6, resv: 2 }))
    writeFileSync(join(pool(), `${name}_hugepages`), String(value));
});
afterEach(() => rmSync(sys, { recursive: true, force: true }));

it('allocates only the missing pages and releases the same number', () => {
  const taken = allocateHugepages(2, new Map([[undefined, 64]]), sys);
  expect(taken).toEqual([{ size: 2, count: 28 }]);
  expect(total()).toBe('38');
  writeFileSync(join(pool(), 'free_hugepages'), '34');
  releasePages(taken, sys);
  expect(total()).toBe('10');
});

it('allocates nothing if enough pages are free and never releases pages in use', () => {
  expect(allocateHugepages(2, new Map([[undefined, 8]]), sys)).toEqual([]);
  releasePages([{ size: 2, count: 9 }], sys);
  expect(total()).toBe('6');
});

function addNumaNode(): void {
  const folder = join(sys, 'devices/system/node/node0/hugepages');
  mkdirSync(folder, { recursive: true });
  symlinkSync(pool(), join(folder, 'hugepages-2048kB'));
}

it('does not count the pages of a NUMA node again for memory from any node', () => {
  addNumaNode();
  const needs = new Map<number | undefined, number>([
    [undefined, 8],
    [0, 8],
  ]);
  expect(allocateHugepages(2, needs, sys)).toEqual([{ size: 2, count: 4 }]);
});

it('rolls back earlier allocations when one NUMA node has no huge pages', () => {
  addNumaNode();
  const needs = new Map<number | undefined, number>([
    [0, 64],
    [1, 64],
  ]);
  expect(() => allocateHugepages(2, needs, sys)).toThrow(/does not support huge pages of 2 MiB/);
  // The fake pool's free count does not grow, so only the four pages that were initially free can be
  // released.
  expect(total()).toBe('34');
});

it('prefers 1 GiB pages for hugepages=any if the memory size is a multiple of 1 GiB', () => {
  expect(candidatePageSizes('any', new Map([[undefined, 2048]]))).toEqual([1024, 2]);
  expect(candidatePageSizes('any', new Map([[undefined, 1536]]))).toEqual([2]);
  expect(() => candidatePageSizes('1024', new Map([[undefined, 1536]]))).toThrow(
    /1536 MiB is not a multiple/,
  );
});
