import { expect, test } from 'vitest';
import { findCycles } from './cycles.ts';

const cyclesIn = (files: Record<string, string>) =>
  findCycles(Object.entries(files).map(([path, text]) => ({ path, text })));

test('reports a cycle through several files', () => {
  const cycles = cyclesIn({
    'a.ts': "import { b } from './b.ts';",
    'b.ts': "export * from './sub/c.ts';",
    'sub/c.ts': "import { type A } from '../a.ts';",
  });
  expect(cycles).toEqual([['a.ts', 'b.ts', 'sub/c.ts', 'a.ts']]);
});

test('reports a cycle through a type import', () => {
  const files = { 'a.ts': "import { b } from './b.ts';", 'b.ts': "import type { A } from './a.ts';" };
  expect(cyclesIn(files)).toEqual([['a.ts', 'b.ts', 'a.ts']]);
});

test('ignores a dynamic import', () => {
  const files = { 'a.ts': "import { b } from './b.ts';", 'b.ts': "const load = () => import('./a.ts');" };
  expect(cyclesIn(files)).toEqual([]);
});

test('accepts two files that import the same file', () => {
  const cycles = cyclesIn({
    'a.ts': "import './b.ts';\nimport './c.ts';",
    'b.ts': "import './c.ts';",
    'c.ts': '',
  });
  expect(cycles).toEqual([]);
});
