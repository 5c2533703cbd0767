/**
 * A datastore in an S3-compatible bucket, with the same layout as a datastore in a directory. S3 has no
 * rename and no atomic listing, so chunks are removed only while no backup is running. Starting a backup, finishing it
 * and removing chunks exclude each other through the lock of the cluster and the lock in the bucket (bucket-lock.ts), so
 * any number of clusters can share the datastore.
 */

import { randomUUID } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import pLimit from 'p-limit';
import { Coalescer } from '../../../util/coalesce.ts';
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import { cachedInOperation } from '../../../util/operation-cache.ts';
import { encodeBlob } from '../blob.ts';
import { openChunk } from '../chunk-store.ts';
import { damagedFolder, missingChunk } from '../damage.ts';
import type {
  Datastore,
  GarbageCollectionResult,
  LostData,
  LostDataOptions,
  NewBackup,
  NewBackupRequest,
  StorageRisk,
  StoredBackup,
} from '../datastore.ts';
import { zeroChunkDigests } from '../folder-datastore.ts';
import { expiredHeartbeat, heartbeatFile } from '../heartbeat.ts';
import { findLostData } from '../integrity/lost-data.ts';
import { DamageRecorder, findDamagedSuspect } from '../integrity/suspect-chunks.ts';
import {
  encodeManifest,
  manifestFile,
  type OpenedManifest,
  openManifest,
  readBlob,
  requireValidIndex,
  verificationRecord,
} from '../manifest.ts';
import { hasLostChunk, mayLackChunks } from '../quarantine.ts';
import {
  infoFromBlob,
  logFile,
  parseSnapshotName,
  protectedFile,
  type SnapshotInfo,
  unreadableSnapshot,
  withFreeName,
  withoutManifest,
} from '../snapshots.ts';
import type { BucketOptions } from './bucket-access.ts';
import { bucketContents, isChunkGone } from './bucket-contents.ts';
import { BucketLock, type LockWait } from './bucket-lock.ts';
import { ChunkLookup } from './chunk-lookup.ts';
import { isWriteRefused, maxConcurrentRequests, type ObjectStore } from './client.ts';
import { collectBucketGarbage } from './garbage-collection.ts';
import { type BackupFiles, chunkKey, isUnfinished, splitByBackup, startedMarkerFile } from './layout.ts';
import { discardedBackup, NewBucketBackup, nameTaken } from './new-backup.ts';
import { type StoredObject, versionOf } from './responses.ts';
import { findBucketRisks } from './settings.ts';

/** Marker file indicating that backups were removed since the last garbage collection. */
const gcNeededMarkerFile = '.collect';

/** Is not valid Base64. */
const absent = '-';

/** Returns undefined if the listing cannot prove that a manifest is unchanged and readable. */
function stateVersion(files: ReadonlyMap<string, StoredObject>): string | undefined {
  const manifest = files.get(manifestFile);
  if (!manifest?.etag || manifest.modifiedMs === undefined || manifest.archiveClass) return undefined;
  return `${versionOf(manifest)} ${files.has(protectedFile)}`;
}

export class BucketDatastore implements Datastore {
  readonly isTarget = true;
  readonly maxConcurrentBackups = maxConcurrentRequests;
  /** Some services throttle writes to one key, so concurrent removals share the write of the marker. */
  private readonly markerWrites = new Coalescer<void>();
  /** Each check can hold all indexes of a backup in memory. */
  private readonly lostChunkChecks = pLimit(16);
  private readonly lock: BucketLock;
  /** Replaces the marker while a full bucket refuses it. */
  private needsCollection = false;

  constructor(
    private readonly client: ObjectStore,
    readonly place: string,
    private readonly options: BucketOptions,
  ) {
    const { prefix, queryClient, holderId = randomUUID(), lockExpiryMs: expiryMs } = options;
    this.lock = new BucketLock(client, { prefix, queryClient, holderId, expiryMs });
  }

  private get queryClient(): ObjectStore {
    return this.options.queryClient ?? this.client;
  }

  async begin(request: NewBackupRequest, onName?: (name: string) => void): Promise<NewBackup> {
    let backup: NewBucketBackup | undefined;
    const started = await this.withLockRetry(request, async (assertHeld) => {
      if (!backup) {
        backup = await this.nextBackup(request);
        onName?.(backup.name);
      }
      await this.put(`${backup.name}/${startedMarkerFile}`, Buffer.from(backup.uuid));
      await backup.heartbeat.start();
      try {
        // Retries can outlast the lock. Another node may then be collecting garbage without waiting for this backup.
        assertHeld();
      } catch (error) {
        backup.close();
        throw error;
      }
      return backup;
    });
    await started.chooseBase();
    return started;
  }

