/** @module-tag safety */
import { mkdir, mkdtemp, readdir, rm, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { createLogger } from '../../host/log.ts';
import { createStorageManager } from '../core/configured-storages.ts';
import { assertLeftoverRemovable, listKeptLeftovers, removeKeptLeftover } from './kept-leftovers.ts';

let root: string;
let services: Parameters<typeof listKeptLeftovers>[0];
const write = (path: string, text: string) => services.store.commit([], [{ path, text }]);
const images = () => join(root, 'storage/images/100');

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'ryokan-kept-'));
  const store = new MemoryStore();
  const paths = { root, storage: join(root, 'storage') };
  const storage = createStorageManager({ store, paths, node: 'pve1', log: createLogger('test', 'silent') });
  services = { store, storage, settings: { node: 'pve1' }, tasks: { list: () => ({ rows: [], total: 0 }) } };
  await write('storage.cfg', `dir: nas\n\tpath ${paths.storage}\n\tcontent images\n\tshared 1\n`);
});
afterEach(() => rm(root, { recursive: true }));

/** Creates a file in the image directory of guest 100 and returns its ID as a leftover. */
async function leave(file: string, ageSeconds = 7200): Promise<string> {
  const path = join(images(), file);
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, 'data');
  await utimes(path, Date.now() / 1000 - ageSeconds, Date.now() / 1000 - ageSeconds);
  return `nas:leftover/100/${file}`;
}

const list = async () =>
  (await listKeptLeftovers(services, 'nas')).map((kept) => ({ ...kept, reason: String(kept.reason) }));

test('lists the leftovers of a shared storage, and removes only idle ones that nothing needs', async () => {
  await write('nodes/pve1/qemu-server/100.conf', 'scsi0: nas:100/vm-100-disk-0.qcow2\n');
  const [staged, recent] = [await leave('.staging-1.raw'), await leave('.staging-2.raw', 60)];
  const needed = [await leave('snap-one-vm-100-disk-0.qcow2'), await leave('snap-one-vm-100-disk-2.qcow2')];
  await leave('vm-100-disk-2.qcow2');
  const orphan = await leave('snap-one-vm-100-disk-1.qcow2');
  expect(await list()).toMatchObject([
    { volid: staged, size: 4, reason: expect.stringContaining('temporary data') },
    { volid: recent, reason: expect.stringContaining('another node') },
    { volid: orphan, reason: expect.stringContaining('a snapshot') },
  ]);
  await expect(assertLeftoverRemovable(services, recent)).rejects.toThrow('within the last hour');
  for (const volid of [...needed, 'nas:leftover/100/../../dump'])
    await expect(assertLeftoverRemovable(services, volid)).rejects.toThrow('not set aside');
  for (const volid of [staged, orphan]) {
    await assertLeftoverRemovable(services, volid);
    await removeKeptLeftover(services.storage, volid);
  }
  expect(await readdir(images())).toHaveLength(4);
});

test('lists a volume that a rollback has moved away, with the size of its files', async () => {
  for (const name of ['old', 'new']) await leave(`.staging-1/${name}/data`);
  const [kept] = await list();
  expect(kept?.kind).toBe('replaced');
  expect(kept?.size).toBeGreaterThan(0);
});

test('does not list the temporary files of a locked guest', async () => {
  await leave('.staging-1.raw');
  await write('nodes/pve2/qemu-server/100.conf', 'lock: clone\n');
  expect(await list()).toEqual([]);
});
