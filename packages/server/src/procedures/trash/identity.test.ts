/** @module-tag safety */
import { expect, test } from 'vitest';
import { bed, useTestbed } from '../../api/handlers/storage/testing/local-storage-testbed.ts';
import { commitRestore } from '../../backup/restore/restore-guest.ts';
import { backupStrategies } from '../../backup/strategies.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { newConfigFile } from '../../guests/core/config/config-file.ts';
import { readGuest, registerGuest } from '../../guests/core/guest-store.ts';
import { identityOf } from '../../guests/core/identity.ts';
import { testTask } from '../../node/testing/services.ts';
import { trashEntries } from '../../storage/trash/entries.ts';
import { restoreState } from './restore-state.ts';

useTestbed();

test.each([false, true])(
  "undoes and repeats the restore of another guest's backup (live: %s)",
  async (isLive) => {
    const { services } = bed;
    const { store, storage } = services;
    const task = testTask({ user: 'root@pam' });
    const allocate = () => storage.allocate('local', { vmid: 100, format: 'qcow2', size: 1024 ** 2 });
    const path = catalog.guestFirewall.path(100);
    const state = () => ({ ...readGuest(store, 'qemu', 'pve1', 100).file, firewall: store.get(path)?.text });
    const undo = () => restoreState(services, trashEntries(store, 'pve1')[0] ?? expect.unreachable(), task);
    const settings = `meta: rtime=1,uid=${'a'.repeat(32)}\nname: wiki\nscsi0: ${await allocate()}\n`;
    await registerGuest(store, 'qemu', 'pve1', 100, `${settings}\n[one]\n${settings}snaptime: 1\n`, 'test');
    await store.commit([], [{ path, text: '[RULES]\nIN DROP\n' }]);
    const wiki = state();
    const job = 'vzdump: nightly\n\tschedule daily\n\tall 1\n';
    const exclude = () => store.commit([], [{ path: 'jobs.cfg', text: `${job}\texclude 100\n` }]);
    await exclude();

    const properties = { meta: `uid=${'b'.repeat(32)}`, name: 'db', scsi0: await allocate() };
    const readFirewall = async () => '[RULES]\nIN ACCEPT\n';
    const restored = { config: newConfigFile(properties), backedUp: properties, readFirewall };
    await commitRestore(
      services,
      backupStrategies.qemu,
      100,
      restored,
      { identity: identityOf(properties), isLive },
      task,
    );
    const db = state();
    expect(store.get('jobs.cfg')?.text).not.toContain('exclude');
    await exclude();
    expect(trashEntries(store, 'pve1')).toMatchObject([{ kind: 'restore', guest: { name: 'wiki' } }]);
    await undo();
    expect(state()).toEqual(wiki);
    expect(store.get('jobs.cfg')?.text).not.toContain('exclude');
    await undo();
    expect(state()).toEqual(db);
  },
);
