import { afterEach, expect, test, vi } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { assertValidJoinToken, makeJoinToken } from './join-token.ts';

afterEach(() => vi.restoreAllMocks());

const shiftClock = (minutes: number) => vi.spyOn(Date, 'now').mockReturnValue(Date.now() + minutes * 60_000);

test('accepts a token on any node for one hour', async () => {
  const store = new MemoryStore();
  const token = await makeJoinToken(store, 'pve1');
  shiftClock(59);
  assertValidJoinToken(store, 'pve2', token);
  shiftClock(2);
  expect(() => assertValidJoinToken(store, 'pve1', token)).toThrow('wrong or has expired');
});

test.each([-120, 120])('names the clocks if the checking node is off by %d minutes', async (minutes) => {
  const store = new MemoryStore();
  const token = await makeJoinToken(store, 'pve1');
  shiftClock(minutes);
  expect(() => assertValidJoinToken(store, 'pve2', token)).toThrow("clocks of nodes 'pve1' and 'pve2'");
});

test("a node whose clock is ahead does not drop another node's token", async () => {
  const store = new MemoryStore();
  const token = await makeJoinToken(store, 'pve1');
  const clock = shiftClock(120);
  await makeJoinToken(store, 'pve2');
  clock.mockRestore();
  assertValidJoinToken(store, 'pve1', token);
});
