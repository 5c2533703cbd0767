import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Section } from '../../config-store/documents/section-document.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { createLogger } from '../../host/log.ts';
import { setHostTimeZone } from '../../host/time-zone.ts';
import { JobScheduler } from './job-scheduler.ts';
import { claimRun, createJob, jobsCfg, lastRun, removeJob, requireJob } from './jobs.ts';

const job = (id: string, schedule: string, more: [string, string][] = []): Section => ({
  type: 'test',
  id,
  lines: [['schedule', schedule], ...more],
});

describe('scheduled jobs', () => {
  let store: MemoryStore;
  let started: string[];
  let scheduler: JobScheduler;
  const createScheduler = () =>
    new JobScheduler(
      store,
      [
        {
          type: 'test',
          start: async ({ id }) => void started.push(`${id} ${new Date().toTimeString().slice(0, 5)}`),
        },
      ],
      createLogger('test', 'silent'),
    );

  beforeEach(() => {
    vi.useFakeTimers({ now: new Date(2026, 10, 21, 10, 5) });
    store = new MemoryStore();
    started = [];
    scheduler = createScheduler();
    scheduler.open();
  });
  afterEach(() => {
    scheduler.close();
    vi.useRealTimers();
  });
  const minutes = (count: number) => vi.advanceTimersByTimeAsync(count * 60_000);

  it('follow a new time zone, and do not run for a time of day that the change skips', async () => {
    const etc = mkdtempSync(join(tmpdir(), 'ryokan-zone-'));
    vi.stubEnv('RYOKAN_ETC', etc);
    vi.stubEnv('TZ', 'UTC');
    try {
      vi.setSystemTime(Date.UTC(2026, 11, 1, 10, 0));
      await createJob(store, job('skipped', '19:10'), 'test');
      await createJob(store, job('soon', '19:30'), 'test');
      await minutes(20);
      await setHostTimeZone('Asia/Seoul');
      await minutes(15);
      expect(started).toEqual(['soon 19:30']);
    } finally {
      vi.unstubAllEnvs();
      rmSync(etc, { recursive: true });
    }
  });

  it('run on schedule using a single timer, and need no timer if there are no jobs', async () => {
    expect(vi.getTimerCount()).toBe(0);
    await createJob(store, job('often', '*/20'), 'test');
    await createJob(store, job('noon', '12:00'), 'test');
    await createJob(store, job('off', '*/20', [['enabled', '0']]), 'test');
    await createJob(store, { ...job('other', '*/20'), type: 'unknown' }, 'test');
    expect(vi.getTimerCount()).toBe(1);
    await minutes(120);
    expect(started).toEqual([
      'often 10:20',
      'often 10:40',
      'often 11:00',
      'often 11:20',
      'often 11:40',
      'often 12:00',
      'noon 12:00',
    ]);
    expect(lastRun(store, requireJob(store, 'test', 'noon'))).toBe(
      new Date(2026, 10, 21, 12).getTime() / 1000,
    );
  });

  it('do not run for scheduled times that passed before the job was created or changed', async () => {
    await createJob(store, job('one', '10:30'), 'test');
    await minutes(10);
    await store.commit([], [{ path: jobsCfg, text: 'test: one\n\tschedule 10:10\n' }]);
    await minutes(60);
    expect(started).toEqual([]);
  });

  it('run only once when two nodes have the same schedule', async () => {
    const other = createScheduler();
    other.open();
    await createJob(store, job('one', '10:30'), 'test');
    await minutes(60);
    other.close();
    expect(started).toEqual(['one 10:30']);
  });

  it('run once per scheduled time after a clock that was ahead has been corrected', async () => {
    vi.setSystemTime(new Date(2036, 0, 1, 11, 55));
    await createJob(store, job('noon', '12:00'), 'test');
    await minutes(10);
    vi.setSystemTime(new Date(2026, 10, 21, 10, 5));
    const other = createScheduler();
    other.open();
    await minutes(48 * 60);
    other.close();
    expect(started).toEqual(['noon 12:00', 'noon 12:00', 'noon 12:00']);
  });

  it('do not run after removal or with an invalid schedule', async () => {
    await createJob(store, job('one', '10:30'), 'test');
    await createJob(store, job('two', 'nonsense'), 'test');
    await removeJob(store, 'test', 'one', 'test');
    await minutes(120);
    expect(started).toEqual([]);
    expect(store.list('jobs-state/')).toEqual([]);
  });
});

describe('a job with repeat-missed', () => {
  it('runs once at startup if it became due while the daemon was down', async () => {
    vi.useFakeTimers({ now: new Date(2026, 10, 21, 10, 5) });
    const store = new MemoryStore();
    const started: string[] = [];
    const open = () => {
      const start = async ({ id }: Section) => void started.push(id);
      const instance = new JobScheduler(
        store,
        [{ type: 'test', node: 'a', start }],
        createLogger('test', 'silent'),
      );
      instance.open();
      return instance;
    };
    await createJob(store, job('again', '12:00', [['repeat-missed', '1']]), 'test');
    await createJob(store, job('lost', '12:00'), 'test');
    for (const id of ['again', 'lost']) await claimRun(store, requireJob(store, 'test', id), Date.now(), 'a');
    for (const [date, expected] of [
      [22, ['again']],
      [22, ['again']],
      [24, ['again', 'again']],
    ] as const) {
      vi.setSystemTime(new Date(2026, 10, date, 11));
      const scheduler = open();
      await vi.advanceTimersByTimeAsync(1000);
      scheduler.close();
      expect(started).toEqual(expected);
    }
    vi.useRealTimers();
  });
});
