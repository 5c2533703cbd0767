/**
 * Tests that a restore notices an incomplete tar stream, also inside an intact compressed file.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { unpackTemplate } from './unpack.ts';

/** Unpacks the first `length` bytes of an archive in which the header of the last file starts at byte 2560. */
async function unpackStart(
  length: number,
  { ignoresErrors = false, isPlain = false } = {},
): Promise<string[]> {
  const folder = await mkdtemp('/tmp/ryokan-unpack-');
  onTestFinished(() => rm(folder, { recursive: true }));
  const [tree, root, archive] = [join(folder, 'tree'), join(folder, 'root'), join(folder, 'a.tar')];
  for (const path of [tree, root]) await mkdir(path);
  for (const name of ['a', 'b']) await writeFile(join(tree, name), Buffer.alloc(1536));
  await run('tar', ['--format=ustar', '--sort=name', '--numeric-owner', '-cf', archive, '-C', tree, '.']);
  const start = (await readFile(archive)).subarray(0, length);
  await writeFile(archive, isPlain ? start : gzipSync(start));
  const lines: string[] = [];
  const log = (line: unknown) => void lines.push(String(line));
  const ids = [{ container: 0, host: 100_000, count: 65_536 }];
  await unpackTemplate({ archive, root, ids, isBackup: true, ignoresErrors, log });
  return lines;
}

test.each([2560, 3071, 4608])('refuses a backup that ends at byte %i', async (length) => {
  await expect(unpackStart(length)).rejects.toThrow('it is truncated');
});

test('does not take the zeros in a file for the end marker', async () => {
  await expect(unpackStart(2560, { isPlain: true })).rejects.toThrow('it is truncated');
});

test('reports the truncation if errors are ignored', async () => {
  expect((await unpackStart(2560, { ignoresErrors: true })).join()).toContain('it is truncated');
});

test('counts only the files of a complete backup', async () => {
  expect(await unpackStart(Infinity)).toEqual(["extracted 3 files from 'a.tar'"]);
});

test.each([true, false])('unpacks files in dev only with keepsDev (%s)', async (keepsDev) => {
  const folder = await mkdtemp('/tmp/ryokan-unpack-');
  onTestFinished(() => rm(folder, { recursive: true }));
  const [root, archive] = [join(folder, 'root'), join(folder, 'a.tar')];
  for (const path of [join(folder, 'dev'), root]) await mkdir(path);
  await writeFile(join(folder, 'dev/notes'), 'kept');
  await run('tar', ['--numeric-owner', '-cf', archive, '-C', folder, './dev']);
  const ids = [{ container: 0, host: 100_000, count: 65_536 }];
  await unpackTemplate({ archive, root, ids, isBackup: true, keepsDev, log() {} });
  expect(await readFile(join(root, 'dev/notes'), 'utf8').catch(() => '')).toBe(keepsDev ? 'kept' : '');
});

test('reports the real progress under a bandwidth limit', async () => {
  const folder = await mkdtemp('/tmp/ryokan-unpack-');
  onTestFinished(() => rm(folder, { recursive: true }));
  const [root, archive] = [join(folder, 'root'), join(folder, 'a.tar')];
  await mkdir(root);
  await writeFile(join(folder, 'data'), Buffer.alloc(1024 ** 2, 1));
  await run('tar', ['--numeric-owner', '-cf', archive, '-C', folder, './data']);
  const fractions: number[] = [];
  await unpackTemplate({
    archive,
    root,
    ids: [{ container: 0, host: 100_000, count: 65_536 }],
    pace: () => vi.waitUntil(() => fractions.length > 0, 10_000).then(() => {}),
    onProgress: (fraction) => void fractions.push(fraction),
    log() {},
  });
  expect(fractions[0]).toBeLessThan(0.5);
  expect(fractions.at(-1)).toBe(1);
});
