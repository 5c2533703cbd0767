import { expect, onTestFinished, test, vi } from 'vitest';
import { RateLimit } from './rate-limit.ts';

test('allows only one second of data at once after a long pause', async () => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const limit = new RateLimit(1000);
  now.mockReturnValue(3_600_000);
  // An aborted signal makes each wait fail at once.
  const aborted = AbortSignal.abort();
  await expect(limit.throttle(1000, aborted)).resolves.toBeUndefined();
  await expect(limit.throttle(100, aborted)).rejects.toThrow();
});
