/** Reads a backup from a Proxmox Backup Server. */

import { Backoff, type RetryPolicy } from '../backoff.ts';
import { openChunk } from '../chunk-store.ts';
import { missingChunk } from '../damage.ts';
import type { DataKey } from '../data-key.ts';
import type { StoredBackup } from '../datastore.ts';
import { zeroChunkDigests } from '../folder-datastore.ts';
import {
  DamageRecorder,
  type DatastoreContext,
  findDamagedSuspect,
  type SuspectRecords,
} from '../integrity/suspect-chunks.ts';
import { type ManifestEntry, manifestFile, openManifest, readBlob, requireValidIndex } from '../manifest.ts';
import { isConnectionFailure, isMissingOnServer } from './api.ts';
import type { ServerSession } from './session.ts';

export class ServerBackup implements StoredBackup {
  /**
   * Indexes downloaded so far. The server only serves chunks from indexes that the current session has
   * downloaded.
   */
  private readonly indexes = new Set<string>();
  private isClosed = false;
  private readonly damage: DamageRecorder;

  private constructor(
    private session: ServerSession,
    private readonly connect: () => Promise<ServerSession>,
    private readonly retries: RetryPolicy,
    readonly name: string,
    readonly files: readonly ManifestEntry[],
    readonly key: DataKey | undefined,
    private readonly suspects: SuspectRecords | undefined,
  ) {
    this.damage = new DamageRecorder(suspects);
  }

  static async open(
    connect: () => Promise<ServerSession>,
    name: string,
    context: DatastoreContext,
    retries: RetryPolicy,
  ): Promise<ServerBackup> {
    const session = await connect();
    try {
      const blob = await session.get('download', { 'file-name': manifestFile });
      const { manifest, key } = await openManifest(blob, context);
      return new ServerBackup(session, connect, retries, name, manifest.files, key, context.suspects);
    } catch (error) {
      session.close();
      throw error;
    }
  }

  blob(name: string): Promise<Buffer | undefined> {
    return readBlob(this, name, (filename) => this.find('download', { 'file-name': filename }));
  }

  async index(filename: string): Promise<Buffer> {
    const exists = this.files.some((entry) => entry.filename === filename);
    const file = exists ? await this.find('download', { 'file-name': filename }) : undefined;
    if (file) this.indexes.add(filename);
    return requireValidIndex(this.files, filename, file);
  }

  chunk(digest: string, memory?: Buffer): Promise<Buffer> {
    return this.damage.decoded(
      digest,
      this.download(digest).then((blob) => openChunk(blob, digest, this.key, memory)),
    );
  }

  storedFile(filename: string): Promise<Buffer | undefined> {
    return this.find('download', { 'file-name': filename });
  }

  async storedChunk(digest: string): Promise<Buffer> {
    await this.downloadIndexes();
    return this.damage.stored(digest, this.download(digest));
  }

  findGoneChunk(digests: readonly string[]): Promise<string | undefined> {
    const chunk = (digest: string) => this.downloadIndexes().then(() => this.chunk(digest));
    return findDamagedSuspect(this.suspects, { chunk }, digests);
  }

  zeros(length: number): readonly string[] {
    return zeroChunkDigests(length, this.key);
  }

  close(): void {
    this.isClosed = true;
    this.session.close();
  }

  /** For a caller that may have read the index in an earlier session. */
  private async downloadIndexes(): Promise<void> {
    for (const { filename } of this.files)
      if (!filename.endsWith('.blob') && !this.indexes.has(filename)) await this.index(filename);
  }

  private async download(digest: string): Promise<Buffer> {
    return (await this.find('chunk', { digest })) ?? Promise.reject(missingChunk(digest));
  }

  /** Like `get`, but returns undefined if the server has lost the file. */
  private async find(call: string, query: Readonly<Record<string, string>>): Promise<Buffer | undefined> {
    try {
      return await this.get(call, query);
    } catch (error) {
      if (!isMissingOnServer(error) || this.session.isClosed) throw error;
      // If the manifest is gone too, the datastore was unmounted or the backup removed, and neither is damage.
      await this.get('download', { 'file-name': manifestFile });
      return undefined;
    }
  }

  /**
   * Sends a GET request, and repeats it on a new connection if the connection fails. A guest may run from this
   * backup for hours.
   */
  private async get(call: string, query: Readonly<Record<string, string>>): Promise<Buffer> {
    for (const backoff = new Backoff(this.retries); ;) {
      let { session } = this;
      try {
        if (session.isClosed && !this.isClosed) await this.reconnect();
        session = this.session;
        return await session.get(call, query);
      } catch (error) {
        if (this.isClosed || !isConnectionFailure(error)) throw error;
        // After a timeout, the connection still looks open.
        session.close();
        if (!(await backoff.wait())) throw error;
      }
    }
  }

  private reconnecting: Promise<void> | undefined;

  private reconnect(): Promise<void> {
    this.reconnecting ??= (async () => {
      const session = await this.connect();
      try {
        for (const index of this.indexes) await session.get('download', { 'file-name': index });
        this.session = session;
      } finally {
        if (this.session !== session || this.isClosed) session.close();
      }
    })().finally(() => {
      this.reconnecting = undefined;
    });
    return this.reconnecting;
  }
}
