import { expect, test } from 'vitest';
import { AnonymousRateLimiter } from './anonymous-rate-limit.ts';

function limited(address: string, now = { time: 0 }) {
  const limit = new AnonymousRateLimiter(() => now.time);
  let calls = 0;
  while (limit.take(address) === 0 && calls < 1000) calls++;
  return { limit, now, calls };
}

test('allows a burst of 300 requests per address, then 10 per second', () => {
  const { limit, now, calls } = limited('192.0.2.1');
  expect(calls).toBe(300);
  expect(limit.take('192.0.2.1')).toBe(1);
  now.time += 1000;
  let more = 0;
  while (limit.take('192.0.2.1') === 0) more++;
  expect(more).toBe(10);
  now.time += 3_600_000;
  expect(limit.take('192.0.2.1')).toBe(0);
});

test('shares one limit across an IPv6 /64 and does not limit other addresses', () => {
  const { limit } = limited('2001:db8::1');
  expect(limit.take('2001:db8:0:0:1::5')).toBe(1);
  expect(limit.take('2001:db8:0:1::1')).toBe(0);
  expect(limit.take('192.0.2.2')).toBe(0);
});

test.each(['127.0.0.1', '::1', '::ffff:127.0.0.1', 'local'])(
  'does not limit the local address %s, which all clients behind a proxy share',
  (address) => {
    expect(limited(address).calls).toBe(1000);
  },
);
