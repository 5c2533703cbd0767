/**
 * Tests, with real qcow2 images, the states that the trash holds as internal snapshots.
 *
 * @module-tag safety
 */

import { stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { bed, useTestbed } from '../../api/handlers/storage/testing/local-storage-testbed.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { runDryRun, withDryRunSupport } from '../../config-store/dry-run.ts';
import { readGuest, registerGuest, updateGuestConfigFile } from '../../guests/core/guest-store.ts';
import { rollbackGuest } from '../../guests/core/snapshots/rollback.ts';
import { removeHeldSnapshot } from '../../guests/core/trash/held-state.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { guestUndos } from '../../guests/guest-undos.ts';
import { run } from '../../host/process/exec.ts';
import { releaseSource, reportRelease } from '../../migration/release.ts';
import type { Services } from '../../node/services.ts';
import { testTask } from '../../node/testing/services.ts';
import { assertNoSnapshotsLost } from '../../storage/copy/local-copy.ts';
import { createStorageManager } from '../../storage/core/configured-storages.ts';
import type { StorageDriver } from '../../storage/core/driver.ts';
import { entryRemoval, entryWrite, trashEntries } from '../../storage/trash/entries.ts';
import { heldBytes } from '../../storage/trash/held.ts';
import { deleteEntry } from '../../storage/trash/trash.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { type UndoArgs, UndoTable, undoRecords } from '../../tasks/undo.ts';
import { expireEntries } from './cleanup.ts';
import { restoreState } from './restore-state.ts';
import { storageChanges } from './state-disks.ts';

useTestbed();
afterEach(() => vi.restoreAllMocks());

const [first, second] = ['100/vm-100-disk-0.qcow2', '100/vm-100-disk-1.qcow2'];
const disks = [first, second];
const mib = 1024 ** 2;
let services: Services;
let driver: StorageDriver;
let logged: string[];

const entries = () => trashEntries(services.store, 'pve1');
const listed = () => entries().filter(({ unfinished }) => !unfinished);
const newest = () => listed().at(-1) ?? expect.unreachable('the trash is empty');
const config = () => readGuest(services.store, 'qemu', 'pve1', 100).file;
const snapshots = () => Promise.all(disks.map((name) => driver.snapshotList(name)));

/** qemu-io fails if a pattern that is read does not match. */
async function io(command: string): Promise<void> {
  for (const name of disks) await run('qemu-io', ['-f', 'qcow2', '-c', command, driver.path(name)]);
}
const write = (byte: number) => io(`write -P ${byte} 0 1M`);
const expectData = (byte: number) => io(`read -P ${byte} 0 1M`);

/** After a failure, runs the undo steps, as the daemon also does after a power failure. */
async function inTask(work: (task: TaskContext) => Promise<void>): Promise<void> {
  const steps: { name: string; args: UndoArgs }[] = [];
  const task = testTask({ undo: (name, args) => steps.push({ name, args }), keep: () => steps.splice(0) });
  await work(task).catch(async (error: unknown) => {
    const undos = new UndoTable();
    guestUndos(undos, services);
    await undos.runAll(undoRecords(steps), task.upid, (line) => logged.push(String(line)));
    throw error;
  });
}
const rollBack = () => inTask((task) => rollbackGuest(services, guestDrivers.qemu, 100, 'old', task));
const undo = () => inTask((task) => restoreState(services, newest(), task));

function failOnSecondDisk(method: 'snapshotCreate' | 'snapshotRollback'): void {
  const original = driver[method].bind(driver);
  vi.spyOn(driver, method).mockImplementationOnce(original).mockRejectedValueOnce(new Error('power failure'));
}

beforeEach(async () => {
  const { store, paths, log } = bed.services;
  logged = [];
  const storage = createStorageManager({
    ...{ store, paths, log, node: 'pve1' },
    logEviction: (line) => logged.push(String(line)),
    removeHeldSnapshot: (request) => removeHeldSnapshot(services, guestDrivers.qemu, request),
  });
  services = { ...bed.services, storage };
  driver = await storage.driver('local');
  for (const _name of disks) await storage.allocate('local', { vmid: 100, format: 'qcow2', size: 16 * mib });
  await io('write -P 1 0 8M');
  for (const name of disks) await driver.snapshotCreate(name, 'old');
  const drives = `scsi0: local:${first}\nscsi1: local:${second}\nsmbios1: uuid=${crypto.randomUUID()}\n`;
  await registerGuest(
    store,
    'qemu',
    'pve1',
    100,
    `parent: old\n${drives}\n[old]\n${drives}snaptime: 1\n`,
    'test',
  );
  await write(2);
});

test('a rollback copies nothing, and its undo keeps the volumes and can be undone too', async () => {
  await rollBack();
  await expectData(1);
  expect(newest()).toMatchObject({ volumes: [], held: [{ bytes: mib }, { bytes: mib }] });
  expect(heldBytes(services, `local:${first}`)).toBe(mib);
  await write(3);
  await undo();
  await expectData(2);
  await undo();
  await expectData(3);
  expect(config().properties).toMatchObject({ scsi0: `local:${first}`, scsi1: `local:${second}` });
  expect(await services.storage.list('local', { withTrash: true })).toHaveLength(2);
  expect([entries().length, (await snapshots()).flat().length]).toEqual([1, 4]);
});

test('the expiry deletes the snapshots and frees their space', async () => {
  await rollBack();
  const before = (await stat(driver.path(first))).blocks;
  vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 4 * 86_400_000);
  await expireEntries(services);
  expect([entries(), await snapshots()]).toEqual([[], [['old'], ['old']]]);
  expect((before - (await stat(driver.path(first))).blocks) * 512).toBeGreaterThanOrEqual(mib);
  await expectData(1);
});

