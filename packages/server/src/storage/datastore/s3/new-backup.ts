/** Writes a new backup to a bucket. */
import { randomBytes } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { chooseBase } from '../base-backup.ts';
import { encodeBlob } from '../blob.ts';
import { openChunk } from '../chunk-store.ts';
import { vanishedChunk } from '../damage.ts';
import type { NewBackup, NewBackupRequest, NewIndex } from '../datastore.ts';
import { Heartbeat, heartbeatFile } from '../heartbeat.ts';
import {
  checksumInHeader,
  type DynamicIndex,
  type FixedIndex,
  sha256,
  uniqueDigests,
  uuidOf,
} from '../index-file.ts';
import {
  addMasterBlob,
  encodeManifest,
  entryOf,
  keyFor,
  type ManifestEntry,
  newManifest,
  requireValidIndex,
} from '../manifest.ts';
import { assertNoChunkLost } from '../quarantine.ts';
import { immutableFor, infoFrom, snapshotTime } from '../snapshots.ts';
import type { BucketAccess, BucketOptions } from './bucket-access.ts';
import type { ChunkLookup } from './chunk-lookup.ts';
import { chunkKey, startedMarkerFile } from './layout.ts';

export const discardedBackup = (name: string): RyokanError =>
  new RyokanError(
    'failed',
    msg`[backup.discarded] the backup '${name}' was discarded, because it had stopped writing to the storage for too long. Run the backup again`,
  );

export const nameTaken = (name: string): RyokanError =>
  new RyokanError(
    'failed',
    msg`[backup.nameTakenByOtherSite] another site has started a backup with the name '${name}' at the same moment. Upgrade that site, and run the backup again`,
  );

export class NewBucketBackup implements NewBackup {
  hasFoundLoss = false;
  lastName: string | undefined;
  readonly heartbeat = new Heartbeat((content) => this.store.put(`${this.name}/${heartbeatFile}`, content));
  private readonly id = randomBytes(16);
  private readonly files: ManifestEntry[] = [];
  private readonly indexes: Buffer[] = [];
  /** Digests of the chunks that are known to exist in the bucket. */
  private readonly known = new Set<string>();
  private readonly lookup: ChunkLookup;
  private readonly isSuspect: (digest: string) => boolean;

  constructor(
    private readonly store: BucketAccess,
    private readonly request: NewBackupRequest,
    private readonly earlierNames: readonly string[],
    private readonly options: BucketOptions,
  ) {
    this.lookup = store.chunkLookup(request.signal);
    this.isSuspect = options.suspects?.suspectChunks() ?? (() => false);
  }

  get name(): string {
    return `${this.request.type}/${this.request.vmid}/${snapshotTime(this.request.time)}`;
  }

  get vmid(): number {
    return this.request.vmid;
  }

  get uuid(): string {
    return this.id.toString('hex');
  }

  /** This may read many backups, so the caller must not hold the lock of the bucket. */
  async chooseBase(): Promise<void> {
    this.lastName = await chooseBase(this.earlierNames, this.request);
  }

  async previous(filename: string): Promise<{ readonly file: Buffer; readonly uuid: string } | undefined> {
    if (this.lastName === undefined) return undefined;
    const { manifest } = await this.store.manifest(this.lastName);
    const { encrypted, verified } = infoFrom(manifest);
    if (verified === 'failed' || encrypted !== this.options.key?.fingerprint) return undefined;
    const file = await this.store.get(`${this.lastName}/${filename}`);
    if (!file) return undefined;
    requireValidIndex(manifest.files, filename, file);
    const digests = uniqueDigests(file);
    const missing = new Set(await this.lookup.findMissing(digests));
    for (const digest of digests)
      if (!missing.has(digest) && (!this.isSuspect(digest) || (await this.isIntact(digest))))
        this.known.add(digest);
    if (digests.every((digest) => this.known.has(digest))) return { file, uuid: uuidOf(file) };
    if (missing.size === 0) return undefined;
    for (const digest of await this.store.quarantined()) missing.delete(digest);
    this.hasFoundLoss ||= missing.size > 0;
    return undefined;
  }

  async addBlob(name: string, data: Buffer): Promise<void> {
    const blob = await encodeBlob(data, keyFor(name, this.options.key));
    await this.write(`${name}.blob`, blob, blob.length, sha256(blob).toString('hex'));
  }

  async beginIndex(name: string): Promise<NewIndex> {
    const { store, known } = this;
    const { key } = this.options;
    return {
      key,
      reuse: async (digest) => {
        if (known.has(digest)) return true;
        if (await (this.isSuspect(digest) ? this.isIntact(digest) : store.hasChunk(digest)))
          known.add(digest);
        return known.has(digest);
      },
      async insert(digest, content) {
        const blob = await encodeBlob(content, key);
        await store.put(chunkKey(digest), blob);
        known.add(digest);
        return blob.length;
      },
      finish: (index) => this.addIndex(name, index),
    };
  }

  async finish(): Promise<void> {
    const { immutableDays, key } = this.options;
    await addMasterBlob(this, key);
    await assertNoChunkLost(this.store, this.indexes);
    await this.assertChunksPresent();
    const unprotected = immutableDays ? immutableFor(immutableDays) : {};
    const manifest = newManifest({ ...this.request, files: this.files, key, unprotected });
    await this.store.complete(this, await encodeManifest(manifest), this.request);
    this.heartbeat.stop();
    // The backup is complete, and its heartbeat no longer has any effect.
    await this.store.delete(`${this.name}/${heartbeatFile}`).catch(() => {});
  }

  close(): void {
    this.heartbeat.stop();
  }

  /** The caller has the content, so even a chunk that is merely unreadable is best uploaded again. */
  private async isIntact(digest: string): Promise<boolean> {
    try {
      const blob = await this.store.get(chunkKey(digest));
      return blob !== undefined && Boolean(await openChunk(blob, digest, this.options.key));
    } catch {
      return false;
    }
  }

  private async assertChunksPresent(): Promise<void> {
    for (const digest of await this.lookup.findMissing(uniqueDigests(...this.indexes))) {
      if (await this.lookup.has(digest)) continue;
      const isDiscarded = !(await this.store.get(`${this.name}/${startedMarkerFile}`));
      throw isDiscarded ? discardedBackup(this.name) : vanishedChunk(digest);
    }
  }

  private async addIndex(name: string, index: FixedIndex | DynamicIndex): Promise<void> {
    const filename = `${name}.${'digests' in index ? 'fidx' : 'didx'}`;
    const file = index.encode(this.request.time, this.id);
    this.indexes.push(file);
    await this.write(filename, file, index.size, checksumInHeader(file));
  }

  private async write(filename: string, data: Buffer, size: number, csum: string): Promise<void> {
    await this.store.put(`${this.name}/${filename}`, data);
    this.files.push(entryOf(filename, size, csum, this.options.key));
  }
}
