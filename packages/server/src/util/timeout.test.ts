import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { withTimeLimit } from './timeout.ts';

test('aborts with a TimeoutError when the time limit expires', async () => {
  const limit = withTimeLimit(new AbortController().signal, 50);
  expect(limit.aborted).toBe(false);
  await sleep(100);
  expect(limit.reason).toMatchObject({ name: 'TimeoutError' });
});

test("aborts with the source signal's reason, even if it was already aborted", () => {
  const source = new AbortController();
  const limit = withTimeLimit(source.signal, 60_000);
  source.abort('cancelled');
  expect(limit.reason).toBe('cancelled');
  expect(withTimeLimit(source.signal, 60_000).reason).toBe('cancelled');
});
