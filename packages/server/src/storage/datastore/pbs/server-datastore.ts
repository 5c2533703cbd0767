/** Datastore implementation backed by one namespace of a Proxmox Backup Server datastore. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { Backoff, type RetryPolicy, transferRetries } from '../backoff.ts';
import { encodeBlob } from '../blob.ts';
import {
  addChunk,
  type Datastore,
  type NewBackup,
  type NewBackupRequest,
  type StoredBackup,
} from '../datastore.ts';
import { DigestSet } from '../digest-set.ts';
import { FixedIndex } from '../index-file.ts';
import type { DatastoreContext } from '../integrity/suspect-chunks.ts';
import type { SnapshotType } from '../manifest.ts';
import { parseSnapshotName, type SnapshotInfo, withFreeName } from '../snapshots.ts';
import {
  type BackupServerApi,
  isLockFailure,
  isMissingOnServer,
  isPermissionFailure,
  responseOf,
} from './api.ts';
import { hasFile, infoOf, isFinished, type ListedSnapshot, nameOf, supersededUnfinished } from './listing.ts';
import { NewServerBackup } from './new-backup.ts';
import { ServerBackup } from './server-backup.ts';
import { ServerSession } from './session.ts';

/** Number of node config backups to keep. */
const maxConfigBackups = 5;

const lockRetryBudgetMs = 8000;

export interface DatastoreStatus {
  readonly total: number;
  readonly used: number;
  readonly avail: number;
}

export interface ServerDatastoreOptions extends DatastoreContext {
  readonly store: string;
  readonly namespace?: string | undefined;
  readonly retries?: RetryPolicy;
}

