/** Datastore implementation backed by one namespace of a Proxmox Backup Server datastore. */
import type { RyokanError } from '@ryokan/api/errors.ts';
import { Backoff, type RetryPolicy, transferRetries } from '../backoff.ts';
import { encodeBlob } from '../blob.ts';
import type { DatastoreKeys } from '../data-key.ts';
import {
  addChunk,
  type Datastore,
  type NewBackup,
  type NewBackupRequest,
  type StoredBackup,
} from '../datastore.ts';
import { FixedIndex } from '../index-file.ts';
import { manifestFile } from '../manifest.ts';
import { parseSnapshotName, type SnapshotInfo, snapshotTime } from '../snapshots.ts';
import { type BackupServerApi, isLockFailure } from './api.ts';
import { NewServerBackup } from './new-backup.ts';
import { ServerBackup } from './server-backup.ts';
import { ServerSession } from './session.ts';

interface ListedSnapshot {
  readonly 'backup-type': string;
  readonly 'backup-id': string;
  readonly 'backup-time': number;
  readonly size?: number;
  /** First line of the notes. */
  readonly comment?: string;
  readonly files?: readonly { readonly filename: string }[];
  readonly protected?: boolean;
  readonly fingerprint?: string;
  readonly verification?: { readonly state?: 'ok' | 'failed' };
}

/** Number of node config backups to keep. */
const maxConfigBackups = 5;

const lockRetryBudgetMs = 8000;

export interface DatastoreStatus {
  readonly total: number;
  readonly used: number;
  readonly avail: number;
}

export interface ServerDatastoreOptions extends DatastoreKeys {
  readonly store: string;
  readonly namespace?: string | undefined;
  readonly retries?: RetryPolicy;
}

export class ServerDatastore implements Datastore {
  readonly isTarget = true;

  constructor(
    private readonly api: BackupServerApi,
    private readonly options: ServerDatastoreOptions,
  ) {}

  get place(): string {
    const { store, namespace } = this.options;
    return `${this.api.target.server}:${store}${namespace === undefined ? '' : `/${namespace}`}`;
  }

  async begin(request: NewBackupRequest): Promise<NewBackup> {
    // The server rejects a backup whose timestamp is not newer than the previous one.
    const group = (await this.list(request.vmid)).filter(({ type }) => type === request.type);
    const adjusted = { ...request, time: Math.max(request.time, (group.at(-1)?.time ?? 0) + 1) };
    // The server offers the indexes of the last backup whose verification has not failed.
    const last = group.findLast(({ verified }) => verified !== 'failed');
    const session = await ServerSession.open(this.api, 'backup', {
      store: this.options.store,
      ns: this.options.namespace,
      ...snapshotQuery(adjusted),
    });
    return new NewServerBackup(session, adjusted, this.options.key, last?.name);
  }

  open(name: string): Promise<StoredBackup> {
    const query = { store: this.options.store, ns: this.options.namespace, ...this.queryOf(name) };
    return ServerBackup.open(
      () => this.withLockRetry(() => ServerSession.open(this.api, 'reader', query)),
      name,
      this.options,
      this.options.retries ?? transferRetries,
    );
  }

  /** Does nothing, because the server removes an unfinished backup when its connection closes. */
  async dropUnfinished(): Promise<void> {}

  async writeLog(name: string, text: string): Promise<void> {
    const body = await encodeBlob(Buffer.from(text), this.options.key);
    const query = { ns: this.options.namespace, ...this.queryOf(name) };
    await this.api.call(`${this.path}/upload-backup-log`, { method: 'POST', query, body });
  }

  /** Stores a file as `file.img` in a host backup, then prunes all but the most recent copies of the series. */
  async keepFile(name: string, data: Buffer, series: string): Promise<void> {
    const { store, namespace: ns } = this.options;
    const marker = `series-${series}`;
    const group = { 'backup-type': 'host', 'backup-id': name.replace(/\.sealed$/, '') };
    const time = Math.floor(Date.now() / 1000);
    const session = await ServerSession.open(this.api, 'backup', {
      store,
      ns,
      ...group,
      'backup-time': time,
    });
    const request = { type: 'host', vmid: group['backup-id'], time } as const;
    // The file may hold the only copy of the storage's key, so it must be readable without that key.
    const backup = new NewServerBackup(session, request, undefined, undefined);
    try {
      const index = new FixedIndex(data.length);
      const file = await backup.beginIndex('file.img', data.length);
      for (let chunk = 0; chunk < index.count; chunk++) {
        const begin = index.offsetOf(chunk);
        const content = data.subarray(begin, begin + index.lengthOf(chunk));
        index.set(chunk, (await addChunk(file, content)).digest);
      }
      await file.finish(index);
      await backup.addBlob(marker, Buffer.from(series));
      await backup.finish();
    } finally {
      backup.close();
    }
    const query = { ns, ...group };
    const all = await this.api.call<ListedSnapshot[]>(`${this.path}/snapshots`, { query });
    const times = all
      .filter(({ files }) => files?.some(({ filename }) => filename === `${marker}.blob`))
      .map((snapshot) => snapshot['backup-time'])
      .sort((a, b) => b - a);
    for (const old of times.slice(maxConfigBackups))
      await this.api.call(`${this.path}/snapshots`, {
        method: 'DELETE',
        query: { ...query, 'backup-time': old },
      });
  }

