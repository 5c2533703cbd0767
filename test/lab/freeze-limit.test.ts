/**
 * Tests a guest agent that hangs while freezing file systems. The test waits for a minute, so it runs only
 * with `./ryokan test lab`.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { FreezeGuest } from '../support/vm/freeze-guest.ts';

let guest: FreezeGuest;

beforeAll(async () => {
  guest = await FreezeGuest.start();
});
afterAll(() => guest?.stop());

test('a hung freeze times out after a minute, and the snapshot proceeds without freezing, with a warning', async () => {
  await guest.hang();
  const began = Date.now();
  const { log, exitstatus } = await guest.snapshot('late', 150);
  expect(Date.now() - began).toBeGreaterThan(55_000);
  expect(exitstatus).toBe('WARNINGS: 1');
  expect(log.join('\n')).toMatch(
    /WARN: the guest agent failed to freeze .*did not finish within 60000 ms; the copy is only crash-consistent/,
  );
  expect(await guest.snapshots()).toEqual(['late']);
  await guest.wakeAgent();
  await guest.assertThawed();
});
