/** Copies a backup between datastores. Only chunks that the target lacks are read and transferred. */

import { withPooledBuffer } from '../../host/native/buffer-pool.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';
import type { DataKey } from './data-key.ts';
import { addChunk, type NewBackup, type NewIndex, type StoredBackup } from './datastore.ts';
import { DynamicIndex, FixedIndex, uniqueDigests } from './index-file.ts';
import { type ManifestEntry, masterBlob } from './manifest.ts';

const copyConcurrency = 4;

export interface CopyOptions {
  readonly signal: AbortSignal;
  readonly onProgress: (fraction: number) => void;
  /** Name of a blob that applies only to the source, and is not copied. */
  readonly omittedBlob?: string;
  /**
   * Returns a cache from source digests to the digests under the target's key, which the copy extends. Without it,
   * a copy between different keys reads every chunk.
   */
  readonly digestCache?:
    | ((sourceKey: DataKey | undefined, targetKey: DataKey | undefined) => Promise<DigestCache>)
    | undefined;
}

export interface DigestCache {
  get(sourceDigest: string): Buffer | undefined;
  set(sourceDigest: string, targetDigest: Buffer): void;
}

/** Copies a backup and returns the number of bytes newly stored in the target. */
export async function copyBackup(
  source: StoredBackup,
  target: NewBackup,
  options: CopyOptions,
): Promise<number> {
  const { signal, onProgress } = options;
  const { files } = source;
  let stored = 0;
  for (const [number, entry] of files.entries()) {
    signal.throwIfAborted();
    const { filename } = entry;
    if (filename.endsWith('.blob')) {
      const name = filename.slice(0, -'.blob'.length);
      // The target adds its own master key blob.
      if (name === masterBlob || name === options.omittedBlob) continue;
      const data = await source.blob(name);
      if (data) await target.addBlob(name, data);
      continue;
    }
    // A backup server allows chunks to be reused only after the previous index has been downloaded.
    const previous = await target.previous(filename).catch(() => undefined);
    const retained = new Set(previous && uniqueDigests(previous.file));
    const onPart = (part: number) => onProgress((number + part) / files.length);
    stored += await copyIndex(source, target, entry, { ...options, onProgress: onPart, retained });
  }
  await target.finish();
  return stored;
}

interface IndexOptions extends CopyOptions {
  /** The chunks of the target's previous backup. It has checked them already, which costs a lookup for each. */
  readonly retained: ReadonlySet<string>;
}

async function copyIndex(
  source: StoredBackup,
  target: NewBackup,
  entry: ManifestEntry,
  options: IndexOptions,
): Promise<number> {
  const { filename, size } = entry;
  const file = await source.index(filename);
  const name = filename.replace(/\.[fd]idx$/, '');
  if (filename.endsWith('.fidx')) {
    const index = FixedIndex.decode(file);
    const sink = await target.beginIndex(name, size);
    const { names, stored } = await copyChunks(source, sink, entry, [...index.runs()], options);
    const copy = new FixedIndex(size);
    for (const { digest, first, count } of index.runs())
      copy.set(first, names.get(digest.toString('hex')) ?? digest, count);
    await sink.finish(copy);
    return stored;
  }
  const index = DynamicIndex.decode(file);
  const sink = await target.beginIndex(name);
  const { names, stored } = await copyChunks(source, sink, entry, [...index], options);
  const copy = new DynamicIndex();
  for (const { digest, length } of index) copy.add(names.get(digest.toString('hex')) ?? digest, length);
  await sink.finish(copy);
  return stored;
}

interface CopiedChunks {
  /** Maps source digests to target digests, if the encryption keys differ. */
  readonly names: ReadonlyMap<string, Buffer>;
  readonly stored: number;
}

async function copyChunks(
  source: StoredBackup,
  sink: NewIndex,
  entry: ManifestEntry,
  chunks: readonly { readonly digest: Buffer }[],
  { signal, onProgress, digestCache, retained }: IndexOptions,
): Promise<CopiedChunks> {
  const sourceKey = entry['crypt-mode'] === 'encrypt' ? source.key : undefined;
  const sameKey = sourceKey?.fingerprint === sink.key?.fingerprint;
  const digests = [...new Set(chunks.map(({ digest }) => digest.toString('hex')))];
  const names = new Map<string, Buffer>();
  const cache = sameKey ? undefined : await digestCache?.(sourceKey, sink.key);
  const reuse = async (digest: string) => retained.has(digest) || sink.reuse(digest);
  let [done, stored] = [0, 0];
  await mapConcurrent(digests.length, copyConcurrency, async (number) => {
    signal.throwIfAborted();
    const digest = digests[number] as string;
    const copy = <T>(add: (content: Buffer) => Promise<T>) =>
      withPooledBuffer(async (memory) => add(await source.chunk(digest, memory)));
    if (!sameKey) {
      const known = cache?.get(digest);
      const added =
        known && (await reuse(known.toString('hex')))
          ? { digest: known, stored: 0 }
          : await copy((content) => addChunk(sink, content));
      cache?.set(digest, added.digest);
      names.set(digest, added.digest);
      stored += added.stored;
    } else if (!(await reuse(digest))) {
      const added = await copy((content) => sink.insert(digest, content));
      stored += added;
    }
    onProgress(++done / digests.length);
  });
  return { names, stored };
}
