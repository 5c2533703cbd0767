/**
 * Tests which backups retention removes.
 *
 * @module-tag safety
 */
import { setImmediate } from 'node:timers/promises';
import { parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { identityOf } from '../../guests/core/identity.ts';
import { testTask } from '../../node/testing/services.ts';
import type { StorageManager } from '../../storage/core/manager.ts';
import { markedBackups, type PruneFilter, pruneBackups } from './prune.ts';

test('lists renamed archives for their guest, but neither removes nor counts them', async () => {
  const names = [
    '2026_01_04-00_00_00.keep.tar',
    '2026_01_03-00_00_00-before-upgrade.tar.zst',
    '2026_01_02-00_00_00.tar.zst',
    'golden.tar',
  ].map((name) => `backup/vzdump-lxc-101-${name}`);
  const list = async () => names.map((name) => ({ ...parseVolumeName(name), volid: `local:${name}` }));
  const storages = partial<StorageManager>({ list });
  const marked = await markedBackups(storages, 'local', { 'keep-last': 1 }, { vmid: 101 });
  expect(marked.map(({ mark }) => mark)).toEqual(['renamed', 'renamed', 'keep', 'renamed']);
});

/** Returns a storage with backups of these configs, oldest first. An error is a read error. */
function storageWith(configs: readonly (string | Error)[], facts: Record<number, object> = {}) {
  const names = configs.map((_, index) => nameOf(index));
  const open = async (name: string) => {
    const config = configs[names.indexOf(name)] ?? '';
    if (config instanceof Error) throw config;
    return { name, files: [], blob: async () => Buffer.from(config), close() {} };
  };
  return partial<StorageManager>({
    list: async () =>
      names.map((name, index) => ({
        ...parseVolumeName(`backup/${name}`),
        volid: `store:backup/${name}`,
        ...facts[index],
      })),
    driver: async () => ({ datastore: { open } }),
  });
}

/** Returns the marks for keep-last=1, oldest first. */
async function marksOf(
  configs: readonly (string | Error)[],
  filter: PruneFilter = {},
  facts: Record<number, object> = {},
): Promise<string[]> {
  return (await markedBackups(storageWith(configs, facts), 'store', { 'keep-last': 1 }, filter))
    .map(({ mark }) => mark)
    .reverse();
}

const nameOf = (index: number) => `ct/100/2026-01-0${index + 1}T00:00:00Z`;
const after = (index: number) => ({ sameGuestAs: `store:backup/${nameOf(index)}` });
const [first, second] = [
  'hostname: web\nmeta: ctime=1,uid=aaa\n',
  'hostname: web\nmeta: ctime=2,later=1,uid=bbb\n',
];

test('a new backup does not prune those of the previous guest with its VMID', async () => {
  expect(await marksOf([first, first, second, second], after(3))).toEqual(['keep', 'keep', 'remove', 'keep']);
  const legacy = 'hostname: web\n';
  expect(await marksOf([legacy, legacy, second], after(2))).toEqual(['keep', 'keep', 'keep']);
});

test('pruning a storage keeps the newest backup of each guest, and pruning a guest covers only that one', async () => {
  const configs = [first, first, second, second];
  expect(await marksOf(configs)).toEqual(['remove', 'keep', 'remove', 'keep']);
  const guest = identityOf({ meta: 'uid=bbb' });
  expect(await marksOf(configs, { guest })).toEqual(['keep', 'keep', 'remove', 'keep']);
});

test('prunes the backups from before a guest had a uid, unless they differ from it', async () => {
  const configs = ['hostname: mail\n', 'hostname: web\n', 'hostname: web\nmeta: uid=aaa\n'];
  expect(await marksOf(configs, after(2))).toEqual(['keep', 'remove', 'keep']);
});

test('keeps unreadable backups, and all older ones if the new backup is unreadable', async () => {
  const error = new Error('EIO');
  expect(await marksOf([error, first, first], after(2))).toEqual(['keep', 'remove', 'keep']);
  expect(await marksOf([first, first, error], after(2))).toEqual(['keep', 'keep', 'keep']);
});

test('keeps the backup that an unfinished live restore depends on', async () => {
  const inUse = [`store:backup/${nameOf(0)}`];
  expect(await marksOf([first, first, first], { ...after(2), inUse })).toEqual(['keep', 'remove', 'keep']);
});

test('warns if a damaged restore record keeps expired backups', async () => {
  const warnings: string[] = [];
  const task = testTask({ warn: (line) => void warnings.push(String(line)) });
  await pruneBackups(
    storageWith([first, first]),
    'store',
    { 'keep-last': 1 },
    { mayBeInUse: () => true },
    task,
  );
  expect(warnings).toEqual([expect.stringContaining('/etc/pve/backup-state')]);
});

test('keeps the last good backup while the server reuses the chunks of a damaged one', async () => {
  const marks = (spreadsDamage: boolean) =>
    marksOf([first, first, first], after(2), { 1: { verified: 'failed', spreadsDamage } });
  expect(await marks(true)).toEqual(['keep', 'keep', 'keep']);
  expect((await marks(false))[0]).toBe('remove');
});

test.each([
  [undefined, 1],
  [3, 3],
])(
  'with the limit %s, removes %i backups at a time and continues after a failure',
  async (limit, expected) => {
    const storages = storageWith(Array.from({ length: 6 }, () => first));
    const { datastore } = await storages.driver('store');
    const removals = { started: [] as string[], running: 0, most: 0 };
    const warnings: string[] = [];
    await pruneBackups(
      partial<StorageManager>({
        list: storages.list,
        driver: async () => ({ datastore: { ...datastore, maxConcurrentBackups: limit } }),
        async remove(volid: string) {
          removals.started.push(volid);
          removals.most = Math.max(removals.most, ++removals.running);
          await setImmediate();
          removals.running--;
          if (volid.endsWith(nameOf(1))) throw new Error('EIO');
        },
      }),
      'store',
      { 'keep-last': 1 },
      {},
      testTask({ warn: (line) => void warnings.push(String(line)) }),
    );
    expect(removals.started).toEqual([0, 1, 2, 3, 4].map((index) => `store:backup/${nameOf(index)}`));
    expect(removals.most).toBe(expected);
    expect(warnings).toEqual([expect.stringContaining('EIO')]);
  },
);
