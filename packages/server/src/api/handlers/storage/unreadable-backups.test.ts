/**
 * Tests that an unreadable backup is listed, stops the pruning of its guest and affects nothing else, and that
 * retention does not count damaged backups.
 *
 * @module-tag safety
 */
import { rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { withStoredBackup } from '../../../backup/core/source.ts';
import { assertNoInheritedDamage, knownDamage } from '../../../backup/keep/known-damage.ts';
import { pruneBackups } from '../../../backup/keep/prune.ts';
import { findDamagedParts } from '../../../backup/keep/verify.ts';
import { testTask } from '../../../node/testing/services.ts';
import type { StorageManager } from '../../../storage/core/manager.ts';
import { encodeBlob } from '../../../storage/datastore/blob.ts';
import { ChunkStore } from '../../../storage/datastore/chunk-store.ts';
import { addChunk, type Datastore } from '../../../storage/datastore/datastore.ts';
import { FailedVerifications } from '../../../storage/datastore/failed-verifications.ts';
import { DynamicIndex, sha256 } from '../../../storage/datastore/index-file.ts';
import { Testbed } from './testing/storage-testbed.ts';

// Each backup syncs many files, which is slow on a busy disk.
vi.setConfig({ testTimeout: 60_000 });

let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make();
});
afterEach(() => bed.cleanup());

async function backUp(vmid: number, content?: string): Promise<string> {
  const { datastore } = await bed.services.storage.driver('local');
  const backup = await datastore?.begin({ type: 'ct', vmid, time: 1000 });
  await backup?.addBlob('pct.conf', Buffer.from('hostname: web\n'));
  if (backup && content !== undefined) {
    const files = await backup.beginIndex('root.tar');
    const index = new DynamicIndex();
    index.add((await addChunk(files, Buffer.from(content))).digest, content.length);
    await files.finish(index);
  }
  await backup?.finish();
  return `local:backup/${backup?.name}`;
}

test.each(['unreadable', 'corrupt'])(
  'a manifest that is %s blocks only the pruning of its guest',
  async (kind) => {
    const { storage } = bed.services;
    const [good, bad] = [await backUp(100), await backUp(100)];
    const manifest = join(await storage.path(bad), 'index.json.blob');
    await rm(manifest);
    await (kind === 'corrupt' ? writeFile(manifest, '') : symlink('index.json.blob', manifest));
    const later = await backUp(100);
    await backUp(101);
    const other = await backUp(101);
    const warnings: string[] = [];
    const task = {
      log() {},
      warn: (line: unknown) => void warnings.push(String(line)),
      signal: new AbortController().signal,
    };
    await pruneBackups(storage, 'local', { 'keep-last': 1 }, {}, task);
    expect(warnings).toEqual([expect.stringContaining(bad)]);
    expect((await bed.call('GET', '/nodes/pve1/storage/local/content')).data).toMatchObject([
      { volid: good },
      { volid: bad, unreadable: expect.any(String) },
      { volid: later },
      { volid: other },
    ]);
    // After a read error, the backup may still be intact and immutable.
    if (kind === 'corrupt') await storage.remove(bad, 'requested');
    else await expect(storage.remove(bad, 'requested')).rejects.toThrow(/ELOOP/);
  },
);

test.each([
  ['its newest backup', 2],
  ['an older backup', 1],
  ['the backup of another guest', 3],
])('keeps the last intact backup of a guest after %s has failed verification', async (_which, verified) => {
  const { storage } = bed.services;
  const volids = [await backUp(100, 'intact')];
  for (const vmid of [100, 100, 101]) volids.push(await backUp(vmid, 'lost'));
  const { datastore } = await storage.driver('local');
  await rm(new ChunkStore(datastore?.place ?? '').path(sha256(Buffer.from('lost')).toString('hex')));
  const { signal } = new AbortController();
  const task = testTask({ signal });
  expect(await findDamagedParts(bed.services, volids[verified] ?? '', task)).toHaveLength(1);
  const remaining = async () => {
    await pruneBackups(storage, 'local', { 'keep-last': 1 }, {}, task);
    return (await storage.list('local', { content: 'backup', vmid: 100 })).map(({ volid }) => volid);
  };
  expect(await remaining()).toContain(volids[0]);
  const next = await backUp(100, 'new');
  expect(await remaining()).toEqual([next]);
});

test('keeps the last intact backup of a guest after a restore has found a chunk with the wrong content', async () => {
  const { storage } = bed.services;
  const [good, bad] = [await backUp(100, 'intact'), await backUp(100, 'lost')];
  const { datastore } = await storage.driver('local');
  const digest = sha256(Buffer.from('lost')).toString('hex');
  // The CRC of this blob is valid.
  await writeFile(
    new ChunkStore(datastore?.place ?? '').path(digest),
    await encodeBlob(Buffer.from('other')),
  );
  await expect(withStoredBackup(storage, bad, (backup) => backup.chunk(digest))).rejects.toThrow(/damaged/);
  await pruneBackups(
    storage,
    'local',
    { 'keep-last': 1 },
    {},
    testTask({ signal: new AbortController().signal }),
  );
  expect((await storage.list('local', { content: 'backup' })).map(({ volid }) => volid)).toEqual([good, bad]);
});

