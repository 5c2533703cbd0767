import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { userCfg } from '../access-documents.ts';
import { watchLogins } from './login-watch.ts';

let store: MemoryStore;
let check: ReturnType<typeof vi.fn<() => void>>;
let stop: () => void;
beforeEach(() => {
  vi.useFakeTimers({ now: Date.UTC(2030, 0, 1) });
  store = new MemoryStore();
  check = vi.fn<() => void>();
  stop = watchLogins(store, check);
});
afterEach(() => {
  stop();
  vi.useRealTimers();
});

const inSeconds = (seconds: number) => Math.floor(Date.now() / 1000) + seconds;
const write = (text: string) => store.commit([], [{ path: userCfg, text }]);

it.each([
  ['a user', () => `user:ann@pve:1:${inSeconds(90)}::::::\n`],
  ['a token', () => `user:ann@pve:1:0::::::\ntoken:ann@pve!t1:${inSeconds(90)}:1::\n`],
])('rechecks logins when %s expires, even though no document changes', async (_, text) => {
  await write(text());
  await vi.advanceTimersByTimeAsync(0);
  const before = check.mock.calls.length;
  expect(before).toBeGreaterThan(0);
  await vi.advanceTimersByTimeAsync(89_000);
  const early = check.mock.calls.length;
  await vi.advanceTimersByTimeAsync(1000);
  expect(check.mock.calls.length).toBe(early + 1);
  await vi.advanceTimersByTimeAsync(3600_000);
  expect(check.mock.calls.length).toBe(early + 1);
});

it('schedules no check when no account has an expiry date', async () => {
  await write('user:ann@pve:1:0::::::\n');
  await vi.advanceTimersByTimeAsync(0);
  const before = check.mock.calls.length;
  await vi.advanceTimersByTimeAsync(400 * 24 * 3600_000);
  expect(check.mock.calls.length).toBe(before);
});
