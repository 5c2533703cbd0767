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

test.each(["import type { A } from './a.ts';", "const load = () => import('./a.ts');"])(
  'ignores an import that is not evaluated at load time: %s',
  (text) => {
    expect(cyclesIn({ 'a.ts': "import { b } from './b.ts';", 'b.ts': text })).toEqual([]);
  },
);

test('accepts two files that import the same file', () => {
  const cycles = cyclesIn({
    'a.ts': "import './b.ts';\nimport './c.ts';",
    'b.ts': "import './c.ts';",
    'c.ts': '',
  });
  expect(cycles).toEqual([]);
});
