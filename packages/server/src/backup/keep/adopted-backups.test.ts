import { expect, onTestFinished, test } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { identityOf } from '../../guests/core/identity.ts';
import { updateBackupState } from '../core/guest-state.ts';
import { pruneRecords } from '../core/ownership.ts';
import { markedBackups } from './prune.ts';

test.each([
  ["prunes adopted backups without displacing the guest's own", 'mine', ['keep', 'keep', 'remove', 'keep']],
  ['ignores an adoption by an earlier guest', 'gone', ['keep', 'keep', 'keep', 'keep']],
])('%s', async (_title, adopter, newestFirst) => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const { store, storage } = bed.services;
  await registerGuest(store, 'lxc', 'pve1', 100, 'meta: uid=mine\n', 'test');
  const { datastore } = await storage.driver('local');
  const volumes: string[] = [];
  for (const [index, uid] of ['foreign', 'adopted', 'mine', 'adopted'].entries()) {
    const backup = await datastore?.begin({ type: 'ct', vmid: 100, time: 1_700_000_000 + index });
    await backup?.addBlob('pct.conf', Buffer.from(`meta: uid=${uid}\n`));
    await backup?.finish();
    if (uid === 'adopted') volumes.push(`local:backup/${backup?.name}`);
  }
  await updateBackupState(store, 100, {
    adopted: { guest: identityOf({ meta: `uid=${adopter}` }), volumes },
  });
  const filter = { vmid: 100, guest: identityOf({ meta: 'uid=mine' }), ...pruneRecords(bed.services) };
  const marked = await markedBackups(storage, 'local', { 'keep-last': 1 }, filter);
  expect(marked.map(({ mark }) => mark)).toEqual(newestFirst);
});
