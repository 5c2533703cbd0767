/** @module-tag safety */

import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { newConfigFile } from '../../guests/core/config/config-file.ts';
import { dropVolume } from '../../guests/core/copy/volume-switch.ts';
import { readGuest, registerGuest, updateGuestConfigFile } from '../../guests/core/guest-store.ts';
import { identityOf, isSameGuest } from '../../guests/core/identity.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { withLockedGuest } from '../../guests/guest.ts';
import { provisionContainer } from '../../guests/lxc/lifecycle/create.ts';
import { mergeChange } from '../../guests/qemu/config-change.ts';
import { run } from '../../host/process/exec.ts';
import { testTask } from '../../node/testing/services.ts';
import { trashEntries } from '../../storage/trash/entries.ts';
import { archiveContainer } from '../container/archive-container.ts';
import { restoredMounts } from '../container/replaced-mounts.ts';
import { containerRestorer } from '../container/restore-container.ts';
import { backupsInUse, restoreRecords, updateBackupState } from '../core/guest-state.ts';
import { planRun } from '../core/run-plan.ts';
import { withBackup } from '../core/source.ts';
import { backupStrategies } from '../strategies.ts';
import { backupGuest } from '../take/backup-guest.ts';
import { destinationOf } from '../take/destination/destinations.ts';
import { settleLiveRestores } from './replaced-guest.ts';
import { restoreConfig } from './restore-config.ts';
import { commitRestore, withRestoreOptions } from './restore-guest.ts';

let bed: Testbed;
let archive: string;
const task = testTask({ user: 'root@pam' });

beforeEach(async () => {
  bed = await Testbed.make();
  const { datastore } = await bed.services.storage.driver('local');
  const backup = await datastore?.begin({ type: 'ct', vmid: 100, time: 1000 });
  await backup?.addBlob('pct.conf', Buffer.from('hostname: saved\nunprivileged: 1\n'));
  await backup?.finish();
  archive = `local:backup/${backup?.name}`;
});
afterEach(() => bed.cleanup());

const register = (text: string) => registerGuest(bed.services.store, 'lxc', 'pve1', 100, text, 'test');
const properties = () => readGuest(bed.services.store, 'lxc', 'pve1', 100).file.properties;

function restoreAll(): Promise<void> {
  const request = { type: 'lxc', vmid: 100, archive, storage: undefined, unique: false } as const;
  const options = { ...request, changes: {}, limitFor: () => undefined };
  return withRestoreOptions(bed.services, options, task, async () => {});
}

const restoreOnlyConfig = () =>
  withBackup(bed.services.storage, archive, (source) =>
    withLockedGuest(bed.services, 100, task, (guest) => restoreConfig(bed.services, guest, source, task)),
  );

test.each(['protection: 1', 'template: 1', 'lock: mounted'])(
  'does not replace a guest that got "%s" while the restore waited for its lock',
  async (line) => {
    await register(`${line}\n`);
    await expect(restoreAll()).rejects.toThrow(/unable to restore|is locked/);
    await expect(restoreOnlyConfig()).rejects.toThrow(/unable to restore|is locked/);
  },
);

test('restores into a VMID that is reserved for it', async () => {
  await register('lock: create\n');
  await restoreAll();
});

test('keeps the parent snapshot and the ID map of the disks when it restores a config', async () => {
  await register(
    'hostname: saved\nparent: one\nlxc.idmap: u 0 200000 65536\nlxc.idmap: g 0 200000 65536\n\n[one]\nsnaptime: 1\n',
  );
  const before = properties();
  await restoreOnlyConfig();
  expect(properties()).toEqual(before);
});

test("does not take over the addresses of the backup's original when it restores a config", async () => {
  const net = (mac: number, ip: number) => `name=eth0,hwaddr=BC:24:11:00:00:0${mac},ip=192.0.2.${ip}/24`;
  const saved = `hostname: original\nmeta: uid=${'a'.repeat(32)}\nnet0: ${net(1, 5)}\nunprivileged: 1\n`;
  const { datastore } = await bed.services.storage.driver('local');
  const backup = await datastore?.begin({ type: 'ct', vmid: 200, time: 1000 });
  await backup?.addBlob('pct.conf', Buffer.from(saved));
  await backup?.finish();
  archive = `local:backup/${backup?.name}`;
  await registerGuest(bed.services.store, 'lxc', 'pve1', 200, saved, 'test');
  await register(`meta: uid=${'b'.repeat(32)}\nnet0: ${net(2, 6)}\n`);
  await restoreOnlyConfig();
  expect(properties()).toMatchObject({ hostname: 'original', net0: `${net(2, 5)},link_down=1` });
});

