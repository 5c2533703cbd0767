import { expect, test } from 'vitest';
import {
  type Change,
  type Creation,
  formatViolations,
  type History,
  type Read,
  violations,
} from './history.ts';

const change = (at: number, from: string, to: string, more: Partial<Change> = {}): Change => ({
  register: 'r',
  node: 'pve1',
  begin: at,
  end: at + 1,
  from,
  to,
  outcome: 'done',
  ...more,
});
const read = (at: number, value: string, node = 'pve1'): Read => ({
  register: 'r',
  node,
  begin: at,
  end: at + 1,
  value,
});
const creation = (at: number, name: string, outcome: Creation['outcome']): Creation => ({
  node: 'pve1',
  begin: at,
  end: at + 1,
  name,
  outcome,
});
const check = (history: Partial<History>, last: string, names: string[] = []) =>
  violations(
    { changes: [], reads: [], creations: [], ...history },
    { registers: { r: last }, names: new Set(names) },
  ).map(({ what }) => what);

test('reports no violations for a consistent history', () => {
  const changes = [
    change(0, '', 'a'),
    change(2, 'a', 'b', { outcome: 'unknown' }),
    change(2, 'a', 'c', { outcome: 'refused', node: 'pve2' }),
    change(4, 'b', 'd', { node: 'pve2' }),
    change(6, 'd', 'e', { outcome: 'unknown' }),
  ];
  const reads = [read(1.5, 'a'), read(5.5, 'a', 'pve3'), read(6, 'd', 'pve3')];
  const creations = [creation(0, 'x', 'done'), creation(0, 'x', 'refused'), creation(0, 'y', 'unknown')];
  expect(check({ changes, reads, creations }, 'd', ['x'])).toEqual([]);
});

test('reports an acknowledged change that was lost, along with the change that overwrote it', () => {
  const changes = [change(0, '', 'a'), change(2, 'a', 'b'), change(4, 'a', 'c', { outcome: 'unknown' })];
  const found = violations(
    { changes, reads: [], creations: [] },
    { registers: { r: 'c' }, names: new Set() },
  );
  expect(formatViolations(found, 0)).toBe(
    [
      "r: the acknowledged change to 'b' is lost",
      "     0.002 to    0.003 s  pve1 sets r from 'a' to 'b': done",
      "     0.004 to    0.005 s  pve1 sets r from 'a' to 'c': unknown",
    ].join('\n'),
  );
});

test('reports a compare-and-set that succeeds twice or takes effect despite being refused', () => {
  expect(check({ changes: [change(0, '', 'a'), change(2, '', 'b')] }, 'b')).toContain(
    "r: two compare-and-set calls on '' succeeded",
  );
  expect(check({ changes: [change(0, '', 'a', { outcome: 'refused' })] }, 'a')).toEqual([
    "r: the change to 'a' was refused, but took effect",
  ]);
});

test('reports stale reads on the same node and values that were never written', () => {
  const changes = [change(0, '', 'a'), change(2, 'a', 'b')];
  const old = 'r: an older value came after a newer one';
  expect(check({ changes, reads: [read(4, 'a')] }, 'b')).toEqual([old]);
  expect(check({ changes, reads: [read(4, 'a', 'pve2')] }, 'b')).toEqual([]);
  expect(check({ changes, reads: [read(4, 'b', 'pve2'), read(6, 'a', 'pve2')] }, 'b')).toEqual([old]);
  expect(check({ changes, reads: [read(4, 'z')] }, 'b')).toContain(
    'r: a value was shown that is not in its history',
  );
  expect(check({ changes }, 'z')).toContain("r: nobody has written its value 'z'");
});

test('reports a name that is created twice, is lost, or exists despite being refused', () => {
  const twice = [creation(0, 'x', 'done'), creation(0, 'x', 'done')];
  expect(check({ creations: twice }, '', ['x'])).toEqual(["'x' was created 2 times"]);
  expect(check({ creations: [creation(0, 'x', 'done')] }, '')).toEqual([
    "'x' is lost, though its creation was acknowledged",
  ]);
  expect(check({ creations: [creation(0, 'x', 'refused')] }, '', ['x'])).toEqual([
    "'x' is there, though everybody was refused",
  ]);
});
