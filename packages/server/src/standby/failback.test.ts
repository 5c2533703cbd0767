/** @module-tag safety */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { afterEach, describe, expect, test } from 'vitest';
import { lockOriginal } from '../guests/core/config/standby-mark.ts';
import { registerGuest } from '../guests/core/guest-store.ts';
import { unlockGuest } from './failover.ts';
import { diskOf, StandbyBed } from './testing/standby-testbed.ts';

let site: StandbyBed;
afterEach(() => site?.cleanup());

const timeout = 240_000;
const uid = 'meta: uid=u100,rtime=1';

describe('a failback', { timeout }, () => {
  async function lockedOriginal(): Promise<void> {
    site = await StandbyBed.make(['main']);
    const { store, storage } = site.services;
    const allocate = () =>
      storage.allocate('local', { vmid: 100, format: 'raw', size: diskOf('abc').length });
    const disks = `scsi0: ${await allocate()}\nscsi1: ${await allocate()},backup=0`;
    const config = `meta: uid=u100,rtime=7\nnet0: virtio=BC:24:11:00:00:01,bridge=lo,tag=3\n${disks}\n`;
    await registerGuest(store, 'qemu', 'pve1', 100, config, 'test');
    await writeFile(await site.diskPath(), diskOf('abL'));
    await lockOriginal(store, 100, 'second', 'test');
  }

  test('fetches only the changes, keeps the old disks in a backup, and returns to the own networks', async () => {
    await lockedOriginal();
    const { scsi1 } = site.config();
    // The excluded disk never reached the other site, so the config from there lacks it.
    const config = `${uid}\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr77`;
    for (const letters of ['abx', 'ayx']) {
      await site.backUp(letters, { config });
      await site.update();
      expect([site.fetched, await site.letters()]).toEqual([1, letters]);
      expect(site.config()).toMatchObject({ scsi1, net0: 'virtio=BC:24:11:00:00:01,bridge=lo,tag=3' });
    }
    const kept = site.guests[0]?.mark?.kept ?? '';
    expect(await site.services.storage.info(kept)).toMatchObject({ protected: true });
    expect(await site.lettersIn(kept)).toBe('abL');
  });

  test('updates a protected original, and protects it again when it takes over', async () => {
    await lockedOriginal();
    await site.editConfig((properties) => ({ ...properties, protection: '1' }));
    for (const letters of ['abx', 'ayx']) {
      await site.backUp(letters, { config: `${uid}\nprotection: 1` });
      await site.update();
    }
    expect(await site.lettersIn(site.guests[0]?.mark?.kept ?? '')).toBe('abL');
    await site.failOver();
    expect([await site.letters(), site.config().protection]).toEqual(['ayx', '1']);
  });

  const pathOf = (text = '') => site.services.storage.path(text.split(',')[0] ?? '');
  const unusedDisks = () =>
    Object.entries(site.config()).flatMap(([key, text]) => (key.startsWith('unused') ? text : []));

  test('needs no backup of an original whose disks are all lost', async () => {
    await lockedOriginal();
    for (const key of ['scsi0', 'scsi1']) await rm(await pathOf(site.config()[key]));
    await site.backUp('xyz');
    await site.update();
    await site.failOver();
    expect([await site.letters(), site.config().scsi1, unusedDisks()]).toEqual(['xyz', undefined, []]);
  });

  test('keeps the remaining disk of an original that has lost another, wherever the update is interrupted', async () => {
    for (let step = 0, isComplete = false; !isComplete; step++) {
      if (step > 0) await site.cleanup();
      await lockedOriginal();
      await site.editConfig((properties) => ({
        ...properties,
        scsi1: properties.scsi1?.split(',')[0] ?? '',
      }));
      await rm(await pathOf(site.config().scsi1));
      const survivor = site.config().scsi0;
      await site.backUp('x');
      isComplete = await site.update(step);
      await site.update();
      expect([await site.letters(), unusedDisks()], `step ${step}`).toEqual(['x', [survivor]]);
      expect((await readFile(await pathOf(survivor))).equals(diskOf('abL'))).toBe(true);
    }
  });

  test.each([{ received: [] }, { omitted: ['scsi0'] }])(
    'keeps a volume attached that the other site never received, according to %j',
    async (facts) => {
      await lockedOriginal();
      const { scsi0 } = site.config();
      for (const letters of ['xyz', 'xyy']) {
        await site.backUp(letters, { facts });
        await site.update();
      }
      await site.failOver();
      expect([site.config().scsi0, await site.letters(), unusedDisks().length]).toEqual([scsi0, 'abL', 1]);
      expect((await readFile(await pathOf(unusedDisks()[0]))).equals(diskOf('xyy'))).toBe(true);
    },
  );

  test('does not overwrite an original with its own earlier backup, and accepts that it is unlocked', async () => {
    await lockedOriginal();
    await site.backUp('abc', { config: 'meta: uid=u100,rtime=7' });
    await site.update();
    await expect(site.failOver()).rejects.toThrow('ryokan standby unlock 100');
    await site.task((task) => unlockGuest(site.services, 100, task));
    await site.backUp('xyz');
    await site.update();
    expect([site.states(), await site.letters()]).toEqual([['100 active'], 'abL']);
  });
});