  private async nextBackup(request: NewBackupRequest): Promise<NewBucketBackup> {
    const names = await this.listBackupFiles(`${request.type}/${request.vmid}/`);
    const finished = [...names].filter(([, files]) => files.has(manifestFile)).map(([name]) => name);
    const last = finished.at(-1);
    const time = request.keepsTime
      ? request.time
      : Math.max(request.time, (last ? (parseSnapshotName(last)?.time ?? 0) : 0) + 1);
    const options = { ...this.options, key: this.options.key ?? request.fallbackKey };
    return new NewBucketBackup(this, withFreeName({ ...request, time }, names), finished, options);
  }

  /** Writes the manifest of a running backup, unless garbage collection has discarded the backup as abandoned. */
  complete(
    { name, uuid }: Pick<NewBackup, 'name' | 'uuid'>,
    manifest: Buffer,
    wait: LockWait,
  ): Promise<void> {
    let isWritten = false;
    return this.withLockRetry(wait, async (assertHeld) => {
      const marker = await this.get(`${name}/${startedMarkerFile}`);
      if (!marker) {
        if (isWritten) await this.delete(`${name}/${manifestFile}`);
        throw discardedBackup(name);
      }
      // A node that ignores the lock can choose the same name, and then overwrites the files of this backup.
      if (String(marker) !== uuid) throw nameTaken(name);
      await this.put(`${name}/${manifestFile}`, manifest);
      isWritten = true;
      assertHeld();
    });
  }

  /** The lock of the cluster comes first. It serializes the uses of `holderId`. */
  private exclusive<T>(wait: LockWait, work: (assertHeld: () => void) => Promise<T>): Promise<T> {
    return this.options.exclusive((assertClusterLockHeld) =>
      this.lock.run(
        (assertBucketLockHeld) =>
          work(() => {
            assertClusterLockHeld?.();
            assertBucketLockHeld();
          }),
        wait,
      ),
    );
  }

