/** Writes a new backup to a bucket. */
import { randomBytes } from 'node:crypto';
import { encodeBlob } from '../blob.ts';
import type { NewBackup, NewBackupRequest, NewIndex } from '../datastore.ts';
import { Heartbeat, heartbeatFile } from '../heartbeat.ts';
import { type DynamicIndex, digestsIn, type FixedIndex, sha256, uuidOf } from '../index-file.ts';
import {
  addMasterBlob,
  encodeManifest,
  entryOf,
  keyFor,
  type ManifestEntry,
  newManifest,
  requireValidIndex,
} from '../manifest.ts';
import { assertNoChunkLost, findLostChunk } from '../quarantine.ts';
import { immutableFor, infoFrom, snapshotTime } from '../snapshots.ts';
import type { BucketDatastore, BucketOptions } from './bucket-datastore.ts';
import { chunkKey } from './layout.ts';

export class NewBucketBackup implements NewBackup {
  readonly heartbeat = new Heartbeat((content) => this.store.put(`${this.name}/${heartbeatFile}`, content));
  private readonly id = randomBytes(16);
  private readonly files: ManifestEntry[] = [];
  private readonly indexes: Buffer[] = [];
  /** Digests of the chunks that are known to exist in the bucket. */
  private readonly known = new Set<string>();

  constructor(
    private readonly store: BucketDatastore,
    private readonly request: NewBackupRequest,
    readonly lastName: string | undefined,
    private readonly options: BucketOptions,
  ) {}

  get name(): string {
    return `${this.request.type}/${this.request.vmid}/${snapshotTime(this.request.time)}`;
  }

  get vmid(): number {
    return this.request.vmid;
  }

  get uuid(): string {
    return this.id.toString('hex');
  }

  async previous(filename: string): Promise<{ readonly file: Buffer; readonly uuid: string } | undefined> {
    if (this.lastName === undefined) return undefined;
    const { manifest } = await this.store.manifest(this.lastName);
    const { encrypted, verified } = infoFrom(manifest);
    if (verified === 'failed' || encrypted !== this.options.key?.fingerprint) return undefined;
    const file = await this.store.get(`${this.lastName}/${filename}`);
    if (!file) return undefined;
    requireValidIndex(manifest.files, filename, file);
    if (await findLostChunk(this.store, [file])) return undefined;
    for (const digest of digestsIn(file)) this.known.add(digest.toString('hex'));
    return { file, uuid: uuidOf(file) };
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
      async reuse(digest) {
        if (!known.has(digest) && (await store.hasChunk(digest))) known.add(digest);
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
    const unprotected = immutableDays ? immutableFor(immutableDays) : {};
    const manifest = newManifest({ ...this.request, files: this.files, key, unprotected });
    await this.store.complete(this.name, await encodeManifest(manifest), this.request);
    this.heartbeat.stop();
    // The backup is complete, and its heartbeat no longer has any effect.
    await this.store.delete(`${this.name}/${heartbeatFile}`).catch(() => {});
  }

  close(): void {
    this.heartbeat.stop();
  }

  private async addIndex(name: string, index: FixedIndex | DynamicIndex): Promise<void> {
    const filename = `${name}.${'digests' in index ? 'fidx' : 'didx'}`;
    const file = index.encode(this.request.time, this.id);
    this.indexes.push(file);
    await this.write(filename, file, index.size, index.checksum());
  }

  private async write(filename: string, data: Buffer, size: number, csum: string): Promise<void> {
    await this.store.put(`${this.name}/${filename}`, data);
    this.files.push(entryOf(filename, size, csum, this.options.key));
  }
}
