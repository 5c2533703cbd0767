/** @module-tag safety */
import { expect, test } from 'vitest';
import { LoginLinks, loginLinkLifetimeSeconds } from './login-links.ts';

function setUp() {
  const state = { nowMs: 0, generation: 0 };
  const links = new LoginLinks(
    () => state.generation,
    () => state.nowMs,
  );
  return { state, links };
}

test('accepts each code once', () => {
  const { links } = setUp();
  const [first, second] = [links.create(), links.create()];
  const codes = ['', 'unknown', first, first, second];
  expect(codes.map((code) => links.redeem(code))).toEqual([false, false, true, false, true]);
});

test('rejects the code of another node', () => {
  expect(setUp().links.redeem(setUp().links.create())).toBe(false);
});

test('rejects a code at the end of its lifetime', () => {
  const { state, links } = setUp();
  const [first, second] = [links.create(), links.create()];
  state.nowMs = loginLinkLifetimeSeconds * 1000 - 1;
  expect(links.redeem(first)).toBe(true);
  state.nowMs++;
  expect(links.redeem(second)).toBe(false);
});

test('rejects a code after all sessions of root@pam have ended', () => {
  const { state, links } = setUp();
  const code = links.create();
  state.generation++;
  expect(links.redeem(code)).toBe(false);
});

test('keeps only the newest 20 links', () => {
  const { links } = setUp();
  const codes = Array.from({ length: 22 }, () => links.create());
  expect(codes.filter((code) => links.redeem(code))).toEqual(codes.slice(2));
});
