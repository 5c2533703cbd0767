import { expect, it } from 'vitest';
import { mountIds } from './idmapped-mounts.ts';

const ids = [{ container: 0, host: 100_000, count: 65_536 }];

it('with passthrough, gives the mount the same ID mapping as the container', () => {
  expect(mountIds(ids, 'passthrough')).toEqual(ids);
});

it('translates the listed exceptions and leaves all other IDs unchanged', () => {
  expect(mountIds(ids, 'u:1000:33:1;g:0:0:10')).toEqual([
    { kind: 'user', container: 100_000, host: 100_000, count: 1000 },
    { kind: 'user', container: 33, host: 101_000, count: 1 },
    { kind: 'user', container: 101_001, host: 101_001, count: 64_535 },
    { kind: 'group', container: 0, host: 100_000, count: 10 },
    { kind: 'group', container: 100_010, host: 100_010, count: 65_526 },
  ]);
});

it("ignores an exception outside the container's ID range", () => {
  expect(mountIds(ids, 'u:70000:5:10')).toEqual([
    { kind: 'user', container: 100_000, host: 100_000, count: 65_536 },
    { kind: 'group', container: 100_000, host: 100_000, count: 65_536 },
  ]);
});
