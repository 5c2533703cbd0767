import { mkdir, mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { testTask } from '../../node/testing/services.ts';
import { retainKey } from '../../storage/core/driver-host.ts';
import { DataKey, formatKeyFile } from '../../storage/datastore/data-key.ts';
import type { Datastore } from '../../storage/datastore/datastore.ts';
import { digestsIn } from '../../storage/datastore/index-file.ts';
import { StreamWriter } from '../../storage/datastore/stream.ts';
import { updateBackupState } from '../core/guest-state.ts';
import { BackupInventory } from './backup-inventory.ts';
import { copyBackups } from './copy-backups.ts';
import { expiredByCopy } from './copy-preview.ts';
import { FallbackKeys } from './encryption.ts';
import { copyName } from './node-config/node-copy.ts';
import { claimRecoveryKey } from './node-config/recovery-key.ts';
import { unsealFile } from './node-config/sealed-file.ts';

// Each backup syncs many files, which is slow on a busy disk.
vi.setConfig({ testTimeout: 60_000 });

let bed: Testbed;
let root: string;
beforeEach(async () => {
  bed = await Testbed.make();
  root = await mkdtemp(join(tmpdir(), 'ryokan-copy-'));
  for (const storage of ['near', 'far']) {
    const definition = { storage, type: 'dir', path: join(root, storage), content: 'backup', deduplicate: 1 };
    await mkdir(definition.path);
    expect((await bed.call('POST', '/storage', definition)).status).toBe(200);
  }
});
afterEach(async () => {
  await bed.cleanup();
  await rm(root, { recursive: true });
});

/** Copies to 'far' and returns the warnings. */
async function copy(from = 'near', lines: string[] = [], vmids?: Set<number>): Promise<string[]> {
  const warnings: string[] = [];
  const task = testTask({
    log: (line: unknown) => lines.push(String(line)),
    warn: (line: unknown) => warnings.push(String(line)),
  });
  await copyBackups(bed.services, { from, to: 'far', vmids }, task);
  return warnings;
}

const datastoreOf = async (storage: string) =>
  (await bed.services.storage.driver(storage)).datastore as Datastore;

async function backUp(storage: string, time: number, uid = 'aaa'): Promise<string> {
  const backup = await (await datastoreOf(storage)).begin({ type: 'ct', vmid: 100, time, keepsTime: true });
  await backup.addBlob('pct.conf', Buffer.from(`hostname: web\nmeta: uid=${uid}\n`));
  await backup.finish();
  return backup.name;
}

test('stores the configuration of the node next to the copies', async () => {
  const { store, settings } = bed.services;
  await backUp('near', 1_800_000_000);
  expect(await copy()).toEqual([]);
  const key = await claimRecoveryKey(store, 'test');
  const sealed = join(root, 'far/dump', copyName(settings.node));
  await expect(unsealFile(sealed, join(root, 'node.tar.gz'), key)).resolves.toBeUndefined();
});

test('warns that the archives of a storage without deduplication are not copied', async () => {
  expect(await copy('local')).toEqual([expect.stringContaining('archives')]);
});

test('warns if the selected guest has no backup', async () => {
  await backUp('near', 1000);
  expect(await copy('near', [], new Set([101]))).toEqual([expect.stringContaining('no deduplicated backup')]);
});

test('copies a backup once more if its copy has failed verification', async () => {
  const name = await backUp('near', 1000);
  await copy();
  await (await (await datastoreOf('far')).open(name)).noteVerification?.('failed', 'UPID:test');
  expect([await copy(), await copy()]).toEqual([[], []]);
  const copies = await bed.services.storage.list('far', { content: 'backup' });
  expect(copies.map(({ verified }) => verified)).toEqual(['failed', undefined]);
});

/** Creates a backup on 'near' whose only chunk is the same every time. */
async function backUpFiles(time: number): Promise<string> {
  const backup = await (await datastoreOf('near')).begin({ type: 'ct', vmid: 100, time });
  await backup.addBlob('pct.conf', Buffer.from('hostname: web\n'));
  const index = await backup.beginIndex('root.pxar');
  const stream = new StreamWriter(index);
  await stream.write(Buffer.from('files'));
  await stream.finish();
  await index.finish(stream.index);
  await backup.finish();
  return backup.name;
}

/** Does what a verification does when it finds the chunks of a backup damaged. */
async function failVerification(storage: string, name: string): Promise<void> {
  const backup = await (await datastoreOf(storage)).open(name);
  for (const digest of digestsIn(await backup.index('root.pxar.didx')))
    await backup.condemn?.(digest.toString('hex'));
  await backup.noteVerification?.('failed', 'UPID:test');
}

test('repairs the latest copy if it shares a damaged chunk with an earlier one', async () => {
  const [first, second] = [await backUpFiles(1000), await backUpFiles(2000)];
  await copy();
  await failVerification('far', first);
  expect([await copy(), await copy()]).toEqual([[], []]);
  expect(await (await (await datastoreOf('far')).open(second)).hasLostChunk?.()).toBe(false);
  expect(await bed.services.storage.list('far', { content: 'backup' })).toHaveLength(3);
});

test('a backup that shares a damaged chunk covers its guest only once the chunk is stored again', async () => {
  const stateOf = async () =>
    (await new BackupInventory(bed.services).statesOf([100], new AbortController().signal)).get(100);
  await backUpFiles(1000);
  await failVerification('near', await backUpFiles(2000));
  expect(await stateOf()).toEqual({ lack: 'backup-unreadable' });
  await backUpFiles(3000);
  expect(await (await datastoreOf('near')).mayLackChunks?.()).toBe(false);
});

test('the listing tells other nodes which backups share a damaged chunk', async () => {
  await backUpFiles(1000);
  await failVerification('near', await backUpFiles(2000));
  const { data } = await bed.call('GET', '/nodes/pve1/storage/near/content');
  expect(data).toContainEqual(expect.objectContaining({ ctime: 1000, damaged: 1 }));
});

test('refuses to remove the backup of an unfinished live restore until it is found damaged', async () => {
  const name = await backUpFiles(1000);
  const [{ volid = '' } = {}] = await bed.services.storage.list('near', { content: 'backup' });
  await registerGuest(bed.services.store, 'qemu', 'pve1', 100, '', 'test');
  await updateBackupState(bed.services.store, 100, {
    liveRestore: { archive: volid, digest: '', volumes: [] },
  });
  const remove = () => bed.call('DELETE', `/nodes/pve1/storage/near/content/${encodeURIComponent(volid)}`);
  expect((await remove()).reason).toContain('unfinished live restore');
  await bed.services.store.commit([], [{ path: 'backup-state/100.json', text: '{' }]);
  expect((await remove()).reason).toContain('may depend on it');
  await failVerification('near', name);
  expect((await remove()).status).toBe(200);
  await bed.tasks.at(-1)?.ended;
});

test.each([
  ['is dated in the future', 32_000_000_000, 'aaa', 1],
  ['belongs to another guest', 5000, 'bbb', 1],
  ['belongs to another guest and has the same time', 1000, 'bbb', 1],
  ['belongs to another guest and is seconds later', 1005, 'bbb', 1],
  ['is of the same guest', 5000, 'aaa', 0],
])('if a later backup on the target %s (%i, %s), warns %i times', async (_kind, time, uid, count) => {
  await backUp('near', 1000);
  await backUp('far', time, uid);
  expect(await copy()).toEqual(Array(count).fill(expect.stringContaining('was not copied')));
});

test.each(['far', 'near'])(
  "copies a backup once although a drill has made a later one on '%s'",
  async (storage) => {
    await registerGuest(bed.services.store, 'lxc', 'pve1', 100, 'meta: uid=aaa,rtime=1\n', 'test');
    await backUp('near', 500, 'aaa,rtime=1');
    await copy();
    await backUp(storage, 1010, 'aaa,rtime=2');
    await copy();
    await backUp('near', 1000, 'aaa,rtime=1');
    expect([await copy(), await copy()]).toEqual([[], []]);
    const copies = await bed.services.storage.list('far', { content: 'backup' });
    expect(copies.map(({ ctime }) => ctime)).toEqual([500, 1000, 1010]);
  },
);

test("warns that the copies of another site's backups are not pruned", async () => {
  await registerGuest(bed.services.store, 'lxc', 'pve1', 100, 'meta: uid=aaa,rtime=2\n', 'test');
  await bed.call('PUT', '/storage/far', { 'prune-backups': 'keep-last=1' });
  for (const time of [1000, 2000]) await backUp('near', time, 'aaa,rtime=1');
  expect(await copy()).toEqual([expect.stringContaining('pvesm adopt-backups far 100')]);
});

test("prunes its own copies of another cluster's guest, but not what that cluster has stored there", async () => {
  await bed.call('PUT', '/storage/far', { 'prune-backups': 'keep-last=1' });
  for (const time of [1000, 2000]) await backUp('far', time);
  for (const time of [3000, 4000]) {
    await backUp('near', time);
    const preview = await expiredByCopy(bed.services, { from: 'near', to: 'far' }, testTask().signal);
    expect(preview.map(({ ctime }) => ctime)).toEqual(time === 4000 ? [3000] : []);
    await copy();
  }
  const times = async () =>
    (await bed.services.storage.list('far', { content: 'backup' })).map(({ ctime }) => ctime);
  expect(await times()).toEqual([1000, 2000, 4000]);
  // With another recovery key, the copies so far are like those of a third cluster.
  await claimRecoveryKey(bed.services.store, 'test');
  await claimRecoveryKey(bed.services.store, 'test', true);
  await backUp('near', 5000);
  await copy();
  expect(await times()).toEqual([1000, 2000, 4000, 5000]);
});

test("fails if a guest's directory on the source cannot be listed", async () => {
  await backUp('near', 1000);
  await symlink('101', join((await datastoreOf('near')).place, 'ct/101'));
  await expect(copy()).rejects.toThrow(/1 backups could not be copied/);
});

test.each([
  [['near'], false, 'near'],
  [['near'], true, undefined],
  [['near', 'far'], false, 'far'],
  [[], false, undefined],
])(
  'with keys on %j and decrypt=%s, encrypts the copy with the key of %s',
  async (storages, decrypt, owner) => {
    for (const storage of storages)
      await bed.call('PUT', `/storage/${storage}`, { 'encryption-key': 'autogen' });
    const backup = await (await datastoreOf('near')).begin({ type: 'ct', vmid: 100, time: 1000 });
    const index = await backup.beginIndex('root.pxar');
    const stream = new StreamWriter(index);
    await stream.write(Buffer.from('secret'));
    await stream.finish();
    await index.finish(stream.index);
    await backup.finish();
    await copyBackups(bed.services, { from: 'near', to: 'far', decrypt }, testTask());
    const copied = await (await datastoreOf('far')).open(backup.name);
    expect(copied.key?.fingerprint).toBe(
      owner && bed.services.storage.config(owner).properties['encryption-key'],
    );
    const [digest] = digestsIn(await copied.index('root.pxar.didx'));
    expect(String(await copied.chunk(digest?.toString('hex') ?? ''))).toBe('secret');
  },
);

const writeKeyFile = (text: string | null) =>
  bed.services.store.commit([], [{ path: 'priv/storage/far.enc', text }]);

test('writes nothing to an encrypted storage whose key file is missing', async () => {
  await bed.call('PUT', '/storage/far', { 'encryption-key': 'autogen' });
  await writeKeyFile(null);
  await backUp('near', 1000);
  await expect(copy()).rejects.toThrow(/key file 'priv\/storage\/far.enc' is missing/);
  expect(await bed.services.storage.list('far', { content: 'backup' })).toEqual([]);
  await bed.call('PUT', '/storage/far', { delete: 'encryption-key' });
  expect(await copy()).toEqual([]);
});

test('can read a backup after the key file that it was written with has been overwritten', async () => {
  const key = DataKey.create();
  await writeKeyFile(formatKeyFile(key));
  const name = await backUp('near', 1000);
  await copy();
  await writeKeyFile(formatKeyFile(DataKey.create()));
  const stored = await (await datastoreOf('far')).open(name);
  expect(stored.key?.fingerprint).toBe(key.fingerprint);
  expect(String(await stored.blob('pct.conf'))).toContain('hostname: web');
});

test('asks for the recovery key once for each guest that depends on it, in lines without a log level', async () => {
  const [key, lines, warnings] = [DataKey.create(), [] as string[], [] as string[]];
  await retainKey(bed.services.store, key, 'test');
  const task = testTask({
    log: (line) => lines.push(String(line)),
    warn: (line) => warnings.push(String(line)),
  });
  const keys = new FallbackKeys(bed.services, 'far');
  for (const vmid of [100, 100, 101]) {
    await updateBackupState(bed.services.store, vmid, { inheritedKey: key.fingerprint });
    await keys.forArrival(vmid, task);
  }
  expect(warnings).toEqual([expect.stringContaining('guest 100'), expect.stringContaining('guest 101')]);
  // The log of a guest adds the level itself.
  expect(lines).toEqual([expect.stringMatching(/^stored the/), expect.stringMatching(/^only the/)]);
});
