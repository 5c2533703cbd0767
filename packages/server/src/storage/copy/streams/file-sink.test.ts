import { chmod, mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { assertNotDescriptorPath, assertNotVolumeItself, fileSink } from './file-sink.ts';

async function existingFile(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-sink-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const path = join(folder, 'file');
  await writeFile(path, 'earlier content');
  return path;
}

it('keeps an existing file if nothing is written', async () => {
  const path = await existingFile();
  await fileSink(path).close();
  expect(await readFile(path, 'utf8')).toBe('earlier content');
});

it('replaces all of an existing file', async () => {
  const path = await existingFile();
  const { sink, finish, close } = fileSink(path);
  for (const part of ['n', 'ew']) await sink(Buffer.from(part));
  await finish().finally(close);
  expect(await readFile(path, 'utf8')).toBe('new');
});

it('leaves no partial file and keeps an earlier one if the export does not finish', async () => {
  const path = await existingFile();
  for (const target of [path, `${path}-new`]) {
    const { sink, close } = fileSink(target);
    await sink(Buffer.from('part')).finally(close);
  }
  expect(await readdir(dirname(path))).toEqual(['file']);
  expect(await readFile(path, 'utf8')).toBe('earlier content');
});

it('writes through a symlink and keeps the mode of the replaced file', async () => {
  const path = await existingFile();
  await chmod(path, 0o640);
  for (const name of ['file', 'missing']) {
    await symlink(name, `${path}-to-${name}`);
    const { sink, finish, close } = fileSink(`${path}-to-${name}`);
    await sink(Buffer.from('new'));
    await finish().finally(close);
    expect(await readFile(join(dirname(path), name), 'utf8')).toBe('new');
  }
  expect((await stat(path)).mode & 0o777).toBe(0o640);
});

it('refuses the volume itself as the target, under any name', async () => {
  const path = await existingFile();
  await symlink(path, `${path}-link`);
  await expect(assertNotVolumeItself(`${path}-link`, path)).rejects.toMatchObject({ code: 'parameter' });
  await assertNotVolumeItself(`${path}-new`, path);
  await assertNotVolumeItself(await existingFile(), path);
});

it('names the target if it cannot be written', async () => {
  const path = `${await existingFile()}-missing/file`;
  const { sink, finish, close } = fileSink(path);
  const error = { code: 'failed', message: expect.stringContaining(`cannot write the export to '${path}'`) };
  await expect(sink(Buffer.from('a'))).rejects.toMatchObject(error);
  await expect(finish().finally(close)).rejects.toMatchObject(error);
});

it('refuses the paths of file descriptors, but not those of devices', () => {
  for (const path of ['/dev/stdout', '/dev//fd/63', '/proc/self/fd/20'])
    expect(() => assertNotDescriptorPath(path)).toThrow('file descriptor');
  for (const path of ['/dev/st0', '/dev/fd0', '/dev/shm/disk']) assertNotDescriptorPath(path);
});
