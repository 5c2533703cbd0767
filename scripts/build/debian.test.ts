import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { inProject } from '../checkout.ts';
import { alternativesFor, readPackageList } from './debian.ts';

it.each([
  ['zstd', '12', ['zstd']],
  ['zstd', '', ['zstd']],
  ['old [12] | new', '12', ['old']],
  ['old [12] | new', '13', ['new']],
  ['old [12] | new', '', ['new']],
  ['only-old [12]', '13', []],
  ['preferred | other', '13', ['preferred', 'other']],
])('resolves %j on Debian %j to %j', (entry, release, names) => {
  expect(alternativesFor(entry, release)).toEqual(names);
});

it.each(['packaging/debian-packages.txt', 'test/packages.txt'])(
  '%s names a valid package on every line',
  (path) => {
    const lines = readFileSync(inProject(path), 'utf8')
      .split('\n')
      .filter((line) => !/^\s*(#|$)/.test(line));
    for (const release of ['12', '13']) {
      const names = readPackageList(inProject(path), release);
      expect(names).toHaveLength(lines.length);
      for (const name of names) expect(name).toMatch(/^[a-z0-9][a-z0-9.+-]+$/);
    }
  },
);
