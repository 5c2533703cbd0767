/** Tests what the conformance tests do not cover for the snapshots of raw images. */
import { link, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { StorageDriver } from '../../core/driver.ts';
import { createDirDriver } from './dir.ts';

const volume = '100/vm-100-disk-0.raw';
let path: string;
let driver: StorageDriver;

const write = (word: string) => writeFile(driver.path(volume), word, { flag: 'r+' });
const read = async (name: string) => (await readFile(driver.path(name))).toString('latin1', 0, 3);
const files = (vmid: number) => readdir(join(path, `images/${vmid}`)).catch(() => []);

beforeEach(async () => {
  path = await mkdtemp(join(tmpdir(), 'ryokan-copies-'));
  driver = createDirDriver({ storage: 'local', type: 'dir', properties: { path } });
  await driver.activate();
  await driver.allocate({ vmid: 100, format: 'raw', size: 8 * 1024 ** 2 });
  await write('old');
  await driver.snapshotCreate(volume, 'one');
  await write('new');
});
afterEach(() => rm(path, { recursive: true }));

it('stores a snapshot as a sparse, private file that is neither a volume nor a leftover', async () => {
  const { blocks, mode } = await stat(`${driver.path(volume)}@one`);
  expect([blocks < 1000, mode & 0o777]).toEqual([true, 0o600]);
  expect((await driver.list()).map(({ name }) => name)).toEqual([volume]);
  expect(await driver.leftovers?.()).toEqual([]);
});

it('keeps the discarded state as a volume, also if the rollback is repeated', async () => {
  for (const _attempt of [1, 2]) await driver.snapshotRollback(volume, 'one', { keepAs: 'vm-100-kept.raw' });
  expect([await read(volume), await read('100/vm-100-kept.raw')]).toEqual(['old', 'new']);
  expect(await driver.snapshotList(volume)).toEqual(['one']);
});

it('turns a snapshot that is no longer needed into the image', async () => {
  await driver.snapshotRollback(volume, 'one', { mayConsume: true });
  expect([await read(volume), await files(100)]).toEqual(['old', ['vm-100-disk-0.raw']]);
});

it('does not write to a snapshot that a crash has left linked to the staging file', async () => {
  await link(`${driver.path(volume)}@one`, join(path, 'images/100/.staging-vm-100-disk-0.raw'));
  await driver.snapshotCreate(volume, 'two');
  await driver.snapshotRollback(volume, 'one');
  expect(await read(volume)).toBe('old');
});

it('renames an image only together with its snapshots', async () => {
  await expect(driver.rename(volume, 101)).rejects.toThrow('has snapshots');
  await expect(driver.makeBase(volume)).rejects.toThrow('has snapshots');
  await driver.allocate({ vmid: 101, format: 'raw', size: 1024 ** 2 });
  const taken = { withSnapshots: true, name: 'vm-101-disk-0.raw' };
  await expect(driver.rename(volume, 101, taken)).rejects.toThrow('already exists');
  const renamed = await driver.rename(volume, 101, { withSnapshots: true });
  expect(await files(100)).toEqual([]);
  expect(await files(101)).toEqual(['vm-101-disk-0.raw', 'vm-101-disk-1.raw', 'vm-101-disk-1.raw@one']);
  await driver.snapshotRollback(renamed, 'one');
  expect(await read(renamed)).toBe('old');
});

it('lists a snapshot without its image as a leftover, and does not give it to a new image', async () => {
  await rm(driver.path(volume));
  expect(await driver.leftovers?.()).toMatchObject([{ name: `${volume}@one`, kind: 'snapshot' }]);
  expect(await driver.allocate({ vmid: 100, format: 'raw', size: 1024 ** 2 })).toBe('100/vm-100-disk-1.raw');
});
