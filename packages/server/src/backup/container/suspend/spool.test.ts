import { mkdtemp, readdir, rmdir } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import * as space from './scratch-space.ts';
import { Spool } from './spool.ts';

test('continues in a folder with free space, and leaves no file there', async () => {
  const folder = await mkdtemp('/dev/shm/ryokan-spool-');
  onTestFinished(() => rmdir(folder));
  // /proc reports no free blocks.
  const spool = new Spool([{ path: '/proc' }, { path: folder }], 4);
  onTestFinished(() => spool.close());
  for (const part of ['abc', 'def', 'g']) await spool.write(Buffer.from(part));
  expect(await readdir(folder)).toEqual([]);
  expect(await text(spool.read())).toBe('abcdefg');
});

test('reports that it is full when no folder has space', async () => {
  const spool = new Spool([], 4);
  await expect(spool.write(Buffer.alloc(5))).rejects.toThrow(/no space/);
  expect(spool.isFull).toBe(true);
});

test('leaves space for the backup on the file system that receives it', async () => {
  const usable = vi.spyOn(space, 'usableBytes').mockResolvedValue(100);
  onTestFinished(() => usable.mockRestore());
  const spool = new Spool([{ path: '/dev/shm', holdsBackup: true }], 0);
  onTestFinished(() => spool.close());
  await spool.write(Buffer.alloc(30));
  usable.mockResolvedValue(70);
  await expect(spool.write(Buffer.alloc(30))).rejects.toThrow(/no space/);
});

test('asks for space before it gives up a folder', async () => {
  const usable = vi.spyOn(space, 'usableBytes').mockResolvedValue(0);
  onTestFinished(() => usable.mockRestore());
  const spool = new Spool([{ path: '/dev/shm' }], 0, async (_folder, bytes) => {
    usable.mockResolvedValue(bytes);
  });
  onTestFinished(() => spool.close());
  await spool.write(Buffer.from('abc'));
  expect(await text(spool.read())).toBe('abc');
});