test('does not let a later disk with the name of a replaced disk expire', async () => {
  const { store } = bed.services;
  const [removed, untouched] = ['local:100/vm-100-disk-0.raw', 'local:100/vm-100-disk-1.raw'];
  await register(`unused0: ${removed}\nunused1: ${untouched}\n`);
  await updateBackupState(store, 100, {
    replaced: [removed, untouched].map((volume) => ({ volume, until: 1 })),
  });
  const { config } = guestDrivers.lxc;
  await updateGuestConfigFile(bed.services, 100, 'test', (file) => dropVolume(config, file, removed));
  expect(restoreRecords(store, 100).replaced).toEqual([{ volume: untouched, until: 1 }]);
});

test('releases the backup of an abandoned live restore, and keeps the old disk', async () => {
  const { store, storage } = bed.services;
  const allocate = () => storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  const [old, overlay] = [await allocate(), await allocate()];
  await registerGuest(store, 'qemu', 'pve1', 100, `unused0: ${old}\n`, 'test');
  await updateBackupState(store, 100, {
    replaced: [{ volume: old, until: 1, trashDays: 3 }],
    liveRestore: { archive, digest: '', volumes: [overlay] },
  });
  await settleLiveRestores(bed.services, task);
  expect(backupsInUse(store).inUse).toEqual([archive]);
  await storage.remove(overlay, 'requested');
  await settleLiveRestores(bed.services, task);
  expect(backupsInUse(store).inUse).toEqual([]);
  expect(restoreRecords(store, 100).replaced).toEqual([]);
  await expect(storage.info(old)).resolves.toBeDefined();
});

test('trashes the disk that a live restore has replaced, unless a pending change or another guest attaches it', async () => {
  const { store, storage } = bed.services;
  const allocate = () => storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  const [pending, lent, idle] = [await allocate(), await allocate(), await allocate()];
  const config = `unused0: ${pending}\nunused1: ${lent}\nunused2: ${idle}\n`;
  await registerGuest(store, 'qemu', 'pve1', 100, config, 'test');
  await registerGuest(store, 'qemu', 'pve1', 101, `scsi0: ${lent}\n`, 'test');
  await updateBackupState(store, 100, {
    replaced: [pending, lent, idle].map((volume) => ({ volume, until: 1, trashDays: 30 })),
  });
  const change = { set: { sata0: pending }, delete: [], revert: [], force: false };
  await updateGuestConfigFile(bed.services, 100, 'test', (file) => mergeChange(file, change, true, 100));
  await settleLiveRestores(bed.services, { log() {}, warn() {} });
  const volumes = await storage.list('local', { content: 'images' });
  expect(volumes.map(({ volid }) => volid).sort()).toEqual([pending, lent]);
  const { file } = readGuest(store, 'qemu', 'pve1', 100);
  expect(file.properties).toEqual({ unused0: pending, unused1: lent });
  expect(file.pending.properties).toEqual({ sata0: pending });
  expect(restoreRecords(store, 100).replaced).toEqual([]);
  const [{ expires = 0, timeMs } = expect.unreachable()] = trashEntries(store, 'pve1');
  expect((expires - timeMs / 1000) / 86_400).toBeCloseTo(30);
});

test('leaves a replaced disk whose record names no time in the trash as an unused disk', async () => {
  const { store, storage } = bed.services;
  const volume = await storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  await registerGuest(store, 'qemu', 'pve1', 100, `unused0: ${volume}\n`, 'test');
  await updateBackupState(store, 100, { replaced: [{ volume, until: 1 }] });
  await settleLiveRestores(bed.services, task);
  expect(readGuest(store, 'qemu', 'pve1', 100).file.properties).toEqual({ unused0: volume });
  await expect(storage.info(volume)).resolves.toBeDefined();
});

test.each([
  ['keeps a replaced disk in the trash for keep-replaced days', 90, [30], undefined],
  [
    'keeps it as an unused disk if the storage is too full for the trash',
    1,
    [],
    'local:100/vm-100-disk-0.raw',
  ],
])('%s', async (_title, available, days, unused0) => {
  const { store, storage } = bed.services;
  const scsi0 = await storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  await registerGuest(store, 'qemu', 'pve1', 100, `scsi0: ${scsi0}\n`, 'test');
  const summary = { ...(await storage.summary('local')), total: 100, used: 100 - available, available };
  vi.spyOn(storage, 'summary').mockResolvedValue(summary);
  const restored = { config: newConfigFile({}), backedUp: { scsi0 }, readFirewall: async () => undefined };
  const options = { keepReplaced: 30, allowsIdentityMismatch: true };
  await commitRestore(bed.services, backupStrategies.qemu, 100, restored, options, task);
  expect(readGuest(store, 'qemu', 'pve1', 100).file.properties.unused0).toBe(unused0);
  const entries = trashEntries(store, 'pve1');
  expect(entries.map(({ expires = 0, timeMs }) => Math.round((expires - timeMs / 1000) / 86_400))).toEqual(
    days,
  );
});

