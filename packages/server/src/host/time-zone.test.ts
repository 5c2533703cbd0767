import { mkdtempSync, readFileSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { followHostTimeZone, hostTimeZone, setHostTimeZone } from './time-zone.ts';

let etc: string;
const offsetHours = () => -new Date(0).getTimezoneOffset() / 60;

beforeEach(() => {
  etc = mkdtempSync(join(tmpdir(), 'ryokan-zone-'));
  vi.stubEnv('RYOKAN_ETC', etc);
  vi.stubEnv('TZ', 'UTC');
});
afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
  rmSync(etc, { recursive: true });
});

test('sets the link, updates an existing /etc/timezone and switches the process', async () => {
  writeFileSync(join(etc, 'timezone'), 'Etc/UTC\n');
  await setHostTimeZone('Asia/Tokyo');
  expect(readlinkSync(join(etc, 'localtime'))).toBe('/usr/share/zoneinfo/Asia/Tokyo');
  expect(readFileSync(join(etc, 'timezone'), 'utf8')).toBe('Asia/Tokyo\n');
  expect(offsetHours()).toBe(9);
});

test.each(['Asia', 'Asia/Nowhere', 'asia/tokyo', 'leapseconds'])('rejects %s', async (zone) => {
  await expect(setHostTimeZone(zone)).rejects.toMatchObject({ code: 'parameter' });
});

test('follows a link that another program has changed, and ignores an outdated /etc/timezone', () => {
  vi.useFakeTimers();
  const stop = followHostTimeZone();
  writeFileSync(join(etc, 'timezone'), 'Etc/UTC\n');
  symlinkSync('../usr/share/zoneinfo/America/Lima', join(etc, 'localtime'));
  vi.advanceTimersByTime(10_000);
  stop();
  expect([hostTimeZone(), offsetHours()]).toEqual(['America/Lima', -5]);
});
