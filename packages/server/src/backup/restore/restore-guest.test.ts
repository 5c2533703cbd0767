/** @module-tag safety */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Testbed } from '../../api/handlers/storage/storage-testbed.ts';
import { newConfigFile } from '../../guests/core/config/config-file.ts';
import { dropVolume } from '../../guests/core/copy/volume-switch.ts';
import { readGuest, registerGuest, updateGuestConfigFile } from '../../guests/core/guest-store.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { withLockedGuest } from '../../guests/guest.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { backupState, liveRestoreArchives, updateBackupState } from '../guest-state.ts';
import { backupStrategies } from '../strategies.ts';
import { restoreConfig } from './restore-config.ts';
import { commitRestore, withRestoreOptions } from './restore-guest.ts';
import { withBackup } from './source.ts';

let bed: Testbed;
let archive: string;
const task = {
  log() {},
  keep() {},
  user: 'root@pam',
  signal: new AbortController().signal,
} as unknown as TaskContext;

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
    'parent: one\nlxc.idmap: u 0 200000 65536\nlxc.idmap: g 0 200000 65536\n\n[one]\nsnaptime: 1\n',
  );
  const before = properties();
  await restoreOnlyConfig();
  expect(properties()).toEqual({ ...before, hostname: 'saved' });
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
  expect(backupState(store, 100).replaced).toEqual([{ volume: untouched, until: 1 }]);
});

test('keeps the backup of an unfinished live restore as long as a forced restore keeps its disks', async () => {
  const { store } = bed.services;
  const overlay = 'local:100/vm-100-disk-0.qcow2';
  await registerGuest(store, 'qemu', 'pve1', 100, `scsi0: ${overlay}\n`, 'test');
  await updateBackupState(store, 100, { liveRestore: { archive, digest: '', volumes: [overlay] } });
  const restored = { config: newConfigFile({}), backedUp: {}, readFirewall: async () => undefined };
  await commitRestore(bed.services, backupStrategies.qemu, 100, restored, {}, task);
  expect(liveRestoreArchives(store)).toEqual([archive]);
});
