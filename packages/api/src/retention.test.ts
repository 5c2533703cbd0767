import { describe, expect, it } from 'vitest';
import { markBackups, type Retention, type RetentionCandidate, simulateRetention } from './retention.ts';
import { seededRandom } from './testing/random.fixture.ts';

/** Creates backups of one guest at the given local times, such as `2026-01-31 23:59`. */
const backupsAt = (...times: readonly string[]): RetentionCandidate[] =>
  times.map((time) => ({
    volid: time,
    type: 'qemu',
    vmid: 100,
    ctime: new Date(time.replace(' ', 'T')).getTime() / 1000,
  }));

const kept = (backups: readonly RetentionCandidate[], retention: Retention): string[] =>
  markBackups(backups, retention).flatMap((mark, index) =>
    mark === 'keep' ? [backups[index]?.volid ?? ''] : [],
  );

describe('markBackups', () => {
  const days = backupsAt(
    ...['2026-03-01 01:00', '2026-03-01 13:00', '2026-03-02 01:00', '2026-03-05 01:00', '2026-03-05 02:00'],
  );

  it.each<[Retention, string[]]>([
    [{}, days.map(({ volid }) => volid)],
    [{ 'keep-all': true }, days.map(({ volid }) => volid)],
    [{ 'keep-last': 2 }, ['2026-03-05 01:00', '2026-03-05 02:00']],
    [{ 'keep-daily': 2 }, ['2026-03-02 01:00', '2026-03-05 02:00']],
    // `keep-last` already covers the latest day, so `keep-daily` keeps the two days before it.
    [{ 'keep-last': 1, 'keep-daily': 2 }, ['2026-03-01 13:00', '2026-03-02 01:00', '2026-03-05 02:00']],
    [{ 'keep-hourly': 1, 'keep-yearly': 1 }, ['2026-03-05 02:00']],
  ])('keeps the expected backups for %j', (retention, expected) => {
    expect(kept(days, retention)).toEqual(expected);
  });

  it('uses ISO weeks, which start on Monday and can span the end of a year', () => {
    // 2026-12-28 is a Monday, and 2027-01-03 is the Sunday of the same week.
    const aroundNewYear = backupsAt(
      '2026-12-27 12:00',
      '2026-12-28 00:00',
      '2027-01-03 23:59',
      '2027-01-04 00:00',
    );
    expect(kept(aroundNewYear, { 'keep-weekly': 9 })).toEqual([
      '2026-12-27 12:00',
      '2027-01-03 23:59',
      '2027-01-04 00:00',
    ]);
  });

  it('neither removes nor counts protected and renamed backups, and prunes each guest separately', () => {
    const [first, two, three] = backupsAt('2026-03-01 01:00', '2026-03-02 01:00', '2026-03-03 01:00') as [
      RetentionCandidate,
      RetentionCandidate,
      RetentionCandidate,
    ];
    const backups = [
      first,
      { ...two, protected: true },
      { ...three, type: undefined, vmid: undefined },
      { ...three, vmid: 101 },
      { ...two, type: 'lxc' as const },
      { ...two, volid: 'other' },
    ];
    expect(markBackups(backups, { 'keep-last': 1 })).toEqual([
      ...['remove', 'protected', 'renamed', 'keep', 'keep', 'keep'],
    ]);
  });
});

const keys = [
  'keep-last',
  'keep-hourly',
  'keep-daily',
  'keep-weekly',
  'keep-monthly',
  'keep-yearly',
] as const;

it('satisfies the retention invariants for random backups and rules', () => {
  for (let seed = 1; seed <= 300; seed++) {
    const random = seededRandom(seed);
    const span = 86_400 * 10 ** (random() * 3);
    const backups = Array.from({ length: Math.ceil(random() * 40) }, (_, index) => ({
      volid: String(index),
      type: 'qemu' as const,
      vmid: 100,
      ctime: 1_780_000_000 + Math.floor(random() * span),
    }));
    const retention: Record<string, number> = {};
    for (const key of keys) if (random() < 0.5) retention[key] = Math.ceil(random() * 5);
    const sum = Object.values(retention).reduce((all, count) => all + count, 0);
    const marks = markBackups(backups, retention);
    const remaining = backups.filter((_, index) => marks[index] === 'keep');
    const failureContext = `seed ${seed}, ${JSON.stringify(retention)}`;
    if (sum === 0) {
      expect(remaining, failureContext).toEqual(backups);
      continue;
    }
    // The newest backup is always kept, and the total never exceeds the sum of the rules.
    const newest = Math.max(...backups.map(({ ctime }) => ctime));
    expect(
      remaining.some(({ ctime }) => ctime === newest),
      failureContext,
    ).toBe(true);
    expect(remaining.length, failureContext).toBeLessThanOrEqual(sum);
    // Pruning is idempotent, and raising a count never removes a backup that was kept before.
    expect(
      markBackups(remaining, retention).every((mark) => mark === 'keep'),
      failureContext,
    ).toBe(true);
    const [key] = Object.keys(retention) as [string];
    if (Object.keys(retention).length === 1) {
      const more = markBackups(backups, { [key]: (retention[key] ?? 0) + 1 });
      expect(
        marks.every((mark, index) => mark !== 'keep' || more[index] === 'keep'),
        failureContext,
      ).toBe(true);
    }
  }
});

it('simulates which backups remain after more than a year of daily backups', () => {
  const now = new Date('2026-12-31T22:00').getTime();
  const rules = { 'keep-last': 3, 'keep-daily': 7, 'keep-weekly': 4, 'keep-monthly': 6 };
  const times = simulateRetention(rules, 24, 400, now);
  expect(times[0]).toBe(now);
  expect(times.length).toBe(20);
  expect(simulateRetention({}, 24, 10, now).length).toBe(11);
});

describe('markBackups with damaged backups', () => {
  const marksOf = (newestFirst: readonly boolean[], retention: Retention) =>
    markBackups(
      newestFirst.map((damaged, age) => ({
        volid: `${age}`,
        type: 'qemu',
        vmid: 100,
        ctime: 1000 - age,
        damaged,
      })),
      retention,
    );

  it('keeps all backups while the newest one is damaged', () => {
    expect(marksOf([true, false, false], { 'keep-last': 1 })).toEqual(['keep', 'keep', 'keep']);
  });

  it('does not count a damaged backup, and lets it expire like an intact one', () => {
    const marks = marksOf([false, true, false, true, false], { 'keep-last': 2 });
    expect(marks).toEqual(['keep', 'keep', 'keep', 'remove', 'remove']);
  });
});
