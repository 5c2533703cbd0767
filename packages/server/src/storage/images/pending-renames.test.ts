/**
 * Interrupts the rename of a volume chain after each of its steps.
 *
 * @module-tag safety
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { createLogger } from '../../host/log.ts';
import { run } from '../../host/process/exec.ts';
import { createStorageManager } from '../core/configured-storages.ts';
import type { StorageManager } from '../core/manager.ts';
import { FileLayers } from '../drivers/dir/dir-layers.ts';

const [from, to] = ['100/vm-100-disk-0.qcow2', '101/vm-101-disk-0.qcow2'];
let root: string;
let store: MemoryStore;
let manager: StorageManager;
const allocate = () => manager.allocate('chains', { vmid: 100, format: 'qcow2', size: 1024 ** 2 });
const snapshotsOf = async (name: string) => (await manager.driver('chains')).snapshotList(name);

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'ryokan-renames-'));
  store = new MemoryStore();
  const paths = { root, storage: join(root, 'storage') };
  const text = `dir: chains\n\tpath ${paths.storage}\n\tcontent images\n\tsnapshot-as-volume-chain 1\n`;
  await store.commit([], [{ path: 'storage.cfg', text }]);
  manager = createStorageManager({ store, paths, node: 'pve1', log: createLogger('test', 'silent') });
  await run('qemu-io', ['-f', 'qcow2', '-c', 'write -P 7 0 4k', await manager.path(await allocate())]);
  for (const name of ['one', 'two']) await (await manager.driver('chains')).snapshotCreate(from, name);
});
afterEach(async () => {
  vi.restoreAllMocks();
  await rm(root, { recursive: true });
});

/** Fails the rename once `moves` of the two snapshots have their new name. */
async function interruptRename(moves: number): Promise<void> {
  const { move } = FileLayers.prototype;
  let done = 0;
  const spy = vi.spyOn(FileLayers.prototype, 'move').mockImplementation(async (layer, path) => {
    if (moves > 0) await move(layer, path);
    if (++done >= moves) throw new Error('killed');
  });
  await expect(manager.rename(`chains:${from}`, 101, { withSnapshots: true })).rejects.toThrow('killed');
  spy.mockRestore();
}

test.each([0, 1, 2])(
  'finishes a rename that stopped after %i snapshots when the volume is used',
  async (moves) => {
    await interruptRename(moves);
    await run('qemu-io', ['-f', 'qcow2', '-c', 'read -P 7 0 4k', await manager.path(`chains:${to}`)]);
    expect(await snapshotsOf(to)).toEqual(['one', 'two']);
    expect(store.list('nodes/')).toEqual([]);
  },
);

test('does not give the snapshots to a new volume with the old name', async () => {
  await interruptRename(0);
  expect(await allocate()).toBe(`chains:${from}`);
  expect([await snapshotsOf(from), await snapshotsOf(to)]).toEqual([[], ['one', 'two']]);
});

test('blocks the old name while the rename cannot be finished, until the volume is removed', async () => {
  await interruptRename(0);
  vi.spyOn(FileLayers.prototype, 'move').mockRejectedValue(new Error('I/O error'));
  await expect(allocate()).rejects.toThrow('was interrupted');
  await manager.remove(`chains:${to}`, 'requested');
  await manager.beforeCreate('chains', 100);
});

test('finishes the interrupted rename of a raw image, which has no layers', async () => {
  const volid = await manager.allocate('chains', { vmid: 102, format: 'raw', size: 1024 ** 2 });
  const commit = store.commit.bind(store);
  const spy = vi.spyOn(store, 'commit').mockImplementation(async (conditions, writes, options) => {
    if (writes.some(({ path, text }) => path.includes('/renames/') && text === null))
      throw new Error('killed');
    return commit(conditions, writes, options);
  });
  await expect(manager.rename(volid, 103, { withSnapshots: true })).rejects.toThrow('killed');
  spy.mockRestore();
  expect(store.list('nodes/')).toHaveLength(1);
  await manager.beforeCreate('chains', 102);
  expect(store.list('nodes/')).toEqual([]);
});
