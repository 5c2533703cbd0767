/** Datastore implementation that reads and writes backups in a local directory. */

import { randomBytes } from 'node:crypto';
import { chown, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errorCode, makeFolders, syncFolder, writeFileAtomic } from '../../host/files.ts';
import { chooseBase } from './base-backup.ts';
import { encodeBlob } from './blob.ts';
import { ChunkStore, datastoreOwner } from './chunk-store.ts';
import { ignoreMissing } from './damage.ts';
import type { DataKey } from './data-key.ts';
import type {
  Datastore,
  GarbageCollectionResult,
  LostData,
  LostDataOptions,
  NewBackup,
  NewBackupRequest,
  NewIndex,
  StoredBackup,
  WriteGuard,
} from './datastore.ts';
import { belongsToServer, collectGarbage } from './garbage-collection.ts';
import { Heartbeat, heartbeatFile } from './heartbeat.ts';
import {
  checksumInHeader,
  type DynamicIndex,
  type FixedIndex,
  sha256,
  uniqueDigests,
  uuidOf,
  zerosDigest,
} from './index-file.ts';
import { findGoneChunk, folderContents } from './integrity/folder-contents.ts';
import { findLostData } from './integrity/lost-data.ts';
import {
  DamageRecorder,
  type DatastoreContext,
  findDamagedSuspect,
  type SuspectRecords,
} from './integrity/suspect-chunks.ts';
import {
  addMasterBlob,
  entryOf,
  keyFor,
  type ManifestEntry,
  manifestFile,
  newManifest,
  openManifest,
  readBlob,
  requireValidIndex,
  verificationRecord,
} from './manifest.ts';
import { assertNoChunkLost, hasLostChunk, mayLackChunks } from './quarantine.ts';
import {
  changeManifest,
  dropUnfinished,
  hasMoreSnapshotsThan,
  immutableFor,
  listSnapshots,
  logFile,
  readManifest,
  type SnapshotInfo,
  snapshotFolders,
  snapshotTime,
  withFreeName,
  writeManifest,
} from './snapshots.ts';

const maxBackupsOfSmallStore = 200;

export interface FolderDatastoreOptions extends DatastoreContext {
  readonly isTarget?: boolean;
  /** Number of days during which a new backup cannot be removed. */
  readonly immutableDays?: number | undefined;
  /** Rejects if the file system hangs. Each read from it would take one of the process's few I/O threads for good. */
  readonly assertResponds?: (() => Promise<unknown>) | undefined;
  /** Runs before each write of a backup, which would otherwise fill the system disk below a detached mount. */
  readonly assertMounted?: (() => Promise<void>) | undefined;
}

export class FolderDatastore implements Datastore {
  readonly isTarget: boolean;
  readonly context: DatastoreContext;
  private readonly immutableDays: number | undefined;
  private readonly assertResponds: FolderDatastoreOptions['assertResponds'];
  private readonly assertMounted: FolderDatastoreOptions['assertMounted'];

  constructor(
    readonly place: string,
    {
      isTarget = false,
      immutableDays,
      assertResponds,
      assertMounted,
      ...context
    }: FolderDatastoreOptions = {},
  ) {
    this.isTarget = isTarget;
    this.context = context;
    this.immutableDays = immutableDays;
    this.assertResponds = assertResponds;
    this.assertMounted = assertMounted;
  }

  async begin(request: NewBackupRequest, onName?: (name: string) => void): Promise<NewFolderBackup> {
    const { type, vmid, time, keepsTime, guard } = request;
    const { place: root } = this;
    // Fails before `onName`, so that the caller has nothing to revert.
    await this.assertMounted?.();
    const group = (await listSnapshots(root, vmid)).filter((snapshot) => snapshot.type === type);
    // Keep timestamps increasing even if the clock has been set back.
    const last = group.at(-1);
    const earliest = { type, vmid, time: keepsTime ? time : Math.max(time, (last?.time ?? 0) + 1) };
    const baseName = await chooseBase(
      group.map(({ name }) => name),
      request,
    );
    const base = group.find(({ name }) => name === baseName);
    const taken = new Set(await snapshotFolders(root, vmid));
    const { key = request.fallbackKey, suspects } = this.context;
    const guardIfMounted: WriteGuard = async (bytes, write) => {
      await this.assertMounted?.();
      return guard ? guard(bytes, write) : write();
    };
    for (;;) {
      const store = new ChunkStore(root, key, guardIfMounted, suspects?.suspectChunks());
      const backup = new NewFolderBackup(store, withFreeName(earliest, taken), base, this.immutableDays);
      onName?.(backup.name);
      if (await store.guard(0, () => backup.makeFolder())) return backup;
      taken.add(backup.name);
    }
  }