test('a rollback that fails while it keeps the state changes nothing', async () => {
  failOnSecondDisk('snapshotCreate');
  await expect(rollBack()).rejects.toThrow('power failure');
  expect(listed()).toEqual([]);
  await expireEntries(services);
  expect([entries(), await snapshots()]).toEqual([[], [['old'], ['old']]]);
  await expectData(2);
});

test('a rollback that is interrupted between two disks is finished, and can be undone', async () => {
  failOnSecondDisk('snapshotRollback');
  await expect(rollBack()).rejects.toThrow('power failure');
  await expectData(1);
  await undo();
  await expectData(2);
});

test.each([3, 0])(
  'an undo that is interrupted between two disks is reverted, with trash-days %i',
  async (days) => {
    await rollBack();
    await write(3);
    await services.store.commit([], [{ path: 'datacenter.cfg', text: `trash-days: ${days}\n` }]);
    const before = [config(), listed()];
    failOnSecondDisk('snapshotRollback');
    await expect(undo()).rejects.toThrow('power failure');
    await expectData(3);
    await expireEntries(services);
    expect([config(), entries()]).toEqual(before);
    await undo();
    await expectData(2);
    expect((await snapshots()).flat()).toHaveLength(days === 0 ? 2 : 4);
  },
);

test('the snapshots stay while an interrupted rollback may need them', async () => {
  await rollBack();
  await updateGuestConfigFile(services, 100, 'test', (file) => ({
    ...file,
    properties: { ...file.properties, lock: 'rollback' },
  }));
  await expect(deleteEntry(services, newest().id, 'test')).rejects.toThrow(/Try again later/);
  expect([listed().length, (await snapshots()).flat().length]).toEqual([1, 4]);
});

test('an undo returns the size from before a resize', async () => {
  await services.storage.resize(`local:${first}`, 32 * mib);
  await rollBack();
  await services.storage.resize(`local:${first}`, 64 * mib);
  await undo();
  expect((await driver.info(first)).size).toBe(32 * mib);
  await expectData(2);
});

test('an entry follows a reassigned disk, is not applied to it, and is deleted from it', async () => {
  await rollBack();
  const volid = await services.storage.rename(`local:${second}`, 101);
  await expect(undo()).rejects.toThrow(/no longer has/);
  await deleteEntry(services, newest().id, 'test');
  expect(await driver.snapshotList(volid.replace('local:', ''))).toEqual(['old']);
});

test.each(['remove', 'makeBase'] as const)(
  '%s of one disk ends the entry, with a line in the log',
  async (method) => {
    await rollBack();
    await driver.snapshotDelete(second, 'old');
    const volid = `local:${second}`;
    await assertNoSnapshotsLost(services.storage, volid);
    if (method === 'remove') await services.storage.remove(volid, 'requested');
    else expect(await driver.snapshotList((await services.storage.makeBase(volid)).slice(6))).toEqual([]);
    expect([listed(), logged]).toEqual([[], [expect.stringContaining('stored inside')]]);
    await expireEntries(services);
    expect([entries(), await driver.snapshotList(first)]).toEqual([[], ['old']]);
  },
);

