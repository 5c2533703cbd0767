/** A read-only datastore whose backups are on a storage of a paired site. */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  BackupFileName,
  filePartBytes,
  maxListedBackups,
  partnerBackups,
  partnerChunk,
  partnerFile,
  partnerStorage,
} from '@ryokan/api/methods/sites/partner.ts';
import { Bytes, Type } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';
import { withTimeLimit } from '../../../host/net/sockets.ts';
import { Backoff, type RetryPolicy } from '../backoff.ts';
import { openChunk } from '../chunk-store.ts';
import type { DatastoreKeys } from '../data-key.ts';
import type { Datastore, StoredBackup } from '../datastore.ts';
import { zeroChunkDigests } from '../folder-datastore.ts';
import { manifestFile, openManifest, readBlob, requireValidIndex } from '../manifest.ts';
import { parseSnapshotName, type SnapshotInfo } from '../snapshots.ts';
import type { SiteClient } from './client.ts';
import { conform } from './conform.ts';

/** Outlasts a restart of the other site's daemon. After a longer outage, the next copy reuses the chunks received. */
const defaultRetries: RetryPolicy = { budgetMs: 60_000 };
const queryTimeoutMs = 60_000;
/** The index of a disk of 32 TiB. */
const maxIndexBytes = 256 * 1024 ** 2 + 4096;

/** The names become paths when the backup is copied. */
const ManifestFiles = Type.Array(Type.Object({ filename: BackupFileName(), size: Bytes() }), {
  maxItems: 512,
});

export interface SiteDatastoreOptions extends DatastoreKeys {
  /** ID of the storage at the other site. */
  readonly storage: string;
  readonly retries?: RetryPolicy;
}

export class SiteDatastore implements Datastore {
  /** Sends new backups to `begin`, which explains the refusal. */
  readonly isTarget = true;
  readonly maxConcurrentBackups = 8;

  constructor(
    private readonly client: SiteClient,
    private readonly options: SiteDatastoreOptions,
  ) {}

  get place(): string {
    return `${this.client.site}:${this.options.storage}`;
  }

  status(): Promise<ResultOf<typeof partnerStorage>> {
    const { storage } = this.options;
    return withTimeLimit(queryTimeoutMs, undefined, (signal) =>
      this.client.call(partnerStorage, { storage }, signal),
    );
  }

  /** Lists the backups of all nodes that are online, oldest first. */
  async list(vmid?: number): Promise<(SnapshotInfo & { readonly node: string })[]> {
    const query = { storage: this.options.storage, ...(vmid === undefined ? {} : { vmid }) };
    const found = new Map<string, SnapshotInfo & { readonly node: string }>();
    for (const node of new Set((await this.status()).nodes)) {
      const rows = await withTimeLimit(queryTimeoutMs, undefined, (signal) =>
        this.client.call(partnerBackups, { ...query, node }, signal),
      );
      for (const info of rows.flatMap(infoOf))
        if (vmid === undefined || info.vmid === vmid) found.set(info.name, { ...info, node });
      if (found.size > maxListedBackups) throw this.client.invalidResponse('too large');
    }
    return [...found.values()].sort((a, b) => a.time - b.time);
  }

  async info(name: string): Promise<(SnapshotInfo & { readonly node: string }) | undefined> {
    const parts = parseSnapshotName(name);
    return parts && (await this.list(parts.vmid)).find((info) => info.name === name);
  }

  async open(name: string): Promise<StoredBackup> {
    const node = (await this.info(name))?.node;
    if (node === undefined)
      throw new RyokanError('not-found', msg`[storage.volumeMissing] volume '${name}' does not exist`);
    const reader = new BackupReader(this.client, this.options, node, name);
    const { manifest, key } = await openManifest(
      await reader.file(manifestFile, filePartBytes),
      this.options,
    );
    const { files } = manifest;
    try {
      conform(ManifestFiles, files);
    } catch {
      throw this.client.invalidResponse(manifestFile);
    }
    return {
      name,
      files,
      key,
      blob: (file) => readBlob({ files, key }, file, (filename) => reader.file(filename, 2 * filePartBytes)),
      index: async (filename) =>
        requireValidIndex(files, filename, await reader.file(filename, maxIndexBytes)),
      chunk: async (digest, memory) => openChunk(await reader.chunk(digest), digest, key, memory),
      zeros: (length) => zeroChunkDigests(length, key),
      close: () => reader.close(),
    };
  }

  async dropUnfinished(): Promise<void> {}

  async mayRemove(): Promise<boolean> {
    return false;
  }

  begin = this.refuse;
  writeLog = this.refuse;
  remove = this.refuse;
  setNotes = this.refuse;
  protect = this.refuse;

  private async refuse(): Promise<never> {
    throw new RyokanError(
      'unsupported',
      msg`[site.readOnly] the backups of site '${this.client.site}' can only be read from here. Use another storage`,
    );
  }
}

function infoOf(row: ResultOf<typeof partnerBackups>[number]): SnapshotInfo[] {
  const {
    backup: name,
    protected: isProtected,
    unreadable,
    'immutable-until': immutableUntil,
    ...rest
  } = row;
  const parts = parseSnapshotName(name);
  if (!parts) return [];
  return [
    {
      ...parts,
      ...rest,
      name,
      protected: isProtected === 1,
      ...(immutableUntil === undefined ? {} : { immutableUntil }),
      ...(unreadable ? { unreadable: 'the site cannot read the manifest' } : {}),
    },
  ];
}

/** Downloads the files and chunks of one backup. Each request stands alone, so a broken connection costs one chunk. */
class BackupReader {
  private readonly closed = new AbortController();

  constructor(
    private readonly client: SiteClient,
    private readonly options: SiteDatastoreOptions,
    private readonly node: string,
    private readonly backup: string,
  ) {}

  async file(file: string, maxBytes: number): Promise<Buffer> {
    const parts: Buffer[] = [];
    for (let offset = 0; offset <= maxBytes; offset += filePartBytes) {
      const part = await this.get(partnerFile, { file, offset });
      parts.push(part);
      if (part.length < filePartBytes) return Buffer.concat(parts);
      if (part.length > filePartBytes) break;
    }
    throw this.client.invalidResponse('too large');
  }

  chunk(digest: string): Promise<Buffer> {
    return this.get(partnerChunk, { chunk: digest });
  }

  close(): void {
    this.closed.abort();
  }

  private async get(
    method: typeof partnerFile | typeof partnerChunk,
    query: Readonly<Record<string, string | number>>,
  ): Promise<Buffer> {
    const { node, backup, options, closed } = this;
    const params = { node, storage: options.storage, backup, ...query };
    for (const backoff = new Backoff(options.retries ?? defaultRetries); ;) {
      try {
        return await this.client.download(method, params, closed.signal);
      } catch (error) {
        const isTemporary = error instanceof RyokanError && error.code === 'unavailable';
        if (!isTemporary || closed.signal.aborted || !(await backoff.wait())) throw error;
      }
    }
  }
}
