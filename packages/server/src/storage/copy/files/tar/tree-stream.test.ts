/** @module-tag safety */
import { appendFile, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { run } from '../../../../host/process/exec.ts';
import { archiveTree, extractTree } from './tree-stream.ts';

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

async function sendLargeFile(onChunk: (file: string) => unknown) {
  const source = join(folder, 'source');
  await mkdir(source);
  // tar cannot finish this file before the first chunks have been consumed.
  await writeFile(join(source, 'large'), Buffer.alloc(2 ** 22, 1));
  const chunks: Uint8Array[] = [];
  const sink = async (chunk: Uint8Array) => {
    chunks.push(chunk);
    await onChunk(join(source, 'large'));
  };
  const error = await archiveTree(source, sink, new AbortController().signal).catch(String);
  return { error, stream: Readable.from(chunks) };
}

it('sends a folder completely', async () => {
  const { error, stream } = await sendLargeFile(() => {});
  expect(error).toBeUndefined();
  await extractTree(stream, target, {});
  expect((await readFile(join(target, 'large'))).equals(Buffer.alloc(2 ** 22, 1))).toBe(true);
});

it('sends no complete archive when tar reports an error', async () => {
  const { error, stream } = await sendLargeFile((file) => appendFile(file, 'more'));
  expect(error).toContain('tar');
  await expect(extractTree(stream, target, {})).rejects.toThrow();
});