test('keeps the backup of an unfinished live restore as long as a forced restore keeps its disks', async () => {
  const { store } = bed.services;
  const overlay = 'local:100/vm-100-disk-0.qcow2';
  await registerGuest(store, 'qemu', 'pve1', 100, `scsi0: ${overlay}\n`, 'test');
  await updateBackupState(store, 100, { liveRestore: { archive, digest: '', volumes: [overlay] } });
  const restored = { config: newConfigFile({}), backedUp: {}, readFirewall: async () => undefined };
  await commitRestore(bed.services, backupStrategies.qemu, 100, restored, {}, task);
  expect(backupsInUse(store).inUse).toEqual([archive]);
});

test.each(['', 'meta: uid=new\n', 'meta: ctime=5,uid=new\n'])(
  'does not adopt the backups of an earlier guest when it restores their config into a guest with %j',
  async (meta) => {
    await register(`hostname: new\n${meta}`);
    await restoreOnlyConfig();
    expect(properties().hostname).toBe('saved');
    expect(isSameGuest(identityOf(properties()), identityOf({ hostname: 'saved' }))).toBe(false);
  },
);

test.each([
  ['counts the backups of the guest', 'saved', 'max backup limit'],
  ['ignores the backups of an earlier guest', 'new', 'started'],
])('the backup limit with remove=0 %s', async (_title, hostname, outcome) => {
  await register(`hostname: ${hostname}\n`);
  const settings = planRun({ storage: 'local', remove: false, 'prune-backups': 'keep-last=1' }, {}).settings(
    bed.services.storage,
  );
  const destination = destinationOf(bed.services, settings);
  const hook = async (phase: string) => {
    if (phase === 'backup-start') throw new Error('started');
  };
  await expect(
    backupGuest(bed.services, { type: 'lxc', vmid: 100 }, { settings, destination, hook }, task),
  ).rejects.toThrow(outcome);
});

function provisionOn(rootfs: string, template: string, restores: boolean, warnings: string[] = []) {
  const change = { set: { rootfs, unprivileged: '0' }, delete: [], revert: [], force: false };
  const context = { ...task, warn: (line: unknown) => void warnings.push(String(line)), undo() {} };
  return provisionContainer(bed.services, 100, { change, archive: template, restores }, context);
}

test('refuses to create a container on a directory of the node that has no files', async () => {
  await register('lock: create\n');
  await expect(provisionOn('/nonexistent/root', archive, false)).rejects.toThrow('not a storage volume');
});

test('refuses to restore a root volume into a directory of the node', () => {
  const backup = { rootfs: 'local:100/vm-100-disk-0.raw' };
  expect(() => restoredMounts(backup, { rootfs: '/srv/root' })).toThrow('not a storage volume');
});

test.for([false, true])(
  'uses a filled directory of the node as the root without changing it (restore: %s)',
  async (restores, { skip, onTestFinished }) => {
    if (process.getuid?.() !== 0) skip('unpacking needs root');
    await register('lock: create\n');
    const root = await mkdtemp(join(tmpdir(), 'ryokan-root-'));
    onTestFinished(() => rm(root, { recursive: true }));
    await writeFile(join(root, 'own'), '');
    const template = join(bed.root, 'template.tar');
    await run('tar', ['--create', '--file', template, '--directory', root, '--transform=s/own/new/', 'own']);
    const warnings: string[] = [];
    expect((await provisionOn(root, template, restores, warnings)).rootfs).toBe(root);
    expect(warnings.join()).toContain('is used as it is');
    expect(await readdir(root)).toEqual(['own']);
    expect(await readdir(bed.services.paths.lxcRun)).not.toContain('100.mount');
  },
);

test.each([
  ['/srv/root', true],
  ['local:100/vm-100-disk-0.raw', false],
])('a restore of the root %s into a new volume warns that its files are missing: %s', async (root, warns) => {
  await register('lock: create\n');
  const warnings: string[] = [];
  const source = { blob: async () => Buffer.from(`rootfs: ${root}\n`), name: 'backup' };
  const options = { source, changes: { rootfs: 'absent:1' }, limit: {} };
  const context = { ...task, warn: (line: unknown) => void warnings.push(String(line)) };
  // The storage does not exist, so the restore ends before it needs root to unpack.
  await expect(
    containerRestorer.restoreVolumes(bed.services, 100, partial(options), context),
  ).rejects.toThrow('absent');
  expect(warnings.join().includes('was not a storage volume')).toBe(warns);
});

test('does not write an empty backup of a container whose root is a directory of the node', async () => {
  await register('rootfs: /nonexistent/root\n');
  await expect(archiveContainer(bed.services, 100, partial({}), partial({}), task)).rejects.toThrow(
    'root file system is not backed up',
  );
});
