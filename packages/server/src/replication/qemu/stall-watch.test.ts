import { afterEach, expect, test, vi } from 'vitest';
import { stallTimeoutMs } from '../../storage/streams/node-stream.ts';
import { StallWatch } from './stall-watch.ts';

afterEach(() => void vi.useRealTimers());

test.each([
  [0, 0],
  [100e9, 10_000_000],
])(
  'after %d bytes of zeros, waits %d ms longer for a target that accepts no data',
  async (zeros, extraMs) => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
    const watch = new StallWatch();
    watch.addZeros(zeros);
    const stalled = expect(watch.waitFor(new Promise(() => {}))).rejects.toThrow('accepted no data');
    await vi.advanceTimersByTimeAsync(stallTimeoutMs + extraMs - 1000);
    expect(watch.signal.aborted).toBe(false);
    await vi.advanceTimersByTimeAsync(1000);
    await stalled;
  },
);
