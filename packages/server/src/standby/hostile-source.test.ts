/** @module-tag safety */
import { rm, writeFile } from 'node:fs/promises';
import { afterEach, describe, expect, test } from 'vitest';
import { registerGuest, usedVmids } from '../guests/core/guest-store.ts';
import { changeStandbyJob, forgetGuest } from './job-changes.ts';
import { nowSeconds } from './records.ts';
import { StandbyBed } from './testing/standby-testbed.ts';

let site: StandbyBed;
afterEach(() => site?.cleanup());

const timeout = 120_000;
const uid = 'meta: uid=u100,rtime=1';

async function follow(letters: string, keys: readonly string[] = []): Promise<number> {
  site = await StandbyBed.make(keys);
  const time = await site.backUp(letters);
  await site.update();
  return time;
}

describe('a hostile source', { timeout }, () => {
  test('removes nothing by being empty or gone, and becomes a finding', async () => {
    await follow('ab');
    await site.set({ retention: 'keep-last=1' });
    await rm(site.folderOf('main'), { recursive: true });
    await site.update().catch(() => {});
    expect(site.guests[0]?.points).toHaveLength(1);
    expect(await site.findings(nowSeconds() + 2 * 86_400)).toEqual([
      'standby-source-dr',
      'standby-old-dr-100',
    ]);
    await site.failOver();
    expect(await site.letters()).toBe('ab');
  });

  test('cannot replace a standby with another guest, an older backup or one from the future', async () => {
    const time = await follow('ab');
    await site.backUp('oo', { time: time - 5 });
    await site.backUp('ff', { time: nowSeconds() + 86_400 });
    await site.update();
    expect(site.log).toContain('dated in the future');
    await site.backUp('zz', { config: 'meta: uid=other' });
    await expect(site.update()).rejects.toThrow('ryokan standby forget dr 100');
    await forgetGuest(site.services, 'dr', 100, 'test');
    await site.update();
    expect([site.states(), await site.letters(100), await site.letters(101)]).toEqual([
      ['101 standby'],
      'ab',
      'zz',
    ]);
  });

  test('cannot overwrite a guest of this site by naming its uid, or take a reserved VMID', async () => {
    site = await StandbyBed.make();
    await registerGuest(site.services.store, 'qemu', 'pve1', 200, 'meta: uid=u100\n', 'test');
    await site.backUp('a');
    await site.backUp('a', { vmid: 900_000_001 });
    await expect(site.update()).rejects.toThrow('is not overwritten');
    await expect(site.failOver()).rejects.toThrow('is not overwritten');
    expect([site.config(200), [...usedVmids(site.services.store)]]).toEqual([{ meta: 'uid=u100' }, [200]]);
  });

  test('cannot set options that reach the node, while those set at this site outlast updates', async () => {
    await follow('ab');
    await site.editConfig((properties) => ({ ...properties, usb0: 'host=1234:5678' }));
    const hostile = [
      'args: -S',
      'hookscript: local:snippets/x',
      'scsi1: /dev/null',
      'lock: backup',
      'template: 0',
    ];
    await site.backUp('xb', { config: [uid, ...hostile, 'protection: 1'].join('\n') });
    await site.update();
    expect(
      Object.keys(site.config())
        .filter((key) => key !== 'hardware-version')
        .sort(),
    ).toEqual(['meta', 'scsi0', 'usb0']);
    await site.failOver();
    expect(site.config().protection).toBe('1');
  });

  test('leaves the standby as it is when a chunk is corrupt', async () => {
    await follow('ab');
    const before = await site.listing('main');
    await site.backUp('xb');
    const added = (await site.listing('main')).filter(
      (line) =>
        /\/[\da-f]{64} /.test(line) && !before.some((old) => old.startsWith(line.split(' ')[0] ?? '')),
    );
    await writeFile(added[0]?.split(' ')[0] ?? '', 'corrupt');
    await expect(site.update()).rejects.toThrow('was not received');
    expect([site.states(), await site.letters(), site.guests[0]?.points.length]).toEqual([
      ['100 standby'],
      'ab',
      1,
    ]);
  });

  test('cannot displace the last point before a backup in which most data has changed', async () => {
    const good = await follow('abcdefghijklmnopq');
    await site.set({ retention: 'keep-last=1' });
    for (const letters of ['ABCDEFGHIJKLMNOPQ', '1BCDEFGHIJKLMNOPQ', '2BCDEFGHIJKLMNOPQ']) {
      await site.backUp(letters);
      await site.update();
    }
    expect(await site.findings()).toEqual(['standby-changed-dr-100']);
    expect(await site.services.storage.list('points', { content: 'backup' })).toHaveLength(3);
    await site.failOver({ time: good });
    expect(await site.letters()).toBe('abcdefghijklmnopq');
  });
});

test('only root lets a job follow privileged containers, and the source cannot keep the points', async () => {
  site = await StandbyBed.make();
  const user = { user: 'admin@pve', isRoot: false };
  await expect(changeStandbyJob(site.services, { id: 'dr', 'allow-privileged': true }, user)).rejects.toThrow(
    'only root',
  );
  await site.set({ 'allow-privileged': true });
  await changeStandbyJob(site.services, { id: 'dr', 'allow-privileged': true, comment: 'unchanged' }, user);
  await expect(site.set({ points: 'main' })).rejects.toMatchObject({ code: 'parameter' });
  await expect(site.set({ delete: 'source' })).rejects.toMatchObject({ code: 'parameter' });
});
