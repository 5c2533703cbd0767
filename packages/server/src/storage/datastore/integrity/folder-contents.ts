/** Looks for lost data in a datastore directory. */
import { readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import { isIntactBlob, minBlobBytes } from '../blob.ts';
import { canOpen } from '../chunk-files.ts';
import { isStamped } from '../chunk-stamp.ts';
import { ChunkStore } from '../chunk-store.ts';
import { ignoreMissing, unlessDamaged } from '../damage.ts';
import { DigestSet } from '../digest-set.ts';
import { changeManifest, snapshotFolders } from '../snapshots.ts';
import { digestPattern, namesIn } from '../space/references.ts';
import type { CheckedStore } from './lost-data.ts';

const concurrency = 4;
const lookupConcurrency = 16;

/** Implements `StoredBackup.findGoneChunk`. Only a chunk without a stamp is read, because it may have been cut off. */
export async function findGoneChunk(
  store: ChunkStore,
  digests: readonly string[],
): Promise<string | undefined> {
  const owner = (await store.chunkOwner()) ?? store;
  const isLocal = await owner.isLocal();
  let gone: string | undefined;
  await mapConcurrent(digests.length, lookupConcurrency, async (number) => {
    if (gone !== undefined) return;
    const digest = digests[number] as string;
    const path = owner.path(digest);
    // On a share, `stat` alone may answer from the cache.
    const file = isLocal || (await canOpen(path)) ? await stat(path).catch(ignoreMissing) : undefined;
    if (file && isStamped(file)) return;
    // `blob` also finds a chunk that garbage collection has moved aside.
    const blob = await store.blob(digest).catch(unlessDamaged);
    if (!blob || blob.length <= minBlobBytes || !(await isIntactBlob(blob))) gone = digest;
  });
  return gone;
}

export function folderContents(root: string, signal: AbortSignal | undefined): CheckedStore {
  const store = new ChunkStore(root);
  return {
    concurrency,
    async listBackups() {
      const backups = new Map<string, Set<string>>();
      // The list of backups reports an unreadable guest directory, which must not hide the losses of other guests.
      for (const name of await snapshotFolders(root, undefined, () => []))
        backups.set(name, new Set(await namesIn(join(root, name))));
      return backups;
    },
    async listChunks() {
      const { chunks } = (await store.chunkOwner()) ?? store;
      const listed = new DigestSet();
      const groups = await namesIn(chunks);
      await mapConcurrent(groups.length, concurrency, async (number) => {
        signal?.throwIfAborted();
        const group = groups[number] as string;
        if (!/^[0-9a-f]{4}$/.test(group)) return;
        for (const name of await namesIn(join(chunks, group)))
          if (digestPattern.test(name)) listed.add(Buffer.from(name, 'hex'));
      });
      return listed;
    },
    read: (path) => readFile(join(root, path)).catch(ignoreMissing),
    write: (path, data) => writeFile(join(root, path), data),
    // `blob` also finds a chunk that garbage collection has moved aside.
    isChunkGone: async (digest) => !(await store.blob(digest).catch(unlessDamaged)),
    quarantined: () => store.quarantined(),
    changeManifest: (name, changes) => changeManifest(join(root, name), changes),
  };
}
