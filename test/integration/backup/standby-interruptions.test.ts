/**
 * Kills the worker at every step of an update, a failback and a failover. After each death, the seed decides whether the
 * source is lost or the task is repeated. RYOKAN_SEED chooses another seed.
 *
 * @module-tag safety
 */
import { rm, writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { seededNumbers } from '../../../packages/server/src/backup/restore/testing/differential-testbed.ts';
import {
  hasStandbyMark,
  lockOriginal,
} from '../../../packages/server/src/guests/core/config/standby-mark.ts';
import { guestOwner } from '../../../packages/server/src/guests/core/guest-store.ts';
import { diskOf, StandbyBed } from '../../../packages/server/src/standby/testing/standby-testbed.ts';

const seed = Number(process.env.RYOKAN_SEED ?? 1);

/** What the disk may hold once the guest can start, and what must never be lost. */
interface Model {
  /** The disk and the name in the config belong together, so that a mixture of two points is noticed. */
  readonly before: string | undefined;
  readonly after: string;
  /** Data that only the disk of a locked original has. */
  readonly unique?: string;
  run(step?: number): Promise<boolean>;
}

const backUp = (site: StandbyBed, letters: string, time?: number) =>
  site.backUp(letters, { config: `meta: uid=u100,rtime=1\nname: ${letters}`, ...(time ? { time } : {}) });

async function updateTo(site: StandbyBed, before: string | undefined, after: string): Promise<Model> {
  await site.set({ retention: 'keep-last=1' });
  if (before !== undefined) {
    await backUp(site, before);
    await site.update();
  }
  await backUp(site, after);
  return { before, after, run: (step) => site.update(step) };
}

const scenarios: Readonly<Record<string, (site: StandbyBed) => Promise<Model>>> = {
  'the first update': (site) => updateTo(site, undefined, 'ab'),
  'an update in place': (site) => updateTo(site, 'ab', 'xy'),
  'an update that needs a larger disk': (site) => updateTo(site, 'a', 'xy'),
  async 'a failback'(site) {
    await backUp(site, 'ab');
    await site.update();
    await site.failOver();
    await writeFile(await site.diskPath(), diskOf('aL'));
    await lockOriginal(site.services.store, 100, 'second', 'test');
    await backUp(site, 'xy', Math.floor(Date.now() / 1000) + 60);
    return { before: undefined, after: 'xy', unique: 'aL', run: (step) => site.update(step) };
  },
  async 'a failover to an earlier point'(site) {
    const time = await backUp(site, 'ab');
    await site.update();
    await backUp(site, 'xy');
    await site.update();
    return { before: 'xy', after: 'ab', run: (step) => site.failOver({ time }, step) };
  },
};

async function assertSafe(site: StandbyBed, { before, after, unique }: Model): Promise<void> {
  const { store, storage } = site.services;
  const [guest] = site.guests;
  expect(hasStandbyMark(store, 100)).toBe(guestOwner(store, 100) !== undefined && guest?.state !== 'active');
  if (guest?.state === 'active') expect(await site.letters()).toBe(after);
  if (guest?.state === 'standby')
    expect(await site.letters()).toBe(await site.lettersIn(guest.mark?.point ?? ''));
  if (before !== undefined) expect(guest?.points.length).toBeGreaterThan(0);
  if (unique === undefined || (await site.letters()) === unique) return;
  const backups = (await storage.list('points', { content: 'backup' })).filter((backup) => backup.protected);
  expect(await Promise.all(backups.map(({ volid }) => site.lettersIn(volid)))).toContain(unique);
}

async function failOverWithoutSource(site: StandbyBed, { before, after, unique }: Model): Promise<void> {
  await rm(site.folderOf('main'), { recursive: true });
  const [newest] = site.guests[0]?.points ?? [];
  const expected = newest && (await site.lettersIn(newest.volid).catch(() => undefined));
  if (unique !== undefined && expected !== after) {
    // Without a later backup, the locked disks are the newest data.
    await site.failOver();
    expect([await site.letters(), site.guests[0]?.state]).toEqual([unique, 'active']);
    return;
  }
  if (before === undefined && expected !== after) {
    await expect(site.failOver()).rejects.toThrow(/no guests|no recovery point/);
    return;
  }
  const wasActive = site.guests[0]?.state === 'active';
  await site.failOver();
  const letters = wasActive ? after : expected;
  expect([before, after]).toContain(letters);
  expect([await site.letters(), site.config().name, site.config().lock]).toEqual([
    letters,
    letters,
    undefined,
  ]);
  expect(hasStandbyMark(site.services.store, 100)).toBe(false);
}

async function repeat(site: StandbyBed, model: Model): Promise<void> {
  const { storage } = site.services;
  await model.run();
  expect([await site.letters(), site.config().name]).toEqual([model.after, model.after]);
  await assertSafe(site, model);
  expect(await storage.list('local', { content: 'images' })).toHaveLength(1);
  const stored = (await storage.list('points', { content: 'backup' })).map(({ volid }) => volid);
  const points = site.guests[0]?.points.map(({ volid }) => volid) ?? [];
  expect(stored).toEqual(expect.arrayContaining(points));
  if (model.unique === undefined) expect(stored).toHaveLength(points.length);
}

test.each(Object.entries(scenarios))(
  `survives the death of %s at every step (seed ${seed})`,
  { timeout: 600_000 },
  async (_title, prepare) => {
    const random = seededNumbers(seed);
    let step = 0;
    for (let isComplete = false; !isComplete; step++) {
      const site = await StandbyBed.make();
      try {
        const model = await prepare(site);
        isComplete = await model.run(step);
        await assertSafe(site, model);
        // A second death, during the recovery from the first.
        if (!isComplete && random(3) === 0) await model.run(random(12));
        await assertSafe(site, model);
        await (random(2) === 0 ? failOverWithoutSource : repeat)(site, model);
      } catch (error) {
        throw new Error(`after step ${step}:\n${site.log}`, { cause: error });
      } finally {
        await site.cleanup();
      }
    }
    expect(step).toBeGreaterThan(6);
  },
);
