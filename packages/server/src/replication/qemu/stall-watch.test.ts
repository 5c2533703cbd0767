import { afterEach, expect, test, vi } from 'vitest';
import { stallTimeoutMs } from '../../storage/streams/node-stream.ts';
import { StallWatch } from './stall-watch.ts';

afterEach(() => void vi.useRealTimers());

test.each([
  { zeros: 0, laterMiB: 0, extraMs: 0 },
  { zeros: 100e9, laterMiB: 0, extraMs: 10_000_000 },
  { zeros: 100e9, laterMiB: 1024, extraMs: 10_000_000 },
  { zeros: 100e9, laterMiB: 2048, extraMs: 0 },
])(
  'waits $extraMs ms longer for a target after $zeros bytes of zeros and $laterMiB MiB of data',
  async ({ zeros, laterMiB, extraMs }) => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const watch = new StallWatch();
    watch.count({ disk: 0, offset: 0, length: zeros });
    const data = Buffer.alloc(1024 ** 2);
    for (let n = 0; n < laterMiB; n++) watch.count({ disk: 0, offset: 0, length: data.length, data });
    const stalled = expect(watch.waitFor(new Promise(() => {}))).rejects.toThrow('accepted no data');
    await vi.advanceTimersByTimeAsync(stallTimeoutMs + extraMs - 1000);
    expect(watch.signal.aborted).toBe(false);
    await vi.advanceTimersByTimeAsync(1000);
    await stalled;
  },
);
