/**
 * Compares the finished backups of a datastore with the files and chunks that it really has, without reading the
 * chunks. A backup that lacks something is marked in its manifest, and the mark is cleared once the data is back.
 *
 * The check takes no lock. A listing only raises a suspicion, because backups are added and removed meanwhile, so each
 * loss is confirmed by a direct read.
 */
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import { unlessDamaged } from '../damage.ts';
import type { LostData, LostDataOptions } from '../datastore.ts';
import type { DigestSet } from '../digest-set.ts';
import { heartbeatFile } from '../heartbeat.ts';
import { digestsIn } from '../index-file.ts';
import {
  decodeManifest,
  isVerificationFailed,
  lostDataField,
  type ManifestEntry,
  manifestFile,
  requireValidIndex,
} from '../manifest.ts';
import { logFile } from '../snapshots.ts';

type Files = { has(file: string): boolean };

/** Paths are relative to the datastore. */
export interface CheckedStore {
  readonly concurrency: number;
  /** Returns the names of the files of each backup. */
  listBackups(): Promise<ReadonlyMap<string, Files>>;
  listChunks(): Promise<DigestSet>;
  /** Returns a test for the indexes that may need a chunk outside `listed`, if that is cheaper than reading all. */
  suspectIndexes?(listed: DigestSet): Promise<(path: string) => boolean>;
  /** Returns undefined if the file does not exist. */
  read(path: string): Promise<Buffer | undefined>;
  /** Records the pause after a slow check. A store without it is checked in every run. */
  write?(path: string, data: Buffer): Promise<void>;
  isChunkGone(digest: string): Promise<boolean>;
  quarantined(): Promise<readonly string[]>;
  /** Must not recreate a manifest that has been removed. */
  changeManifest(name: string, changes: Readonly<Record<string, unknown>>): Promise<void>;
}

/** Holds the time before which a slow check is not repeated. */
const pauseFile = '.checked';
const slowCheckMs = 5000;
/** Bounds the share of time that the checks take if backups are made all day, but lets every daily job check. */
const pauseFactor = 100;
const maxPauseMs = 20 * 3_600_000;

export async function findLostData(
  store: CheckedStore,
  { signal, isForced = false }: LostDataOptions,
): Promise<LostData> {
  const result: LostData = { found: [], known: [], repaired: [], unchecked: [] };
  const remainingMs = store.write ? Date.parse(String(await store.read(pauseFile))) - Date.now() : 0;
  const isPaused = remainingMs > 0 && remainingMs <= maxPauseMs;
  if (isPaused && !isForced) return result;
  const startMs = performance.now();
  const backups = [...(await store.listBackups())];
  if (backups.length === 0) return result;
  const check = await BackupCheck.prepare(store);
  await mapConcurrent(backups.length, store.concurrency, async (number) => {
    signal?.throwIfAborted();
    const [name, files] = backups[number] as (typeof backups)[number];
    try {
      const state = await check.run(name, files);
      if (state) result[state].push(name);
    } catch (error) {
      result.unchecked.push({ name, error });
    }
  });
  const elapsedMs = performance.now() - startMs;
  const isClean = result.found.length + result.known.length + result.unchecked.length === 0;
  const pauseMs = isClean && elapsedMs > slowCheckMs ? Math.min(maxPauseMs, elapsedMs * pauseFactor) : 0;
  if (pauseMs > 0 || isPaused)
    // Without the file, the next run just checks again.
    await store.write?.(pauseFile, Buffer.from(new Date(Date.now() + pauseMs).toISOString())).catch(() => {});
  for (const names of [result.found, result.known, result.repaired]) names.sort();
  return result;
}

interface BackupContents {
  /** Returns undefined if the file does not exist. */
  read(filename: string): Promise<Buffer | undefined>;
  /** Returns true for a file that need not be read. */
  isCleared?(filename: string): boolean;
  findGoneChunk(index: Buffer): Promise<string | undefined>;
}

const isIndex = (filename: string): boolean => /\.[fd]idx$/.test(filename);

/** Returns the name of a file or the digest of a chunk that a backup lacks. Rejects if a read fails. */
export async function findLoss(
  entries: readonly ManifestEntry[],
  { read, isCleared, findGoneChunk }: BackupContents,
): Promise<string | undefined> {
  for (const { filename } of entries) {
    if (isCleared?.(filename)) continue;
    const file = await read(filename);
    if (!file) return filename;
    try {
      const digest = isIndex(filename) && (await findGoneChunk(requireValidIndex(entries, filename, file)));
      if (digest) return digest;
    } catch (error) {
      return unlessDamaged(error) ?? filename;
    }
  }
  return undefined;
}

class BackupCheck {
  private readonly goneChunks = new Map<string, Promise<boolean>>();

  private constructor(
    private readonly store: CheckedStore,
    private readonly listed: DigestSet,
    private readonly isSuspect: (path: string) => boolean,
    private readonly quarantined: ReadonlySet<string>,
  ) {}

  static async prepare(store: CheckedStore): Promise<BackupCheck> {
    const listed = await store.listChunks();
    const isSuspect = (await store.suspectIndexes?.(listed)) ?? (() => true);
    return new BackupCheck(store, listed, isSuspect, new Set(await store.quarantined()));
  }

  /** Returns undefined if there is nothing to report. */
  async run(name: string, files: Files): Promise<'found' | 'known' | 'repaired' | undefined> {
    const { store } = this;
    const read = (file: string) => store.read(`${name}/${file}`);
    if (!files.has(manifestFile)) {
      // A removal writes a heartbeat before it deletes the manifest, and deletes that heartbeat last.
      const isLost = files.has(logFile) && !(await read(manifestFile)) && !(await read(heartbeatFile));
      return isLost && (await read(logFile)) ? 'found' : undefined;
    }
    const blob = await read(manifestFile);
    const manifest = blob && (await decodeManifest(blob).catch(unlessDamaged));
    // A corrupt manifest and a failed verification already show in the list of backups.
    if (!manifest || isVerificationFailed(manifest)) return undefined;
    const wasMarked = manifest.unprotected?.[lostDataField] === true;
    const loss = await findLoss(manifest.files, {
      read,
      isCleared: (file) => files.has(file) && !(isIndex(file) && this.isSuspect(`${name}/${file}`)),
      findGoneChunk: (index) => this.findGoneChunk(index),
    });
    if (loss === undefined && !wasMarked) return undefined;
    // The backup may have been removed, and its chunks collected, during the check.
    if (!(await read(manifestFile))?.equals(blob)) return undefined;
    if (loss !== undefined && wasMarked) return 'known';
    // A storage that is full or read-only gets no mark, and the next check reports the backup again.
    await store.changeManifest(name, { [lostDataField]: wasMarked ? undefined : true }).catch(() => {});
    if (loss === undefined) return 'repaired';
    // A verification has already reported a chunk that is in quarantine.
    return this.quarantined.has(loss) ? 'known' : 'found';
  }

  private async findGoneChunk(index: Buffer): Promise<string | undefined> {
    for (const bytes of digestsIn(index)) {
      if (this.listed.has(bytes)) continue;
      const digest = bytes.toString('hex');
      if (!this.goneChunks.has(digest)) this.goneChunks.set(digest, this.store.isChunkGone(digest));
      if (await this.goneChunks.get(digest)) return digest;
    }
    return undefined;
  }
}
