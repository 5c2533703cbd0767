/** Determines which chunks of a datastore directory no backup references. Needs no free space. */
import type { Dirent } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { ignoreNoSpace } from '../../../host/files.ts';
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import { type ChunkStore, hiddenInfix } from '../chunk-store.ts';
import { ignoreMissing } from '../damage.ts';
import { DigestSet } from '../digest-set.ts';

export const digestPattern = /^[0-9a-f]{64}$/;
/** Backups can be read and written through symbolic links at these paths. */
const backupFolderPattern = /^(vm|ct)(\/\d+(\/[^/]+)?)?$/;

/** Each call waits for a disk or a server, and a datastore has up to 65,536 directories of chunks. */
export const concurrentFileCalls = 16;
const groupsPerBatch = 64;

/** The garbage in some directories of `.chunks/`. */
export interface Garbage {
  readonly digests: readonly string[];
  /** Paths relative to `.chunks/`. */
  readonly temporaryFiles: readonly string[];
  /** Unreferenced chunks that stay hidden, because there was no space to restore them. Also relative paths. */
  readonly hiddenFiles: readonly string[];
  /** The directories that hold nothing else. */
  readonly unusedGroups: readonly string[];
}

/** Scans the references, then the chunks. Restores the chunks that an interrupted sweep (sweep.ts) has left hidden. */
export async function* findGarbage(store: ChunkStore, signal?: AbortSignal): AsyncGenerator<Garbage> {
  const referenced = await digestsInUse(store.root, signal);
  const groups = await namesIn(store.chunks);
  for (let first = 0; first < groups.length; first += groupsPerBatch) {
    signal?.throwIfAborted();
    const batch = groups.slice(first, first + groupsPerBatch);
    const found: Garbage[] = [];
    await mapConcurrent(batch.length, concurrentFileCalls, async (index) => {
      found[index] = await garbageIn(store, batch[index] as string, referenced);
    });
    yield {
      digests: found.flatMap(({ digests }) => digests),
      temporaryFiles: found.flatMap(({ temporaryFiles }) => temporaryFiles),
      hiddenFiles: found.flatMap(({ hiddenFiles }) => hiddenFiles),
      unusedGroups: found.flatMap(({ unusedGroups }) => unusedGroups),
    };
  }
}

async function garbageIn(store: ChunkStore, group: string, referenced: DigestSet): Promise<Garbage> {
  const folder = join(store.chunks, group);
  let names = await namesIn(folder);
  const hidden = names.filter(isHidden);
  for (const name of hidden) await store.restore(name.slice(0, 64), join(folder, name)).catch(ignoreNoSpace);
  if (hidden.length > 0) names = await namesIn(folder);
  const digests = names.filter((name) => digestPattern.test(name) && !referenced.has(name));
  const temporaryFiles = names.filter((name) => name.includes('.tmp_')).map((name) => `${group}/${name}`);
  const hiddenFiles = names
    .filter((name) => isHidden(name) && !referenced.has(name))
    .map((name) => `${group}/${name}`);
  const isUnused = digests.length + temporaryFiles.length + hiddenFiles.length === names.length;
  return { digests, temporaryFiles, hiddenFiles, unusedGroups: isUnused ? [group] : [] };
}

const isHidden = (name: string): boolean => name.startsWith(hiddenInfix, 64);

/** Returns no names if the directory does not exist, and rejects if it cannot be read. */
export const namesIn = async (folder: string): Promise<string[]> =>
  (await readdir(folder).catch(ignoreMissing)) ?? [];

/**
 * Returns the digests referenced by any index under `root`, including namespaces and host backups created by
 * other tools.
 */
export async function digestsInUse(root: string, signal: AbortSignal | undefined): Promise<DigestSet> {
  const found = new DigestSet();
  const visit = async (folder: string): Promise<void> => {
    signal?.throwIfAborted();
    const entries: Dirent[] = (await readdir(folder, { withFileTypes: true }).catch(ignoreMissing)) ?? [];
    for (const entry of entries) {
      const path = join(folder, entry.name);
      if (entry.name.startsWith('.')) continue;
      if (entry.isDirectory()) await visit(path);
      // `stat` rejects if the link's target is missing, for example because its disk is not mounted.
      else if (entry.isSymbolicLink() && backupFolderPattern.test(relative(root, path))) {
        if ((await stat(path)).isDirectory()) await visit(path);
      } else if (/\.[fd]idx$/.test(entry.name)) {
        const file = await readFile(path).catch(ignoreMissing);
        if (file) found.addIndex(path, file);
      }
    }
  };
  await visit(root);
  return found;
}