  /**
   * Repeats `work` if the lock in the bucket lapses during an outage of the service. Also retries on lock timeouts,
   * because garbage collection of a large bucket can hold the lock for longer than the timeout.
   */
  private async withLockRetry<T>(wait: LockWait, work: (assertHeld: () => void) => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.exclusive(wait, work);
      } catch (error) {
        if (!(error instanceof RyokanError) || error.code !== 'locked' || attempt >= 30) throw error;
        wait.signal?.throwIfAborted();
      }
    }
  }

  async open(name: string): Promise<StoredBackup> {
    const { manifest, key } = await this.parseManifest(name, await this.readManifest(name, this.client));
    const { files } = manifest;
    const path = (file: string) => `${name}/${file}`;
    const index = async (file: string) => requireValidIndex(files, file, await this.get(path(file)));
    const download = async (digest: string) =>
      (await this.get(chunkKey(digest))) ?? Promise.reject(missingChunk(digest));
    const { suspects } = this.options;
    const damage = new DamageRecorder(suspects);
    const chunk = (digest: string, memory?: Buffer) =>
      damage.decoded(
        digest,
        download(digest).then((blob) => openChunk(blob, digest, key, memory)),
      );
    return {
      name,
      files,
      ...(key ? { key } : {}),
      blob: (file) => readBlob({ files, key }, file, (filename) => this.get(path(filename))),
      index,
      chunk,
      storedFile: (filename) => this.get(path(filename)),
      storedChunk: (digest) => damage.stored(digest, download(digest)),
      zeros: (length) => zeroChunkDigests(length, key),
      condemn: async (digest) => {
        const blob = await this.get(chunkKey(digest));
        // S3 cannot rename, so copy the chunk and delete the original. The copy is stored outside `.chunks/`,
        // so that garbage collection does not remove it.
        const copy = `${damagedFolder}/${digest}`;
        if (blob || !(await this.client.has(this.options.prefix + copy)))
          await this.put(copy, blob ?? Buffer.alloc(0));
        if (blob) await this.client.remove(this.options.prefix + chunkKey(digest));
      },
      findGoneChunk: async (digests) => {
        // Only a download proves the loss. It rejects for a chunk that is merely archived.
        for (const digest of await this.chunkLookup().findMissing(digests))
          if (await isChunkGone({ client: this.client, prefix: this.options.prefix }, digest)) return digest;
        return findDamagedSuspect(suspects, { chunk }, digests);
      },
      hasLostChunk: () => this.lostChunkChecks(() => hasLostChunk(this, { files, index })),
      noteVerification: (state, upid) => this.updateManifest(name, verificationRecord(state, upid)),
      close: () => {},
    };
  }

  async dropUnfinished(name: string): Promise<void> {
    const files = (await this.listBackupFiles(`${name}/`)).get(name);
    if (!files || !isUnfinished(files)) return;
    // Request garbage collection first, because a repeated undo finds no files. A full bucket may refuse the write.
    const isRequested = await this.requestCollection().then(
      () => true,
      () => false,
    );
    await this.removeAll(name, files.keys());
    if (!isRequested || this.needsCollection) await this.requestCollection();
  }

  private requestCollection(): Promise<void> {
    return this.markerWrites
      .run('', () => this.put(gcNeededMarkerFile, Buffer.from('1')))
      .catch((error: unknown) => {
        if (!isWriteRefused(error)) throw error;
        this.needsCollection = true;
      });
  }

  async writeLog(name: string, text: string): Promise<void> {
    await this.put(`${name}/${logFile}`, await encodeBlob(Buffer.from(text), this.options.key));
  }

  keepFile(name: string, data: Buffer): Promise<void> {
    return this.put(name, data);
  }

  keptFile(name: string): Promise<Buffer | undefined> {
    return this.get(name);
  }

  async hasKeptFile(name: string): Promise<boolean> {
    return (await this.keptFile(name)) !== undefined;
  }

  async collect(signal?: AbortSignal, isForced = false): Promise<GarbageCollectionResult> {
    if (!isForced && !this.needsCollection && !(await this.get(gcNeededMarkerFile)))
      return { chunks: 0, bytes: 0, waitsFor: [] };
    const { prefix, indexCache } = this.options;
    const result = await collectBucketGarbage(
      {
        client: this.client,
        prefix,
        indexCache,
        exclusive: (work) => this.exclusiveUnlessFull({ signal }, work),
        discard: (name, files) => this.removeAll(name, files),
      },
      signal,
    );
    if (result.waitsFor.length === 0) {
      this.needsCollection = false;
      await this.delete(gcNeededMarkerFile);
    } else if (this.needsCollection) await this.requestCollection();
    return result;
  }

  /** A full bucket refuses the lock. The collection then treats all other sites as writers that ignore the lock. */
  private exclusiveUnlessFull<T>(wait: LockWait, work: (assertHeld: () => void) => Promise<T>): Promise<T> {
    return this.exclusive(wait, work).catch((error: unknown) => {
      if (!isWriteRefused(error)) throw error;
      return this.options.exclusive((assertHeld) => work(() => assertHeld?.()));
    });
  }

  findLostData(options: LostDataOptions = {}): Promise<LostData> {
    const { prefix, indexCache } = this.options;
    const contents = bucketContents(
      {
        client: this.client,
        prefix,
        indexCache,
        quarantined: () => this.quarantined(),
        changeManifest: (name, changes) => this.updateManifest(name, changes),
      },
      options.signal,
    );
    return findLostData(contents, options);
  }

  async risks(): Promise<StorageRisk[]> {
    const { queryClient, prefix } = this.options;
    return queryClient ? findBucketRisks(queryClient, prefix) : [];
  }

  /** Returns the backups, oldest first, including unreadable ones. */
  async list(vmid?: number): Promise<SnapshotInfo[]> {
    const places = vmid === undefined ? ['vm/', 'ct/'] : [`vm/${vmid}/`, `ct/${vmid}/`];
    const backups = [...splitByBackup(this.options.prefix, await this.listObjects(places)).backups];
    const found: (SnapshotInfo | undefined)[] = [];
    const { backupIndex } = this.options;
    const known = backupIndex?.lookup<SnapshotInfo>('state', backups.length);
    await mapConcurrent(backups.length, maxConcurrentRequests, async (number) => {
      const [name, files] = backups[number] as (typeof backups)[number];
      const version = stateVersion(files);
      found[number] = known?.(`backup/${name}`, version);
      if (found[number]) return;
      const info = await this.readInfo(name, files, this.queryClient).catch((error: unknown) =>
        unreadableSnapshot(name, error),
      );
      if (info && !info.unreadable) backupIndex?.record('state', `backup/${name}`, version, info);
      found[number] = info;
    });
    return found.filter((info) => info !== undefined).sort((a, b) => a.time - b.time);
  }

  /** Also finds an unfinished backup without a heartbeat that is too recent to be listed, so that it can be removed. */
  async info(name: string): Promise<SnapshotInfo | undefined> {
    const files = (await this.listBackupFiles(`${name}/`)).get(name);
    if (files && isUnfinished(files) && !files.has(heartbeatFile))
      return withoutManifest(name, { hasHeartbeat: false, isProtected: false, modifiedMs: 0 });
    return files && this.readInfo(name, files, this.client);
  }

  private async readInfo(
    name: string,
    files: ReadonlyMap<string, StoredObject>,
    client: ObjectStore,
  ): Promise<SnapshotInfo | undefined> {
    const parts = parseSnapshotName(name);
    const blob = files.has(manifestFile) ? await this.readManifest(name, client) : undefined;
    if (!parts) return undefined;
    if (!blob) {
      const modifiedMs = Math.max(...[...files.values()].map((file) => file.modifiedMs ?? parts.time * 1000));
      const facts = {
        hasHeartbeat: files.has(heartbeatFile),
        isProtected: files.has(protectedFile),
        modifiedMs: files.has(logFile) ? 0 : modifiedMs,
      };
      return withoutManifest(name, facts);
    }
    return { ...parts, name, ...(await infoFromBlob(blob)), protected: files.has(protectedFile) };
  }

  async remove(name: string): Promise<void> {
    // If the removal is interrupted, garbage collection completes it. A full bucket may refuse the write.
    await this.put(`${name}/${heartbeatFile}`, expiredHeartbeat).catch(() => {});
    // Remove the manifest first, so that the remaining files do not count as a backup if the removal is
    // interrupted.
    await this.client.remove(`${this.options.prefix}${name}/${manifestFile}`);
    await this.requestCollection();
    await this.removeAll(name, (await this.listBackupFiles(`${name}/`)).get(name)?.keys() ?? []);
  }

  /**
   * Reports zeros, because a bucket has no size limit and computing its usage would require listing all
   * objects.
   */
  async status(): Promise<{ readonly total: number; readonly used: number; readonly avail: number }> {
    await this.queryClient.list(this.options.prefix + gcNeededMarkerFile);
    return { total: 0, used: 0, avail: 0 };
  }

  async setNotes(name: string, notes: string): Promise<void> {
    await this.updateManifest(name, { notes });
  }

  async protect(name: string, isProtected: boolean): Promise<void> {
    if (isProtected) await this.put(`${name}/${protectedFile}`, Buffer.alloc(0));
    else await this.client.remove(`${this.options.prefix}${name}/${protectedFile}`);
  }

  private async updateManifest(name: string, changes: Readonly<Record<string, unknown>>): Promise<void> {
    const { manifest } = await this.manifest(name);
    const unprotected = { ...manifest.unprotected, ...changes };
    await this.put(`${name}/${manifestFile}`, await encodeManifest({ ...manifest, unprotected }));
  }

  async manifest(name: string): Promise<OpenedManifest> {
    return this.parseManifest(name, await this.get(`${name}/${manifestFile}`));
  }

  /** Retention lists the backups and then opens them, in one operation that reads each manifest once. */
  private async readManifest(name: string, client: ObjectStore): Promise<Buffer | undefined> {
    const key = `${this.options.prefix}${name}/${manifestFile}`;
    const read = async () => (await client.get(key))?.toString('base64') ?? absent;
    const text = await cachedInOperation(`${this.place} ${key}`, read);
    return text === absent ? undefined : Buffer.from(text, 'base64');
  }

  private async parseManifest(name: string, blob: Buffer | undefined): Promise<OpenedManifest> {
    if (blob) return openManifest(blob, this.options);
    throw new RyokanError('not-found', msg`[storage.volumeMissing] volume '${name}' does not exist`);
  }

  get(path: string): Promise<Buffer | undefined> {
    return this.client.get(this.options.prefix + path);
  }

  chunkLookup(signal?: AbortSignal): ChunkLookup {
    return new ChunkLookup({ client: this.client, prefix: this.options.prefix }, signal);
  }

  hasChunk(digest: string): Promise<boolean> {
    return this.chunkLookup().has(digest);
  }

  mayLackChunks(): Promise<boolean> {
    return mayLackChunks(this);
  }

  async quarantined(): Promise<string[]> {
    const folder = `${this.options.prefix}${damagedFolder}/`;
    const read = async () =>
      JSON.stringify((await this.client.list(folder)).map(({ key }) => key.slice(folder.length)));
    return JSON.parse(await cachedInOperation(`${this.place} ${folder}`, read)) as string[];
  }

  put(path: string, data: Buffer): Promise<void> {
    return this.client.put(this.options.prefix + path, data);
  }

  delete(path: string): Promise<void> {
    return this.client.remove(this.options.prefix + path);
  }

  private async removeAll(name: string, files: Iterable<string>): Promise<void> {
    // Remove the marker first, so that the backup cannot finish with some of its files gone.
    // The heartbeat goes last, because it allows garbage collection to discard whatever remains.
    const rank = (file: string) => Number(file === heartbeatFile) - Number(file === startedMarkerFile);
    const order = [...files].sort((a, b) => rank(a) - rank(b));
    for (const file of order) await this.client.remove(`${this.options.prefix}${name}/${file}`);
  }

  /** Lists the backups under `place`. */
  private async listBackupFiles(place: string): Promise<BackupFiles> {
    return splitByBackup(this.options.prefix, await this.listObjects([place])).backups;
  }

  private async listObjects(places: readonly string[]): Promise<StoredObject[]> {
    return (await Promise.all(places.map((place) => this.client.list(this.options.prefix + place)))).flat();
  }
}
