/** @module-tag safety */
import { writeFile } from 'node:fs/promises';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { membersPath } from '../cluster/members-document.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { lockOriginal } from '../guests/core/config/standby-mark.ts';
import { haPaths } from '../ha/configuration.ts';
import type { StorageConfig } from '../storage/core/driver.ts';
import { SiteClient } from '../storage/datastore/site/client.ts';
import { idleReasons } from './idle.ts';
import { followedGuests, nowSeconds, updateRecord } from './records.ts';
import { diskOf, StandbyBed } from './testing/standby-testbed.ts';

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

/** Makes the source count as a storage of the paired site `hq`, until the mocks are restored. */
async function pairWithMainSite(): Promise<void> {
  const { store, storage } = site.services;
  onTestFinished(() => void vi.restoreAllMocks());
  const link = { id: 'hq', addresses: [], nodeAddresses: [], pins: [], token: '', keys: [] };
  await catalog.siteLink.update(store, ['hq'], () => ({ type: 'ryokan', ...link }), { author: 'test' });
  const paired = partial<StorageConfig>({ storage: 'main', type: 'site', properties: { site: 'hq' } });
  vi.spyOn(storage, 'configs').mockReturnValue([paired]);
}

describe('a failover', { timeout }, () => {
  test('changes nothing if the time is too early for one of the guests, and refuses a job without guests', async () => {
    site = await StandbyBed.make();
    await expect(site.failOver()).rejects.toThrow('has no guests yet');
    const time = await site.backUp('a');
    await site.backUp('b', { vmid: 101 });
    await site.update();
    await expect(site.failOver({ time })).rejects.toThrow('guest 101 has no recovery point');
    expect(site.states()).toEqual(['100 standby', '101 standby']);
  });

  test('can be repeated with its time, but refuses an earlier time once the guest is active', async () => {
    const early = await follow('ab');
    const late = await site.backUp('xb');
    await site.update();
    await site.failOver({ time: late });
    await site.failOver({ time: late });
    await expect(site.failOver({ time: early })).rejects.toThrow('has already failed over with later data');
  });

  test('refuses --update if the newest backup is unreadable, which is also a finding', async () => {
    await follow('ab');
    await site.backUp('xb');
    const manifests = (await site.listing('main')).filter((line) => line.includes('/index.json.blob '));
    await writeFile(manifests.at(-1)?.split(' ')[0] ?? '', 'corrupt');
    await expect(site.failOver({ update: true })).rejects.toThrow('is unreadable');
    expect([site.states(), await site.findings()]).toEqual([['100 standby'], ['standby-source-dr']]);
    await site.backUp('yb');
    await site.failOver({ update: true });
    expect([await site.letters(), await site.findings()]).toEqual(['yb', []]);
  });

  test('does not start the guests that the main site had stopped or deleted well before its last backup', async () => {
    site = await StandbyBed.make();
    const { services } = site;
    const now = nowSeconds();
    for (const vmid of [100, 101, 102, 103]) await site.backUp('a', { vmid, time: now - 9000 });
    await site.update();
    const observe = async (time: number, statuses: Record<number, string>) => {
      const guests = Object.entries(statuses).map(([vmid, status]) => ({ uid: `u${vmid}`, status }));
      await pairWithMainSite();
      vi.spyOn(SiteClient.prototype, 'call').mockResolvedValue({ summary: { guests } });
      vi.spyOn(Date, 'now').mockReturnValue(time * 1000);
      await site.update();
      vi.restoreAllMocks();
    };
    await observe(now - 8000, { 100: 'stopped', 102: 'stopped', 103: 'running' });
    await observe(now - 7000, { 100: 'stopped', 102: 'running', 103: 'running' });
    await site.backUp('b', { vmid: 103, time: now - 100 });
    await site.update();
    // The disaster itself stops and deletes guests.
    await observe(now, { 100: 'stopped', 102: 'stopped' });
    const reasonsAt = (time?: number) => site.guests.map(idleReasons(services.store, site.job, time));
    expect(reasonsAt()).toEqual(['stopped', 'deleted', undefined, undefined]);
    expect(reasonsAt(now - 9000)).toEqual([undefined, undefined, undefined, undefined]);
    await site.failOver({ guests: '100,101', start: true });
    expect(site.log).toContain('VM 100 is not started, because it was stopped');
    expect(site.log).toContain('WARN: VM 101 is not started, because it was deleted');
  });

  test('reports all its guests as taken over before it starts the first', async () => {
    site = await StandbyBed.make();
    const { services } = site;
    for (const vmid of [100, 101]) await site.backUp('a', { vmid });
    await site.update();
    await pairWithMainSite();
    const reports: unknown[] = [];
    vi.spyOn(SiteClient.prototype, 'call').mockImplementation(async ({ verb }, params) => {
      if (verb === 'PUT') reports.push(params);
      return { summary: { guests: [] } };
    });
    await updateRecord(services.store, site.job, site.guests[1]?.key ?? '', { points: [] });
    await expect(site.failOver()).rejects.toThrow('do not run here: 101');
    expect(reports).toEqual([
      { standby: '', active: expect.stringMatching(/^u100:\d+,u101:\d+$/) },
      { standby: 'u101', active: `u100:${site.guests[0]?.activeSince}` },
    ]);
    const killed = { failoverProcess: { pid: process.pid, startTime: 1 } };
    await updateRecord(services.store, site.job, site.guests[1]?.key ?? '', killed);
    expect(followedGuests(services, 'hq')).toContainEqual({
      uid: 'u101',
      sourceVmid: 101,
      points: 'points',
      state: 'failing-over',
      takeover: 1,
    });
    await site.update();
    expect(followedGuests(services, 'hq')).toContainEqual({
      uid: 'u101',
      sourceVmid: 101,
      points: 'points',
      state: 'standby',
    });
  });

  test('warns if the main site has returned and started a guest since the first check', async () => {
    await follow('a');
    await pairWithMainSite();
    vi.spyOn(SiteClient.prototype, 'call')
      .mockRejectedValueOnce(new Error('no route'))
      .mockResolvedValue({ summary: { guests: [{ uid: 'u100', status: 'running' }] } });
    await site.failOver();
    expect(site.log).toContain("WARN: site 'hq' has not stopped these guests: 100");
  });

  test('fails if HA cannot start a guest, and succeeds once HA has started it', async () => {
    await follow('a');
    const write = (path: string, text: string) => site.services.store.commit([], [{ path, text }]);
    const setStatus = (status: object) =>
      write(
        haPaths.managerStatus,
        JSON.stringify({ service_status: { 'vm:100': { node: 'pve1', ...status } } }),
      );
    await write(membersPath, '{"nodes":{}}');
    await write(haPaths.resources, 'vm: 100\n\tstate stopped\n');
    await setStatus({ state: 'error' });
    await expect(site.failOver({ start: true })).rejects.toThrow('is in the state error');
    await setStatus({ state: 'started', running: 1 });
    await site.failOver({ start: true });
  });

  test('does not start a guest again that the user has stopped since an earlier run', async () => {
    await follow('a');
    const write = (path: string, text: string) => site.services.store.commit([], [{ path, text }]);
    const status = { 'vm:100': { node: 'pve1', state: 'started', running: 1 } };
    await write(membersPath, '{"nodes":{}}');
    await write(haPaths.managerStatus, JSON.stringify({ service_status: status }));
    const startAfterStop = async () => {
      await write(haPaths.resources, 'vm: 100\n\tstate stopped\n');
      await site.failOver({ start: true });
      return site.services.store.get(haPaths.resources)?.text.includes('state started');
    };
    await site.failOver({ start: false });
    expect([await startAfterStop(), await startAfterStop()]).toEqual([true, false]);
    await lockOriginal(site.services.store, 100, 'hq', 'test');
    expect(await startAfterStop()).toBe(true);
  });

  test('uses the locked disks after a failback, until the main site has made a new backup', async () => {
    const time = await follow('ab');
    await site.failOver();
    await writeFile(await site.diskPath(), diskOf('aN'));
    await lockOriginal(site.services.store, 100, 'hq', 'test');
    await site.update();
    await expect(site.failOver({ time })).rejects.toThrow('has no recovery point');
    await site.failOver();
    expect([site.states(), await site.letters()]).toEqual([['100 active'], 'aN']);
  });

  test('warns about the disks that the guest lacks', async () => {
    site = await StandbyBed.make();
    await site.backUp('a', { config: `${uid}\nscsi1: local:vm-100-disk-1,backup=0` });
    await site.update();
    await site.failOver();
    expect(site.log).toMatch(/WARN: VM 100 lacks .*: scsi1/);
  });

  test('uses an earlier point if the newest cannot be applied, and ends the updates of the guest', async () => {
    await follow('ab');
    await site.backUp('xb', {
      config: `${uid}\nscsi1: local:vm-100-disk-1\n#qmdump#map:scsi1:drive-scsi1:local:raw:`,
    });
    await expect(site.update()).rejects.toThrow("'scsi1' is missing");
    await site.failOver();
    expect(site.log).toContain('an earlier point is tried');
    await site.backUp('yb');
    await site.update();
    expect([site.states(), await site.letters(), await site.findings()]).toEqual([['100 active'], 'ab', []]);
  });
});