  async open(name: string): Promise<StoredBackup> {
    await this.assertResponds?.();
    const blob = await readFile(join(this.place, name, manifestFile));
    const { manifest, key } = await openManifest(blob, this.context);
    return new FolderBackup(new ChunkStore(this.place, key), name, manifest.files, this.context.suspects);
  }

  async mayLackChunks(): Promise<boolean> {
    await this.assertResponds?.();
    return mayLackChunks(new ChunkStore(this.place));
  }

  async dropUnfinished(name: string): Promise<void> {
    await this.assertMounted?.();
    return dropUnfinished(this.place, name);
  }

  async writeLog(name: string, text: string): Promise<void> {
    const blob = await encodeBlob(Buffer.from(text), this.context.key);
    await writeFileAtomic(join(this.place, name, logFile), blob, { owner: datastoreOwner });
  }

  collect(signal?: AbortSignal, isForced?: boolean): Promise<GarbageCollectionResult> {
    return collectGarbage(this.place, signal, isForced);
  }

  markCollectionDue(): Promise<boolean> {
    return new ChunkStore(this.place).requestGarbageCollection();
  }

  async isLarge(): Promise<boolean> {
    await this.assertResponds?.();
    return hasMoreSnapshotsThan(this.place, maxBackupsOfSmallStore);
  }

  async findLostData(options: LostDataOptions = {}): Promise<LostData | undefined> {
    await this.assertResponds?.();
    if (await belongsToServer(new ChunkStore(this.place))) return undefined;
    return findLostData(folderContents(this.place, options.signal), options);
  }
}

export class NewFolderBackup implements NewBackup {
  hasFoundLoss = false;
  private readonly id = randomBytes(16);
  private readonly files: ManifestEntry[] = [];
  private readonly indexes: Buffer[] = [];
  private readonly heartbeat = new Heartbeat((content) =>
    writeFile(join(this.folder, heartbeatFile), content),
  );

  constructor(
    readonly store: ChunkStore,
    private readonly wish: NewBackupRequest,
    private readonly last: SnapshotInfo | undefined,
    private readonly immutableDays: number | undefined,
  ) {}

  get name(): string {
    return `${this.wish.type}/${this.wish.vmid}/${snapshotTime(this.wish.time)}`;
  }

  get vmid(): number {
    return this.wish.vmid;
  }

  /** The UUID is written to every index of the backup. */
  get uuid(): string {
    return this.id.toString('hex');
  }

  get lastName(): string | undefined {
    return this.last?.name;
  }

  isLocal(): Promise<boolean> {
    return this.store.isLocal();
  }

  get folder(): string {
    return join(this.store.root, this.name);
  }

  /**
   * Creates the backup directory, which tells garbage collection that a backup is in progress. Returns false if
   * another backup has just taken the name.
   */
  async makeFolder(): Promise<boolean> {
    const group = dirname(this.folder);
    await makeFolders(group, 0o755);
    try {
      await mkdir(this.folder, { mode: 0o755 });
    } catch (error) {
      if (errorCode(error) === 'EEXIST') return false;
      throw error;
    }
    await writeFile(join(group, 'owner'), 'root@pam\n', { flag: 'wx' }).catch((error: unknown) => {
      if (errorCode(error) !== 'EEXIST') throw error;
    });
    for (const path of [dirname(group), group, join(group, 'owner'), this.folder])
      await chown(path, datastoreOwner.uid, datastoreOwner.gid).catch(() => {});
    await this.heartbeat.start();
    return true;
  }

  async previous(filename: string): Promise<{ readonly file: Buffer; readonly uuid: string } | undefined> {
    const { last } = this;
    if (
      !last ||
      last.unreadable ||
      last.verified === 'failed' ||
      last.encrypted !== this.store.key?.fingerprint
    )
      return undefined;
    const folder = join(this.store.root, last.name);
    const file = await readFile(join(folder, filename)).catch(() => undefined);
    if (!file) return undefined;
    requireValidIndex((await readManifest(folder)).files, filename, file);
    return (await this.retainChunks(file)) ? { file, uuid: uuidOf(file) } : undefined;
  }

  /**
   * Returns false if a chunk of the index is missing, damaged or may be incomplete. The backup then reads all data of
   * the guest, which checks or replaces that chunk.
   */
  private async retainChunks(index: Buffer): Promise<boolean> {
    const { store } = this;
    const digests = uniqueDigests(index);
    const unstamped = await store.reuseStamped(digests);
    for (const digest of unstamped)
      if (!(await store.hasChunk(digest)) && !(await store.quarantined()).includes(digest))
        this.hasFoundLoss = true;
    if (unstamped.length > 0) return false;
    for (const digest of digests.filter(store.isSuspect)) if (!(await store.reuse(digest))) return false;
    return true;
  }

