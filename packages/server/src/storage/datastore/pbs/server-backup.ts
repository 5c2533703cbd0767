/** Reads a backup from a Proxmox Backup Server. */
import { decodeBlob } from '../blob.ts';
import { openChunk } from '../chunk-store.ts';
import type { DataKey, DatastoreKeys } from '../data-key.ts';
import type { StoredBackup } from '../datastore.ts';
import { zeroChunkDigests } from '../folder-datastore.ts';
import { type ManifestEntry, manifestFile, openManifest, requireValidIndex } from '../manifest.ts';
import type { ServerSession } from './session.ts';

export class ServerBackup implements StoredBackup {
  /**
   * Indexes downloaded so far. The server only serves chunks from indexes that the current session has
   * downloaded.
   */
  private readonly indexes = new Set<string>();

  private constructor(
    private session: ServerSession,
    private readonly connect: () => Promise<ServerSession>,
    readonly name: string,
    readonly files: readonly ManifestEntry[],
    readonly key: DataKey | undefined,
  ) {}

  static async open(
    connect: () => Promise<ServerSession>,
    name: string,
    keys: DatastoreKeys,
  ): Promise<ServerBackup> {
    const session = await connect();
    try {
      const blob = await session.get('download', { 'file-name': manifestFile });
      const { manifest, key } = await openManifest(blob, keys);
      return new ServerBackup(session, connect, name, manifest.files, key);
    } catch (error) {
      session.close();
      throw error;
    }
  }

  async blob(name: string): Promise<Buffer | undefined> {
    const filename = `${name}.blob`;
    if (!this.files.some((entry) => entry.filename === filename)) return undefined;
    return decodeBlob(await this.get('download', { 'file-name': filename }), this.key);
  }

  async index(filename: string): Promise<Buffer> {
    const exists = this.files.some((entry) => entry.filename === filename);
    const file = exists ? await this.get('download', { 'file-name': filename }) : undefined;
    this.indexes.add(filename);
    return requireValidIndex(this.files, filename, file);
  }

  async chunk(digest: string, memory?: Buffer): Promise<Buffer> {
    return openChunk(await this.get('chunk', { digest }), digest, this.key, memory);
  }

  zeros(length: number): readonly string[] {
    return zeroChunkDigests(length, this.key);
  }

  close(): void {
    this.session.close();
  }

  /**
   * Sends a GET request, reconnecting first if the connection was lost. A guest may run from this backup for
   * hours.
   */
  private async get(call: string, query: Readonly<Record<string, string>>): Promise<Buffer> {
    if (this.session.isClosed) await this.reconnect();
    return this.session.get(call, query);
  }

  private reconnecting: Promise<void> | undefined;

  private reconnect(): Promise<void> {
    this.reconnecting ??= (async () => {
      const session = await this.connect();
      for (const index of this.indexes) await session.get('download', { 'file-name': index });
      this.session = session;
    })().finally(() => {
      this.reconnecting = undefined;
    });
    return this.reconnecting;
  }
}