  /** Lists the backups, oldest first. */
  async list(vmid?: number): Promise<SnapshotInfo[]> {
    const query = { ns: this.options.namespace };
    const found = await this.api
      .call<ListedSnapshot[]>(`${this.path}/snapshots`, {
        query: vmid === undefined ? query : { ...query, 'backup-id': vmid },
      })
      .catch((error: RyokanError) => {
        // The namespace or guest has no backups yet.
        if (error.code === 'not-found') return [];
        throw error;
      });
    return found
      .flatMap(infoOf)
      .filter((snapshot) => vmid === undefined || snapshot.vmid === vmid)
      .sort((a, b) => a.time - b.time);
  }

  async info(name: string): Promise<SnapshotInfo | undefined> {
    const parts = parseSnapshotName(name);
    const listed = parts && (await this.list(parts.vmid)).find((snapshot) => snapshot.name === name);
    if (!listed || listed.unreadable) return listed;
    // The list contains only the first line of the notes.
    const query = { ns: this.options.namespace, ...this.queryOf(name) };
    const notes = await this.api.call<unknown>(`${this.path}/notes`, { query });
    return typeof notes === 'string' && notes !== '' ? { ...listed, notes } : listed;
  }

  status(): Promise<DatastoreStatus> {
    return this.api.call(`${this.path}/status`);
  }

  async remove(name: string): Promise<void> {
    const query = { ns: this.options.namespace, ...this.queryOf(name) };
    await this.withLockRetry(() => this.api.call(`${this.path}/snapshots`, { method: 'DELETE', query }));
  }

  /** A snapshot stays locked until the server's task ends, which is shortly after our session has closed. */
  private async withLockRetry<T>(work: () => Promise<T>): Promise<T> {
    for (const backoff = new Backoff({ ...this.options.retries, budgetMs: lockRetryBudgetMs }); ; ) {
      try {
        return await work();
      } catch (error) {
        if (!isLockFailure(error) || !(await backoff.wait())) throw error;
      }
    }
  }

  async setNotes(name: string, notes: string): Promise<void> {
    await this.change('notes', name, { notes });
  }

  async protect(name: string, isProtected: boolean): Promise<void> {
    await this.change('protected', name, { protected: isProtected ? '1' : '0' });
  }

  private async change(
    endpoint: string,
    name: string,
    form: Readonly<Record<string, string>>,
  ): Promise<void> {
    const query = { ns: this.options.namespace, ...this.queryOf(name) };
    const place = Object.entries(query).flatMap(([key, value]) =>
      value === undefined ? [] : [[key, String(value)] as const],
    );
    await this.api.call(`${this.path}/${endpoint}`, {
      method: 'PUT',
      form: { ...Object.fromEntries(place), ...form },
    });
  }

  private get path(): string {
    return `/admin/datastore/${encodeURIComponent(this.options.store)}`;
  }

  private queryOf(name: string): Readonly<Record<string, string | number>> {
    const parts = parseSnapshotName(name);
    return parts ? snapshotQuery(parts) : {};
  }
}

const snapshotQuery = ({ type, vmid, time }: NewBackupRequest) => ({
  'backup-type': type,
  'backup-id': vmid,
  'backup-time': time,
});

/**
 * Converts a listed snapshot. Returns an empty array for host backups and for IDs that are not valid VMIDs.
 */
function infoOf(snapshot: ListedSnapshot): SnapshotInfo[] {
  const { 'backup-type': type, 'backup-id': id, 'backup-time': time, size, comment, fingerprint } = snapshot;
  const name = `${type}/${id}/${snapshotTime(time)}`;
  const parts = parseSnapshotName(name);
  // A snapshot without a size is unfinished, unless it has a manifest that the server could not read.
  if (!parts || (size === undefined && !snapshot.files?.some(({ filename }) => filename === manifestFile)))
    return [];
  return [
    {
      ...parts,
      name,
      size: size ?? 0,
      ...(size === undefined ? { unreadable: 'the server cannot read the manifest' } : {}),
      protected: snapshot.protected === true,
      ...(comment ? { notes: comment } : {}),
      ...(snapshot.verification?.state ? { verified: snapshot.verification.state } : {}),
      ...(fingerprint ? { encrypted: fingerprint } : {}),
    },
  ];
}