  async addBlob(name: string, data: Buffer): Promise<void> {
    const blob = await encodeBlob(data, keyFor(name, this.store.key));
    await this.write(`${name}.blob`, blob, blob.length, sha256(blob).toString('hex'));
  }

  async beginIndex(name: string): Promise<NewIndex> {
    const { store } = this;
    return {
      key: store.key,
      reuse: (digest) => store.reuse(digest),
      insert: (digest, content) => store.insert(digest, content),
      finish: (index) => this.addIndex(name, index),
    };
  }

  async finish(): Promise<void> {
    await addMasterBlob(this, this.store.key);
    await this.store.guard(0, () => this.commit());
  }

  private async commit(): Promise<void> {
    await this.store.flush();
    await assertNoChunkLost(this.store, this.indexes);
    // Besides other programs, a collection that crashed on a full disk may have deleted a chunk. And on a share, this
    // node's cache may have shown a chunk that the collection of another node had already taken.
    await this.store.assertPresent(uniqueDigests(...this.indexes));
    // The directories above the backup may be new as well.
    const group = dirname(this.folder);
    for (const folder of [group, dirname(group), this.store.root]) await syncFolder(folder);
    const unprotected = this.immutableDays ? immutableFor(this.immutableDays) : {};
    const { wish: request, files, store } = this;
    await writeManifest(this.folder, newManifest({ ...request, files, key: store.key, unprotected }));
    this.heartbeat.stop();
    await rm(join(this.folder, heartbeatFile)).catch(() => {});
  }

  close(): void {
    this.heartbeat.stop();
  }

  private async addIndex(name: string, index: FixedIndex | DynamicIndex): Promise<void> {
    const extension = 'digests' in index ? 'fidx' : 'didx';
    const file = index.encode(this.wish.time, this.id);
    this.indexes.push(file);
    await this.write(`${name}.${extension}`, file, index.size, checksumInHeader(file));
  }

  private async write(filename: string, data: Buffer, size: number, csum: string): Promise<void> {
    await this.store.guard(0, () =>
      writeFileAtomic(join(this.folder, filename), data, { owner: datastoreOwner }),
    );
    this.files.push(entryOf(filename, size, csum, this.store.key));
  }
}

class FolderBackup implements StoredBackup {
  private readonly damage: DamageRecorder;

  constructor(
    private readonly store: ChunkStore,
    readonly name: string,
    readonly files: readonly ManifestEntry[],
    private readonly suspects: SuspectRecords | undefined,
  ) {
    this.damage = new DamageRecorder(suspects);
  }

  get key(): DataKey | undefined {
    return this.store.key;
  }

  isLocal(): Promise<boolean> {
    return this.store.isLocal();
  }

  blob(name: string): Promise<Buffer | undefined> {
    return readBlob(this, name, (filename) => readFile(this.path(filename)).catch(ignoreMissing));
  }

  async index(filename: string): Promise<Buffer> {
    const file = await readFile(this.path(filename)).catch(ignoreMissing);
    return requireValidIndex(this.files, filename, file);
  }

  chunk(digest: string, memory?: Buffer): Promise<Buffer> {
    return this.damage.decoded(digest, this.store.read(digest, memory));
  }

  storedFile(filename: string): Promise<Buffer | undefined> {
    return readFile(this.path(filename)).catch(ignoreMissing);
  }

  storedChunk(digest: string): Promise<Buffer> {
    return this.damage.stored(digest, this.store.blob(digest));
  }

  zeros(length: number): readonly string[] {
    return zeroChunkDigests(length, this.store.key);
  }

  condemn(digest: string): Promise<void> {
    return this.store.quarantine(digest);
  }

  async findGoneChunk(digests: readonly string[]): Promise<string | undefined> {
    return (await findGoneChunk(this.store, digests)) ?? findDamagedSuspect(this.suspects, this, digests);
  }

  hasLostChunk(): Promise<boolean> {
    return hasLostChunk(this.store, this);
  }

  async noteVerification(state: 'ok' | 'failed', upid: string): Promise<void> {
    await changeManifest(join(this.store.root, this.name), verificationRecord(state, upid));
  }

  close(): void {}

  private path(file: string): string {
    return join(this.store.root, this.name, file);
  }
}

/** Returns the digests of an all-zero chunk, both unencrypted and, if `key` is given, encrypted. */
export const zeroChunkDigests = (length: number, key: DataKey | undefined): readonly string[] =>
  (key ? [undefined, key] : [undefined]).map((candidate) => zerosDigest(length, candidate).toString('hex'));
