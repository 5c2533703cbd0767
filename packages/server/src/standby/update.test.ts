/** @module-tag safety */
import { utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { loadCertificate } from '../cluster/pki/node-certificate.ts';
import { assertNotStandby } from '../guests/core/config/standby-mark.ts';
import { registerGuest } from '../guests/core/guest-store.ts';
import { clusterFirewall, guestFirewall } from '../network/firewall/documents.ts';
import { stamp } from '../storage/datastore/chunk-stamp.ts';
import { ChunkStore } from '../storage/datastore/chunk-store.ts';
import { chunkSize, sha256 } from '../storage/datastore/index-file.ts';
import { TestBackupServer } from '../storage/datastore/pbs/testing/server-testbed.ts';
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

describe('an update', { timeout }, () => {
  test('fetches only the changed chunks, reads no known disk, and leaves the source unchanged', async () => {
    await follow('abc');
    expect(() => assertNotStandby(site.services.store, 100, 'VM')).toThrow('ryokan standby failover dr');
    await site.backUp('axc', { config: `${uid}\nname: renamed`, firewall: '[OPTIONS]\nenable: 1\n' });
    const before = await site.listing('main');
    await site.update();
    expect([site.fetched, await site.letters(), site.config().name]).toEqual([1, 'axc', 'renamed']);
    expect(site.log).toContain('is known, so it is not read');
    expect(site.services.store.get(guestFirewall(100))?.text).toContain('enable: 1');
    expect(site.guests[0]?.omitted).toEqual(['firewall']);
    expect(await site.listing('main')).toEqual(before);
    await site.update();
    expect([site.log, site.states(), await site.findings()]).toEqual(['', ['100 standby'], []]);

    await site.backUp('axcd');
    await site.update();
    expect(await site.letters()).toBe('axcd');
    expect(site.services.store.get(guestFirewall(100))?.text ?? '').toBe('');
    expect(await site.services.storage.list('local', { content: 'images' })).toHaveLength(1);
  });

  test('keeps the older points while the newest one needs a corrupt chunk', async () => {
    await follow('axc');
    await site.set({ retention: 'keep-last=3' });
    await site.backUp('abc');
    await site.update();
    const digest = sha256(Buffer.alloc(chunkSize, 'x')).toString('hex');
    const path = new ChunkStore((await site.datastore('points')).place).path(digest);
    await writeFile(path, 'decayed');
    await stamp(path, 'decayed'.length);
    await site.set({ retention: 'keep-last=1' });
    await site.backUp('axc');
    await expect(site.update()).rejects.toThrow(/damaged/);
    expect(site.log).toMatch(/WARN: the older recovery points are kept, because .* is damaged/);
    const read = vi.spyOn(ChunkStore.prototype, 'read').mockRejectedValue(new Error('the disk is offline'));
    await expect(site.update()).rejects.toThrow();
    read.mockRestore();
    expect(site.log).toMatch(/WARN: the older recovery points are kept, .* checked: .*the disk is offline/);
    expect(site.guests[0]?.points).toHaveLength(3);
    await site.backUp('axd');
    await site.update();
    expect([await site.letters(), site.guests[0]?.points.length]).toEqual(['axd', 1]);
  });

  test('keeps the points of encrypted backups encrypted on a storage without a key', async () => {
    site = await StandbyBed.make(['main']);
    await site.backUp('abc');
    await site.update();
    await site.backUp('xbc');
    await site.update();
    expect([site.fetched, await site.letters()]).toEqual([1, 'xbc']);
    const { storage } = site.services;
    const keys = (await storage.list('points', { content: 'backup' })).map(({ encrypted }) => encrypted);
    expect(new Set(keys)).toEqual(new Set([storage.config('main').properties['encryption-key']]));
  });

  test('continues from a first copy on a disk, even if all three storages have different keys', async () => {
    site = await StandbyBed.make(['main', 'points']);
    await site.addFolder('seed', true);
    await site.backUp('abc', { storage: 'seed' });
    await site.set({ source: 'seed' });
    await site.update();
    await site.set({ source: 'main' });
    for (const letters of ['xbc', 'xyc']) {
      await site.backUp(letters);
      await site.update();
      expect([site.fetched, await site.letters()]).toEqual([1, letters]);
    }
    expect(site.states()).toEqual(['100 standby']);
  });

  test.each(['known', 'unknown'])(
    'stays ready to start if new data does not fit, but overwrites present data (%s content)',
    async (content) => {
      await follow('a\0\0b');
      const driver = await site.services.storage.driver('local');
      const status = { ...(await driver.status()), available: 5 * 1024 ** 2 };
      vi.spyOn(Object.getPrototypeOf(driver), 'status').mockImplementation(async () => status);
      onTestFinished(() => void vi.restoreAllMocks());
      await site.backUp('x\0\0y');
      await site.update();
      if (content === 'unknown') await utimes(await site.diskPath(), 1, 1);
      await site.backUp('xcdy');
      await expect(site.update()).rejects.toThrow("needs 8.00 MiB on storage 'local'");
      expect(site.states()).toEqual(['100 standby']);
      await site.failOver();
      expect(await site.letters()).toBe('x\0\0y');
    },
  );

  test('reports firewall rules that use an alias or IP set that this site lacks', async () => {
    site = await StandbyBed.make();
    const text = '[OPTIONS]\nenable: 1\n[ALIASES]\noffice 192.0.2.1\n';
    await site.services.store.commit([], [{ path: clusterFirewall, text }], { author: 'test' });
    for (const [at, source] of ['dc/office', 'local_network', 'dc/branch', '+dc/admins'].entries())
      await site.backUp('a', {
        vmid: 100 + at,
        firewall: `[OPTIONS]\nenable: 1\n[RULES]\nIN ACCEPT -source ${source}\n`,
      });
    await site.update();
    expect(site.guests.map(({ omitted }) => omitted)).toEqual([[], [], ['firewall'], ['firewall']]);
  });

  test('keeps to the bandwidth limit', async () => {
    await follow('ab');
    await site.set({ bwlimit: 4096 });
    await site.backUp('xyb');
    const startedAt = performance.now();
    await site.update();
    expect(performance.now() - startedAt).toBeGreaterThan(1800);
  });

  test('maps VMIDs and networks, and reports a bridge that this node lacks', async () => {
    site = await StandbyBed.make();
    await registerGuest(site.services.store, 'qemu', 'pve1', 100, 'name: local\n', 'test');
    const config = `${uid}\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr77,tag=5`;
    await site.backUp('a', { config });
    for (const vmid of [101, 102]) await site.backUp('b', { vmid });
    await site.set({ 'vmid-map': '102=500' });
    await expect(site.update()).rejects.toThrow("no bridge 'vmbr77'");
    expect(site.guests.map(({ sourceVmid, vmid }) => `${sourceVmid}=${vmid}`)).toEqual([
      '101=101',
      '100=103',
      '102=500',
    ]);
    expect(await site.findings()).toEqual(['standby-failed-dr-103']);
    await site.set({ 'network-map': 'vmbr77=lo:9' });
    await site.update();
    expect(site.config(103).net0).toBe('virtio=BC:24:11:00:00:01,bridge=lo,tag=9');
    expect([site.config(100), await site.findings()]).toEqual([{ name: 'local' }, []]);
  });

  test('follows a guest without a uid on a backup server, as Proxmox VE writes it', async () => {
    site = await StandbyBed.make();
    const server = await TestBackupServer.start(await loadCertificate(join(site.bed.root, 'pki'), 'backup'));
    onTestFinished(() => server.close());
    const { port, fingerprint, token: username, secret: password } = server;
    const address = { server: '127.0.0.1', port, fingerprint, datastore: 'store' };
    await site.addStorage({ storage: 'pbs', type: 'pbs', ...address, username, password });
    await site.set({ source: 'pbs' });
    const config = (uuid: number) =>
      `boot: order=scsi0;ide2\nide2: local:iso/debian.iso,media=cdrom,size=631M\nmeta: creation-qemu=9.0.2,ctime=1730000000
scsi1: local-lvm:vm-100-disk-1,backup=0,size=1G\nsmbios1: uuid=${uuid}0000000-0000-4000-8000-000000000000`;
    for (const letters of ['ab', 'xb']) {
      await site.backUp(letters, { storage: 'pbs', config: config(1) });
      await site.update();
      expect(await site.letters()).toBe(letters);
    }
    expect([site.fetched, site.guests[0]?.omitted]).toEqual([1, ['ide2', 'scsi1']]);
    expect(site.config()).not.toHaveProperty('scsi1');

    await site.backUp('zz', { storage: 'pbs', config: config(2) });
    await expect(site.update()).rejects.toThrow('belongs to another guest');
    await site.failOver();
    expect([site.states(), await site.letters()]).toEqual([['100 active'], 'xb']);
  });
});
