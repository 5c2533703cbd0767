import { expect, test, vi } from 'vitest';
import { timeNameAfter } from './write-archive.ts';

test('names an archive later than the last one when daylight saving time ends', ({ onTestFinished }) => {
  vi.stubEnv('TZ', 'Europe/Berlin');
  onTestFinished(() => void vi.unstubAllEnvs());
  const begin = new Date('2026-10-25T02:15:00+01:00');
  const after = (last: string) => timeNameAfter(begin, Date.parse(last) / 1000);
  expect(after('2026-10-25T02:00:00+02:00')).toBe('2026_10_25-02_15_00');
  expect(after('2026-10-25T02:45:00+02:00')).toBe('2026_10_25-02_45_01');
  expect(after('2026-10-25T02:59:59+02:00')).toBe('2026_10_25-03_00_00');
});
