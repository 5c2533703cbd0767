/**
 * Tests retention, adoption and recovery for a guest that exists at two sites which share a backup storage.
 *
 * @module-tag safety
 */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Testbed } from '../../../api/handlers/storage/testing/storage-testbed.ts';
import { markNodeRestored } from '../../../config-store/backup-files.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { readGuest, registerGuest, removeGuest } from '../../../guests/core/guest-store.ts';
import { identityOf } from '../../../guests/core/identity.ts';
import { adopt } from '../../../reclaim/adoption.ts';
import { updateBackupState } from '../../core/guest-state.ts';
import { pruneRecords, recordRestore, settleOwnership, takeOverGuest } from '../../core/ownership.ts';
import { markedBackups } from '../../keep/prune.ts';
import { listBackups, usableBackups } from './backups.ts';

const { signal } = new AbortController();
const start = 1_700_000_000;
/** The `meta` of one guest before it had a uid, and of two of its instances. Backups are an hour apart. */
const [legacy, first, second] = [
  'ctime=1',
  `ctime=1,rtime=${start + 60}000,uid=a`,
  `ctime=1,rtime=${start + 90}000,uid=a`,
];
const configOf = (meta: string) => `meta: ${meta}\n`;
const path = 'nodes/pve1/lxc/100.conf';

let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make();
});
afterEach(() => bed.cleanup());

const create = (meta: string) =>
  registerGuest(bed.services.store, 'lxc', 'pve1', 100, configOf(meta), 'test');
const destroy = () => removeGuest(bed.services.store, 'lxc', 'pve1', 100, 'test');
const properties = () => readGuest(bed.services.store, 'lxc', 'pve1', 100).file.properties;

async function restore(meta: string): Promise<void> {
  const { store } = bed.services;
  await registerGuest(store, 'lxc', 'pve1', 100, 'lock: create\n', 'test');
  await recordRestore(bed.services, 100, identityOf({ meta }), identityOf({ meta: first }));
  await store.commit([], [{ path, text: configOf(meta) }]);
}

async function backUp(...metas: string[]): Promise<void> {
  const { datastore } = await bed.services.storage.driver('local');
  for (const [index, meta] of metas.entries()) {
    const backup = await datastore?.begin({ type: 'ct', vmid: 100, time: start + index * 3600 });
    await backup?.addBlob('pct.conf', Buffer.from(configOf(meta)));
    await backup?.finish();
  }
}

/** Returns the positions of the backups that keep-last=1 removes. */
async function expired(store = bed.services.store): Promise<number[]> {
  const marked = await markedBackups(
    bed.services.storage,
    'local',
    { 'keep-last': 1 },
    pruneRecords({ ...bed.services, store }),
  );
  return marked.reverse().flatMap(({ mark }, index) => (mark === 'remove' ? index : []));
}

test('the first site prunes its own backups, also from before the uid, and none of another site', async () => {
  await create(first);
  await backUp(legacy, first, first, second, second, legacy, legacy);
  expect(await expired()).toEqual([0, 1]);
});

test.each(['a restore', 'restore-node'])(
  "after %s, prunes the first site's backups only once they are adopted",
  async (how) => {
    if (how === 'a restore') await restore(second);
    else {
      await create(first);
      await takeOverGuest(bed.services.store, 100, Date.now());
    }
    const { meta = '' } = properties();
    // Identities are cached by the name and size of a backup, so the two runs need different sizes.
    await backUp(legacy, first, first, ...Array(2).fill(`${meta},note=${how}`));
    expect(await expired()).toEqual([3]);
    await bed.call('PUT', '/storage/local', { 'prune-backups': 'keep-last=1' });
    const { data } = await bed.call('GET', '/nodes/pve1/storage/local/reclaimable');
    expect(data).toMatchObject({ items: [], unknown: Array(3).fill({ adoptable: 1 }) });
    await adopt(bed.services, { storage: 'local', vmid: 100 }, signal);
    expect(await expired()).toEqual([0, 1, 2, 3]);
  },
);

test.each(['this', 'an earlier'])(
  'keeps pruning after %s release has restored a destroyed guest, also in another cluster',
  async (release) => {
    const { store } = bed.services;
    await create(first);
    await destroy();
    await (release === 'this' ? restore(second) : create(second));
    await backUp(legacy, first, second);
    expect(await expired()).toEqual([0, 1]);
    await settleOwnership(bed.services, 100);
    const joined = new MemoryStore();
    await joined.commit(
      [],
      store.list('').map(({ path, text }) => ({ path, text })),
    );
    expect(await expired(joined)).toEqual([0, 1]);
  },
);

test('gains no backups by destroying and restoring a guest during a drill', async () => {
  await create(first);
  await takeOverGuest(bed.services.store, 100, Date.now());
  await destroy();
  await restore(second);
  await backUp(legacy, first, first, second);
  expect(await expired()).toEqual([]);
});

test('does not own the backups of a guest that has stayed in the cluster which this node has left', async () => {
  const { store } = bed.services;
  await create(first);
  await store.commit(
    [],
    [
      { path, text: null },
      { path: 'nodes/pve2/lxc/100.conf', text: configOf(first) },
      { path: 'vmlist/100', text: 'lxc pve2\n' },
    ],
  );
  await removeGuest(store, 'lxc', 'pve2', 100, 'test');
  await restore(second);
  await backUp(first, first, second);
  expect(await expired()).toEqual([]);
});

test("recovers from the original node's backup rather than from the newer one of a drill", async () => {
  await create(first);
  await takeOverGuest(bed.services.store, 100, Date.now());
  await backUp(first, second);
  const context = { services: bed.services, signal, warn() {} };
  const guest = { type: 'lxc', vmid: 100, properties: properties() } as const;
  const order = [];
  for await (const backup of usableBackups(context, await listBackups(context), guest))
    order.push(backup.properties.meta);
  expect(order).toEqual([first, second]);
});

test('a restored cluster member prunes nothing until it has taken over a guest', async () => {
  await create(first);
  await markNodeRestored(bed.services.paths.root);
  await backUp(first, first);
  expect(await expired()).toEqual([]);
  await settleOwnership(bed.services, 100);
  const { meta = '' } = properties();
  await backUp(meta, meta);
  expect(await expired()).toEqual([2]);
});

test('takes the backups of the lost node for its own, although their clock was ahead', async () => {
  const { store } = bed.services;
  await create(first);
  const { datastore } = await bed.services.storage.driver('local');
  const time = Math.floor(Date.now() / 1000) + 86_400;
  const backup = await datastore?.begin({ type: 'ct', vmid: 100, time });
  await backup?.addBlob('pct.conf', Buffer.from(configOf(first)));
  await backup?.finish();
  const warnings: unknown[] = [];
  const context = { services: bed.services, signal, warn: (text: unknown) => void warnings.push(text) };
  const backups = await listBackups(context);
  const volume = backups[0]?.volid ?? '';
  await updateBackupState(store, 100, { backup: { time, volume } });
  await takeOverGuest(store, 100, Date.now());
  const found = await usableBackups(context, backups, {
    type: 'lxc',
    vmid: 100,
    properties: properties(),
  }).next();
  expect([found.value?.volid, warnings]).toEqual([volume, []]);
});
