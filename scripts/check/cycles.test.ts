import { expect, test } from 'vitest';
import { findCycles, typeCycleProblems } from './cycles.ts';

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

const typeCycle = [
  { path: 'packages/server/src/ha/a.ts', text: "import { b } from './b.ts';" },
  { path: 'packages/server/src/ha/b.ts', text: "import type { A } from './a.ts';" },
];

test('reports a cycle through a type import in the server, unless it is listed', () => {
  expect(typeCycleProblems(typeCycle, [])).toEqual([expect.stringMatching(/a\.ts -> .*b\.ts -> .*a\.ts$/)]);
  expect(typeCycleProblems(typeCycle, ['ha/b.ts -> ha/a.ts'])).toEqual([]);
});

test('reports a listed type import that no longer exists', () => {
  expect(typeCycleProblems(typeCycle.slice(0, 1), ['ha/b.ts -> ha/a.ts'])).toEqual([
    expect.stringContaining("remove 'ha/b.ts -> ha/a.ts'"),
  ]);
});