export class ServerDatastore implements Datastore {
  readonly isTarget = true;
  private hasSeenNamespace = false;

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
    const all = await this.snapshots(request.vmid);
    const group = all.flatMap(infoOf).filter(({ type }) => type === request.type);
    const time = Math.max(request.time, (group.at(-1)?.time ?? 0) + 1);
    const adjusted = withFreeName({ ...request, time }, new Set(all.map(nameOf)));
    // The server offers the indexes of the last backup whose verification has not failed.
    const last = group.findLast(({ verified }) => verified !== 'failed');
    const session = await ServerSession.open(this.api, 'backup', {
      store: this.options.store,
      ns: this.options.namespace,
      ...snapshotQuery(adjusted),
    }).catch((error: unknown) => this.explain(error));
    const failed = group.filter(({ verified }) => verified === 'failed').map(({ name }) => name);
    return new NewServerBackup(session, adjusted, this.options.key ?? request.fallbackKey, last?.name, {
      names: [...new Set([...failed, ...(request.damaged ?? [])])],
      // A damaged backup that cannot be read may have used any chunk.
      chunksOf: (names) => this.chunksOf(names).catch(() => ({ has: () => true })),
    });
  }

  private async chunksOf(names: readonly string[]): Promise<DigestSet> {
    const found = new DigestSet();
    for (const name of names) {
      const backup = await this.open(name);
      try {
        for (const { filename } of backup.files)
          if (!filename.endsWith('.blob')) found.addIndex(filename, await backup.index(filename));
      } finally {
        backup.close();
      }
    }
    return found;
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

  /** A server that crashes keeps the unfinished backup, and its verification jobs fail until a client removes it. */
  async pruneUnfinished({
    type,
    vmid,
  }: {
    readonly type?: SnapshotType;
    readonly vmid?: number;
  }): Promise<string[]> {
    const unfinished = supersededUnfinished(await this.snapshots(vmid)).filter(
      (snapshot) =>
        parseSnapshotName(nameOf(snapshot)) && (type === undefined || snapshot['backup-type'] === type),
    );
    return this.removeIfAllowed(unfinished);
  }

  async mayRemove(): Promise<boolean> {
    const { store, namespace } = this.options;
    const path = `/datastore/${store}${namespace ? `/${namespace}` : ''}`;
    // The value of a privilege only says whether it propagates.
    const granted = await this.api.call<Record<string, object>>('/access/permissions', { query: { path } });
    return ['Datastore.Modify', 'Datastore.Prune'].some((name) => name in (granted[path] ?? {}));
  }

  /** Returns the names of the removed snapshots. If the user may not delete, the server's own jobs prune them. */
  private async removeIfAllowed(snapshots: readonly ListedSnapshot[]): Promise<string[]> {
    const removed: string[] = [];
    for (const snapshot of snapshots) {
      const { 'backup-type': type, 'backup-id': vmid, 'backup-time': time } = snapshot;
      const query = { ns: this.options.namespace, ...snapshotQuery({ type, vmid, time }) };
      try {
        await this.api.call(`${this.path}/snapshots`, { method: 'DELETE', query });
        removed.push(nameOf(snapshot));
      } catch (error) {
        if (isPermissionFailure(error)) break;
        // A locked snapshot is not retried, because a sync job may be about to finish it.
        if (!isLockFailure(error) && !isMissingOnServer(error)) throw error;
      }
    }
    return removed;
  }

  async writeLog(name: string, text: string): Promise<void> {
    const body = await encodeBlob(Buffer.from(text), this.options.key);
    const query = { ns: this.options.namespace, ...this.queryOf(name) };
    await this.api.call(`${this.path}/upload-backup-log`, { method: 'POST', query, body });
  }

  /** Stores a file as `file.img` in a host backup, then prunes all but the most recent copies of the series. */
  async keepFile(name: string, data: Buffer, series: string): Promise<void> {
    const { store, namespace: ns } = this.options;
    const marker = `series-${series}`;
    const group = { 'backup-type': 'host', 'backup-id': groupOfFile(name) };
    const listGroup = async () =>
      (await this.snapshots(group['backup-id'])).filter((snapshot) => snapshot['backup-type'] === 'host');
    const time = Math.max(
      Math.floor(Date.now() / 1000),
      ((await listGroup()).at(-1)?.['backup-time'] ?? 0) + 1,
    );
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
    const all = await listGroup();
    const copies = all.filter(
      (copy) => isFinished(copy) && !copy.protected && hasFile(copy, `${marker}.blob`),
    );
    await this.removeIfAllowed([...copies.slice(0, -maxConfigBackups), ...supersededUnfinished(all)]);
  }

  async hasKeptFile(name: string): Promise<boolean> {
    return (await this.snapshots(groupOfFile(name))).some((snapshot) => snapshot['backup-type'] === 'host');
  }

  /** Lists the backups, oldest first. */
  async list(vmid?: number): Promise<SnapshotInfo[]> {
    return (await this.snapshots(vmid)).flatMap(infoOf);
  }

  /** Lists all snapshots, including unfinished ones, oldest first. */
  private async snapshots(id?: number | string): Promise<ListedSnapshot[]> {
    const query = { ns: this.options.namespace, 'backup-id': id };
    const found = await this.api
      .call<ListedSnapshot[]>(`${this.path}/snapshots`, { query })
      .catch((error: unknown) => (responseOf(error)?.status === 404 ? [] : this.explain(error)));
    return found
      .filter((snapshot) => id === undefined || snapshot['backup-id'] === String(id))
      .sort((a, b) => a['backup-time'] - b['backup-time']);
  }

  /** Rethrows an error, or a clear one if its cause is that the namespace does not exist. */
  private async explain(error: unknown): Promise<never> {
    if (!isMissingOnServer(error) || (await this.isNamespaceListed())) throw error;
    const { store, namespace = '' } = this.options;
    throw new RyokanError(
      'state',
      msg`[storage.backupServerNamespace] the namespace '${namespace}' does not exist in the datastore '${store}' of the backup server ${this.api.target.server}. Create it on the server, or correct the option 'namespace'`,
    );
  }

  /** A false result proves nothing by itself, because the server hides namespaces from some users. */
  private async isNamespaceListed(): Promise<boolean> {
    const { namespace } = this.options;
    if (!namespace) return true;
    const query = { parent: namespace.split('/').slice(0, -1).join('/') || undefined, 'max-depth': 1 };
    return this.api
      .call<{ ns: string }[]>(`${this.path}/namespace`, { query })
      .then((listed) => listed.some(({ ns }) => ns === namespace))
      .catch(() => false);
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

  async status(): Promise<DatastoreStatus> {
    const status = await this.api.call<DatastoreStatus>(`${this.path}/status`);
    // The status is that of the whole datastore. Only the complete list fails for an unknown namespace.
    if (!this.hasSeenNamespace && !(await this.isNamespaceListed())) await this.snapshots();
    this.hasSeenNamespace = true;
    return status;
  }

  async remove(name: string): Promise<void> {
    const query = { ns: this.options.namespace, ...this.queryOf(name) };
    await this.withLockRetry(() => this.api.call(`${this.path}/snapshots`, { method: 'DELETE', query }));
  }

  /** A snapshot stays locked until the server's task ends, which is shortly after our session has closed. */
  private async withLockRetry<T>(work: () => Promise<T>): Promise<T> {
    for (const backoff = new Backoff({ ...this.options.retries, budgetMs: lockRetryBudgetMs }); ;) {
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

const snapshotQuery = ({ type, vmid, time }: { type: string; vmid: number | string; time: number }) => ({
  'backup-type': type,
  'backup-id': vmid,
  'backup-time': time,
});

/** Returns the ID of the backup group in which `keepFile` stores a file. */
const groupOfFile = (name: string): string => name.replace(/\.sealed$/, '');
