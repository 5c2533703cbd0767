/** @module-tag safety */
import { writeFile } from 'node:fs/promises';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { inheritsKey, keyForReturn } from '../backup/keep/failback-key.ts';
import { runBackup } from '../backup/take/run.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { lockOriginal, updateOriginalMark } from '../guests/core/config/standby-mark.ts';
import { storedPortForwards } from '../guests/network/port-forwards.ts';
import { testTask } from '../node/testing/services.ts';
import { invitePartner } from '../sites/partners.ts';
import { transferNotes } from '../sites/release.ts';
import { SiteClient, type SiteLink } from '../storage/datastore/site/client.ts';
import { HeldBack } from './held-back.ts';
import { recordSourceStates } from './idle.ts';
import { nowSeconds, updateRecord } from './records.ts';
import { diskOf, StandbyBed } from './testing/standby-testbed.ts';

let site: StandbyBed;

const backups = () => site.services.storage.list('points', { content: 'backup' });

async function failOver(keys: readonly string[] = []): Promise<void> {
  site = await StandbyBed.make(keys);
  await site.backUp('abc');
  await site.update();
  await site.failOver();
}

/** The other site has taken the guest back, and has made a backup of its own instance. */
async function failBack(isReleased: boolean): Promise<void> {
  await lockOriginal(site.services.store, 100, 'hq', 'test');
  await updateOriginalMark(site.services.store, 100, 'test', () => ({ isReleased }));
  await site.backUp('xyz', { config: 'meta: uid=u100,rtime=2', time: nowSeconds() + 60 });
}

describe('the way back', { timeout: 240_000 }, () => {
  afterEach(async () => {
    vi.restoreAllMocks();
    await site?.cleanup();
  });

  test('uses the key of the recovery points, but only on the storage of the failback', async () => {
    await failOver(['main']);
    const { store } = site.services;
    const keyOn = (storage: string) => keyForReturn(store, storage, 100)?.fingerprint;
    expect(keyOn('points')).toBeUndefined();
    await invitePartner(
      store,
      'hq',
      { storages: ['points'], withoutAnswer: 'wait', failback: ['u100'] },
      'test',
    );
    expect([keyOn('points'), keyOn('local')]).toEqual([
      (await backups())[0]?.encrypted ?? 'a key',
      undefined,
    ]);
  });

  test('keeps the backups of a guest encrypted at a site without a key, unless a run decrypts', async () => {
    await failOver(['main']);
    for (const decrypt of [false, true])
      await site.task((task) => runBackup(site.services, { vmid: '100', storage: 'local', decrypt }, task));
    const own = await site.services.storage.list('local', { content: 'backup' });
    expect(own.toSorted((a, b) => a.volid.localeCompare(b.volid)).map(({ encrypted }) => encrypted)).toEqual([
      (await backups())[0]?.encrypted ?? 'a key',
      undefined,
    ]);
  });

  test('leaves the choice to a site that has an encrypted storage of its own', async () => {
    await failOver(['main', 'points']);
    expect(inheritsKey(site.services.store, 100)).toBe(false);
  });

  test('keeps and reports a forwarded port whose bridge is missing', async () => {
    site = await StandbyBed.make();
    const forward = { proto: 'tcp', port: 42_222, guestPort: 22 };
    const config = 'meta: uid=u100,rtime=1\nnet0: virtio=BC:24:11:00:00:01,bridge=missing0';
    await site.backUp('abc', { config, facts: { forwards: [forward] } });
    await expect(site.update()).rejects.toThrow('no bridge');
    await site.failOver();
    expect(site.log).toContain('WARN: port 42222/tcp is kept for guest 100');
    expect(storedPortForwards(site.services.store, 100)).toMatchObject([forward]);
  });

  test('keeps the recovery points encrypted after the source has lost its key', async () => {
    site = await StandbyBed.make(['main']);
    await site.backUp('abc');
    await site.update();
    await site.bed.call('PUT', '/storage/main', { delete: 'encryption-key' });
    await site.backUp('abd');
    await site.update();
    const keysOn = async (storage: string) =>
      (await site.services.storage.list(storage, { content: 'backup' }))
        .toSorted((a, b) => a.volid.localeCompare(b.volid))
        .map(({ encrypted }) => encrypted);
    const [key, ...later] = await keysOn('main');
    expect([key, ...later]).toEqual([expect.any(String), undefined]);
    expect(await keysOn('points')).toEqual([key, key]);
  });

  test.each([
    ['abc', false],
    ['abL', true],
  ])('protects the backup of an original with the data %s: %s', async (letters, isProtected) => {
    await failOver(['main']);
    await writeFile(await site.diskPath(), diskOf(letters));
    await failBack(false);
    await site.update();
    const kept = await site.services.storage.info(site.guests[0]?.mark?.kept ?? '');
    expect(!!kept.protected).toBe(isProtected);
  });

  test('keeps the last state as a recovery point, and removes only the backups of the failback', async () => {
    await failOver();
    const { store, storage } = site.services;
    await updateRecord(store, site.job, site.guests[0]?.key ?? '', { takenFrom: 'hq' });
    await writeFile(await site.diskPath(), diskOf('abL'));
    for (const notes of ['by hand', transferNotes('u100'), transferNotes('u100')]) {
      const time = await site.backUp('abL', { storage: 'points' });
      const volid = (await backups()).find(({ ctime }) => ctime === time)?.volid ?? '';
      await storage.setAttributes(volid, { notes });
    }
    await failBack(true);
    await site.update();
    const points = site.guests[0]?.points.map(({ volid }) => volid) ?? [];
    const others = (await backups()).filter(({ volid }) => !points.includes(volid));
    expect(others.map(({ notes }) => notes)).toEqual(['by hand']);
    expect(await Promise.all(points.map((volid) => site.lettersIn(volid)))).toContain('abL');
    await site.set({ retention: 'keep-last=1' });
    await site.update();
    expect([await site.letters(), (await backups()).length]).toEqual(['xyz', 2]);
  });

  test('follows a guest to its new VMID, and gives the guest with the former VMID a standby', async () => {
    site = await StandbyBed.make();
    await site.backUp('abc');
    await site.update();
    const { storage } = site.services;
    const config = storage.config('main');
    vi.spyOn(storage, 'configs').mockReturnValue([{ ...config, type: 'site', properties: { site: 'hq' } }]);
    vi.spyOn(catalog.siteLink, 'read').mockReturnValue(partial<SiteLink>({ addresses: [], token: 'a:b' }));
    vi.spyOn(SiteClient.prototype, 'call').mockResolvedValue({
      summary: { guests: [{ uid: 'u100', vmid: 103, status: 'running' }] },
    });
    await recordSourceStates(site.services, site.job, testTask({ log: (line) => expect.fail(String(line)) }));
    vi.restoreAllMocks();
    await site.backUp('new', { config: 'meta: uid=other' });
    await site.backUp('abd', { vmid: 103, config: 'meta: uid=u100,rtime=2' });
    await site.update();
    expect([await site.letters(100), await site.letters(101)]).toEqual(['abd', 'new']);
  });
});

test('a failback continues without the guest that fails, and a planned switch does not', async () => {
  const work = async (group: readonly number[]) => {
    if (group.includes(101)) throw new Error('no space');
  };
  const heldBack = new HeldBack(testTask());
  expect(await heldBack.together([100, 101, 102], work)).toEqual([100, 102]);
  expect(() => heldBack.assertNone()).toThrow('no space');
  const strict = new HeldBack(testTask(), { isAllOrNothing: true });
  await expect(strict.together([100, 101, 102], work)).rejects.toThrow('no space');
});
