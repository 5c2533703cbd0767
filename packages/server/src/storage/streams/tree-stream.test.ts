/** @module-tag safety */
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { run } from '../../host/process/exec.ts';
import { extractTree } from './tree-stream.ts';

let folder: string;
let target: string;
let archive: Buffer;
beforeEach(async () => {
  // Syncing a tmpfs does not wait for the writes of other tests.
  folder = await mkdtemp('/dev/shm/ryokan-tree-');
  target = join(folder, 'target');
  await mkdir(target);
  // Data that is all zeros looks like the end-of-archive marker.
  for (const name of ['a', 'b']) await writeFile(join(folder, name), Buffer.alloc(1024));
  await run('tar', ['--create', '--format=gnu', '--file=tree.tar', 'a', 'b'], { cwd: folder });
  archive = await readFile(join(folder, 'tree.tar'));
});
afterEach(() => rm(folder, { recursive: true }));

it('extracts a complete stream', async () => {
  await extractTree(Readable.from([archive]), target, {});
  expect(await readdir(target)).toEqual(['a', 'b']);
});

it('rejects a stream that ends between two files', async () => {
  await expect(extractTree(Readable.from([archive.subarray(0, 1536)]), target, {})).rejects.toThrow(
    'ended before the volume was complete',
  );
});
