import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { newConfigFile } from '../../guests/core/config/config-file.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { identityOf } from '../../guests/core/identity.ts';
import { testTask } from '../../node/testing/services.ts';
import { findingsOf } from '../check/protection/protection.ts';
import { updateBackupState } from '../core/guest-state.ts';
import { commitRestore } from '../restore/restore-guest.ts';
import { backupStrategies } from '../strategies.ts';
import { BackupInventory } from './backup-inventory.ts';
import { BackupOwners } from './backup-owner.ts';

let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make();
});
afterEach(() => bed.cleanup());

const hourMs = 3600_000;
const { signal } = new AbortController();
const task = testTask({ user: 'root@pam', signal });

test.each([
  ['its own backup', 'first', false, []],
  ['another guest, keeping its uid', 'second', true, []],
  ['another guest', 'second', false, ['no-backup']],
])('reports the coverage of a guest that was replaced by %s', async (_title, uid, keepsUid, findings) => {
  const { services } = bed;
  const { store } = services;
  const config = 'hostname: first\nmeta: rtime=1,uid=first\n';
  await registerGuest(store, 'lxc', 'pve1', 100, config, 'test');
  // The VMID was claimed well before the backup.
  const history = store.history.bind(store);
  store.history = async (...args) =>
    (await history(...args)).map((change) => ({ ...change, time: change.time - 2 * hourMs }));
  const time = Math.floor((Date.now() - hourMs) / 1000);
  const { datastore } = await services.storage.driver('local');
  const backup = await datastore?.begin({ type: 'ct', vmid: 100, time });
  await backup?.addBlob('pct.conf', Buffer.from(config));
  await backup?.finish();
  const record = { time, volume: `local:backup/${backup?.name}` };
  await updateBackupState(store, 100, { backup: record, test: record });

  const properties = { hostname: uid, meta: `uid=${uid}` };
  const restored = { config: newConfigFile(properties), backedUp: {}, readFirewall: async () => undefined };
  const options = { identity: identityOf(properties), allowsIdentityMismatch: keepsUid };
  // The task dies as soon as the config is stored.
  const keep = () => {
    throw new Error('power failure');
  };
  await expect(
    commitRestore(services, backupStrategies.lxc, 100, restored, options, { ...task, keep }),
  ).rejects.toThrow('power failure');

  const state = (await new BackupInventory(services).statesOf([100], signal)).get(100) ?? {};
  expect(findingsOf(state, undefined)).toEqual(findings);
  expect(state.test).toEqual(findings.length === 0 ? record : undefined);
});

test.each([
  [101, 'mine', []],
  [102, 'theirs', ['no-backup']],
])(
  'attributes a backup of VMID %i that is newer than the guest by its uid, %s',
  async (vmid, uid, findings) => {
    const { services } = bed;
    const { store } = services;
    await registerGuest(store, 'lxc', 'pve1', vmid, 'meta: rtime=1,uid=mine\n', 'test');
    const history = store.history.bind(store);
    store.history = async (...args) =>
      (await history(...args)).map((change) => ({ ...change, time: change.time - 2 * hourMs }));
    const ctime = Math.floor((Date.now() - hourMs) / 1000);
    const { datastore } = await services.storage.driver('local');
    const backup = await datastore?.begin({ type: 'ct', vmid, time: ctime });
    await backup?.addBlob('pct.conf', Buffer.from(`meta: uid=${uid}\n`));
    await backup?.finish();

    const state = (await new BackupInventory(services).statesOf([vmid], signal)).get(vmid) ?? {};
    expect(findingsOf(state, undefined).filter((finding) => finding !== 'never-tested')).toEqual(findings);
    const owners = new BackupOwners(services, signal);
    const readHistory = vi.spyOn(store, 'history');
    const listed = { volid: `local:backup/${backup?.name}`, vmid, ctime };
    expect(await owners.isOfEarlierGuest(listed)).toBe(uid !== 'mine');
    const remote = { node: 'pve2', readIdentity: async () => identityOf({ meta: `uid=${uid}` }) };
    const elsewhere = { ...listed, volid: listed.volid.replace('local', 'other'), remote };
    expect(await owners.isOfOtherGuest(elsewhere)).toBe(uid !== 'mine');
    expect(readHistory).not.toHaveBeenCalled();
  },
);