/** Presents the storage as a Proxmox Backup Server, which has no quarantine. `failed` lists its failed backups. */
async function asServer(failed: readonly string[] = []) {
  const { storage: local, store } = bed.services;
  const datastore = (await local.driver('local')).datastore as Datastore;
  const indexReads: string[] = [];
  const open = async (name: string) => {
    const backup = await datastore.open(name);
    const read = backup.index.bind(backup);
    const index = (filename: string) => {
      indexReads.push(name);
      return read(filename);
    };
    return Object.assign(backup, {
      index,
      noteVerification: undefined,
      condemn: undefined,
      hasLostChunk: undefined,
    });
  };
  const list: StorageManager['list'] = async (...query) =>
    (await local.list(...query)).map((volume) =>
      failed.includes(volume.volid) ? { ...volume, verified: 'failed' as const } : volume,
    );
  const storage = partial<StorageManager>({
    config: (id: string) => ({ ...local.config(id), type: 'pbs' as const }),
    driver: async () => ({ datastore: { open } }),
    remove: local.remove.bind(local),
    list,
  });
  const services = { ...bed.services, storage };
  const task = testTask({ signal: new AbortController().signal });
  return {
    services,
    task,
    indexReads,
    records: new FailedVerifications({ store, node: 'pve1' }, storage.config('local')),
    loseChunk: () => rm(new ChunkStore(datastore.place).path(sha256(Buffer.from('lost')).toString('hex'))),
    async prune(vmid: number) {
      await pruneBackups(
        storage,
        'local',
        { 'keep-last': 1 },
        { vmid, knownDamage: knownDamage(services, task) },
        task,
      );
      return (await list('local', { content: 'backup', vmid })).map(({ volid }) => volid);
    },
  };
}

test.each(['a verification', 'the server', 'an earlier release'])(
  'keeps the last intact backup of another guest on a server after %s has found a damaged chunk',
  async (finder) => {
    await backUp(101, 'old');
    const [found, good, sharing] = [
      await backUp(101, 'lost'),
      await backUp(100, 'intact'),
      await backUp(100, 'lost'),
    ];
    await backUp(101, 'new');
    const { services, task, records, loseChunk, prune } = await asServer([found]);
    await loseChunk();
    if (finder === 'a verification') {
      await findDamagedParts(services, found, task);
      await services.storage.remove(found, 'requested');
    } else if (finder === 'the server') await prune(101);
    else await records.set(found.slice('local:'.length), true);
    expect(await prune(100)).toEqual([good, sharing]);
    await expect(assertNoInheritedDamage(services, sharing, task)).rejects.toThrow(/is damaged too/);
    const repaired = await backUp(100, 'lost');
    await assertNoInheritedDamage(services, repaired, task);
    expect(await prune(100)).toEqual([repaired]);
  },
);

test('reads no index when it prunes on a server without damage', async () => {
  await backUp(100, 'old');
  const newest = await backUp(100, 'new');
  const { prune, indexReads } = await asServer();
  expect(await prune(100)).toEqual([newest]);
  expect(indexReads).toEqual([]);
});

test('suspects every chunk if there are too many to record', async () => {
  const { records } = await asServer();
  await records.noteChunks(
    'backup',
    Array.from({ length: 20_000 }, (_, number) => String(number)),
  );
  expect(records.suspectChunks()?.('ffffffff')).toBe(true);
  expect(records.sourcesOfDamage()).toEqual([]);
});

test('lists a backup as damaged until it passes, if its datastore cannot record a verification', async () => {
  const { storage } = bed.services;
  const volid = await backUp(100, 'lost');
  const datastore = (await storage.driver('local')).datastore as Datastore;
  // Like a backup on Proxmox Backup Server.
  const open = async (name: string) =>
    Object.assign(await datastore.open(name), { noteVerification: undefined, condemn: undefined });
  const server = {
    config: (id: string) => storage.config(id),
    driver: async () => ({ datastore: { open } }),
  };
  const task = { upid: 'UPID:test', progress() {}, signal: new AbortController().signal };
  const verify = async () => {
    await findDamagedParts({ ...bed.services, storage: partial(server) }, volid, testTask(task));
    const [listed] = await storage.list('local', { content: 'backup' });
    return [listed?.verified, (await storage.info(volid)).verified];
  };
  await rm(new ChunkStore(datastore.place).path(sha256(Buffer.from('lost')).toString('hex')));
  expect(await verify()).toEqual(['failed', 'failed']);
  await backUp(101, 'lost');
  expect(await verify()).toEqual([undefined, undefined]);
});
