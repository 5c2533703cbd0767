import { expect, test } from 'vitest';
import { maxFollowedLines, pageOf, pageSize, withNewer, withOlder } from './journal-pages.ts';

const page = (name: string, length: number) =>
  pageOf([
    { ty: 'cursor', c: `${name}-first` },
    { ty: 'host', h: 'pve1' },
    ...Array.from({ length }, () => ({ t: 1, msg: name })),
    { ty: 'cursor', c: `${name}-last` },
  ]);

test('advances the cursor without adding a page when nothing has matched', () => {
  const state = withOlder(undefined, page('a', 2));
  const next = withNewer(state, page('b', 0));
  expect(next).toMatchObject({ first: 'a-first', last: 'b-last', hasOlder: false });
  expect(next.pages).toBe(state.pages);
});

test('keeps the end when older lines are added', () => {
  expect(withOlder(withOlder(undefined, page('b', pageSize)), page('a', 3))).toMatchObject({
    first: 'a-first',
    last: 'b-last',
    hasOlder: false,
  });
});

test('drops the oldest lines while following, and offers to load them again', () => {
  let state = withOlder(undefined, page('start', 1));
  for (let i = 0; i < maxFollowedLines / pageSize; i++) state = withNewer(state, page(`p${i}`, pageSize));
  expect(state).toMatchObject({ first: 'p0-first', hasOlder: true });
  expect(state.pages.flatMap(({ lines }) => lines)).toHaveLength(maxFollowedLines);
});
