/** Looks for lost data in a datastore directory. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import { ChunkStore } from '../chunk-store.ts';
import { ignoreMissing, unlessDamaged } from '../damage.ts';
import { DigestSet } from '../digest-set.ts';
import { changeManifest, snapshotFolders } from '../snapshots.ts';
import { digestPattern, namesIn } from '../space/references.ts';
import type { CheckedStore } from './lost-data.ts';

const concurrency = 4;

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
