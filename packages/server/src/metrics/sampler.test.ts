import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { networkTraffic } from '../host/process/procfs.ts';
import { Sampler } from './sampler.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Returns the bytes received on all interfaces since boot. */
const received = () => [...networkTraffic().values()].reduce((sum, traffic) => sum + traffic.received, 0);

it('counts only traffic since the sampler started', () => {
  const noGuests = { all: () => [].values(), get: () => undefined, warning: () => undefined };
  const before = received();
  const sampler = new Sampler(noGuests, 2, (_, resident) => resident);
  sampler.start(
    () => undefined,
    (error) => expect.fail(String(error)),
  );
  vi.advanceTimersByTime(1000);
  sampler.stop();
  const [first] = sampler.nodeSeries.read('hour');
  expect(first?.netin).toBeLessThanOrEqual(received() - before);
});