test('on a shared storage, only the node that has the guest deletes the snapshots', async () => {
  await rollBack();
  const { store } = services;
  const text = store.get('storage.cfg')?.text.replace(/^dir: local\n/m, '$&\tshared 1\n') ?? '';
  const moveTo = (node: string) =>
    store.commit([], [{ path: catalog.guestClaim.path(100), text: `qemu ${node}\n` }]);
  await store.commit([], [{ path: 'storage.cfg', text }]);
  await moveTo('pve2');
  await deleteEntry(services, newest().id, 'test');
  await expireEntries(services);
  expect([listed(), (await snapshots()).flat().length]).toEqual([[], 4]);
  await moveTo('pve1');
  await expireEntries(services);
  expect([entries(), await snapshots()]).toEqual([[], [['old'], ['old']]]);
});

test('reports a disk that leaves a shared storage, and none that stays on its storage', async () => {
  await rollBack();
  expect(storageChanges(services, newest(), 100)).toEqual([]);
  const text = `${services.store.get('storage.cfg')?.text}\ndir: nas\n\tpath ${bed.root}/nas\n\tcontent images\n\tshared 1\n`;
  await services.store.commit([], [{ path: 'storage.cfg', text }]);
  await updateGuestConfigFile(services, 100, 'test', (file) => ({
    ...file,
    properties: { ...file.properties, scsi1: `nas:${second}` },
  }));
  expect(storageChanges(services, newest(), 100).map(String)).toEqual([
    expect.stringMatching(
      /^scsi1 changes from the shared storage 'nas' back to the local storage 'local'.* HA /,
    ),
  ]);
});

const sources = disks.map((name) => `local:${name}`);

test.each([
  ['trash', 'copies', false],
  ['delete', 'replicas', true],
])('the dry run of a migration reports "%s" if the target gets %s', async (action, _title, isReplica) => {
  await rollBack();
  const volumes = sources.map((volid) => ({ volid, storage: 'local', isReplica }));
  const report = () => reportRelease(services, undefined, volumes);
  const { consequences } = await runDryRun(withDryRunSupport(services.store), report);
  expect(consequences).toMatchObject((isReplica ? [newest().id] : sources).map((id) => ({ action, id })));
});

test('every state survives a migration, and returns once the disks have been migrated back', async () => {
  await rollBack();
  const oldest = newest();
  await write(3);
  await rollBack();
  await releaseSource(
    partial({ services, target: 'pve2', task: testTask() }),
    partial({ vmid: 100, path: 'moved', revision: 1 }),
    { copied: sources, replicated: [], moment: '' },
    { keepOnly() {} },
  );
  expect(listed().map(({ kind }) => kind)).toEqual(['rollback', 'rollback', 'disk', 'disk']);
  expect(await services.storage.list('local')).toEqual([]);
  for (const name of disks) {
    await driver.allocate({ vmid: 100, name: basename(name), format: 'qcow2', size: 16 * mib });
    await driver.snapshotCreate(name, 'old');
  }

  await inTask((task) => restoreState(services, listed().find(({ id }) => id === oldest.id) ?? oldest, task));
  for (const key of ['scsi0', 'scsi1']) {
    const name = config().properties[key]?.replace('local:', '') ?? '';
    await run('qemu-io', ['-f', 'qcow2', '-c', 'read -P 2 0 1M', driver.path(name)]);
    expect(await driver.snapshotList(name)).not.toContain('old');
  }
});

/** Records the newest entry as that of another node, from which the guest has come here. */
async function madeOnOtherNode(): Promise<void> {
  const entry = newest();
  const members = { path: catalog.members.path(), text: JSON.stringify({ nodes: { pve1: {}, pve2: {} } }) };
  await services.store.commit([], [members, entryRemoval(entry), entryWrite({ ...entry, node: 'pve2' })]);
}

test('a state on a shared storage returns on the new node of its guest', async () => {
  await rollBack();
  const text = services.store.get('storage.cfg')?.text.replace(/^dir: local\n/m, '$&\tshared 1\n') ?? '';
  await services.store.commit([], [{ path: 'storage.cfg', text }]);
  await madeOnOtherNode();
  await undo();
  await expectData(2);
  expect(entries().map(({ node }) => node)).toEqual(['pve1']);
});

test('the refusal for a state on a local storage of another node names the commands', async () => {
  await rollBack();
  await madeOnOtherNode();
  await expect(undo()).rejects.toThrow(
    `'qm migrate 100 pve2', then run 'ryokan restore ${newest().id} --from-trash'`,
  );
});
