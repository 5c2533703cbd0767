/**
 * The config store of a standalone or clustered node. Reads always come from `config.db`. In a cluster,
 * commits go to etcd, even in processes that opened the store before the node joined.
 */

import { randomBytes } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { recordUnexpected } from '../host/unexpected-errors.ts';
import { deadline } from '../util/deadline.ts';
import { EtcdClient, type EtcdTls } from './etcd/client.ts';
import { HistoryRings } from './etcd/history.ts';
import { type EtcdOptions, EtcdStore } from './etcd/store.ts';
import { uploadDocuments } from './etcd/upload.ts';
import { keysUnder, type RangeResponse, toNumber } from './etcd/wire.ts';
import { generationKey, raiseRevisions } from './generation.ts';
import { type Connection, generationText, Replicated } from './sqlite/replica.ts';
import { openSqliteStore, type SqliteStore } from './sqlite/store.ts';
import type {
  Change,
  CommitOptions,
  Condition,
  ConfigStore,
  Doc,
  HistoryEntry,
  HistoryIndex,
  Write,
} from './store.ts';
import { checkTransaction, closedError, defaultHistoryLimit } from './transaction.ts';

export interface ConfigStoreOptions extends Pick<EtcdOptions, 'timeout' | 'limits'> {
  /** Whether this process replicates the cluster's changes into the local replica. Set in the daemon. */
  readonly follows?: boolean;
  /** Name of this node. The replica keeps the node's guests if the cluster forgets the node. */
  readonly node?: string;
  /** Called before each transaction. */
  readonly onCommit?: (writes: readonly Write[]) => void;
  /** Returns this node's TLS credentials for etcd. */
  readonly tls?: () => EtcdTls | undefined;
  /** Returns an error if writes are currently known to be impossible. See cluster/quorum.ts. */
  readonly refusal?: () => RyokanError | undefined;
}

export function openConfigStore(file: string, options: ConfigStoreOptions = {}): NodeStore {
  return new NodeStore(openSqliteStore(file, { node: options.node }), options);
}

export class NodeStore implements ConfigStore {
  readonly #copy: SqliteStore;
  readonly #options: ConfigStoreOptions;
  #etcd: { readonly store: EtcdStore; readonly connection: string } | undefined;
  #closed = false;

  constructor(copy: SqliteStore, options: ConfigStoreOptions) {
    this.#copy = copy;
    this.#options = options;
    // A power loss may have interrupted a join or the creation of a cluster.
    if (options.follows)
      this.thaw().catch((error: unknown) => recordUnexpected(error, 'the frozen configuration'));
    this.follow();
  }

  /** Starts replicating the cluster's changes if this process is the follower. */
  follow(): void {
    if (!this.#options.follows || !this.isClustered) return;
    if (this.removed === undefined) this.#cluster().follower.begin();
    else {
      void this.#etcd?.store.close();
      // Another process clears the mark if a leave fails, and a closed store would never follow again.
      this.#etcd = undefined;
    }
  }

  /** When this node was removed from the cluster, in seconds since the epoch. */
  get removed(): number | undefined {
    return this.#copy.replica.connection()?.removed;
  }

  /**
   * Marks this node as removed, or about to be removed, from the cluster. Replication stops, and writes are
   * rejected until the node becomes standalone or joins again. Pass `false` to clear the mark.
   */
  async setRemoved(removed: boolean): Promise<void> {
    const connection = this.#copy.replica.connection();
    if (!connection || (connection.removed !== undefined) === removed) return;
    const { removed: _before, ...rest } = connection;
    const next = removed ? { ...rest, removed: Math.floor(Date.now() / 1000) } : rest;
    await this.#copy.exclusively(() => this.#copy.replica.connect(next));
    await this.#etcd?.store.close();
    this.#etcd = undefined;
    this.follow();
  }

  get isClustered(): boolean {
    return this.#copy.replica.state() !== undefined;
  }

  /** The etcd endpoints that this node uses, nearest first. */
  get endpoints(): readonly string[] {
    return this.#copy.replica.connection()?.endpoints ?? [];
  }

  /** A string that changes whenever the etcd members or their certificates change. */
  get connection(): string {
    return JSON.stringify(this.#copy.replica.connection());
  }

  get(path: string): Doc | undefined {
    return this.#copy.get(path);
  }

  list(prefix: string): Doc[] {
    return this.#copy.list(prefix);
  }

  async commit(
    conditions: readonly Condition[],
    writes: readonly Write[],
    options?: CommitOptions,
  ): Promise<number> {
    if (this.#closed) throw closedError();
    checkTransaction(conditions, writes);
    this.#options.onCommit?.(writes);
    if (this.removed !== undefined) throw removedError();
    if (this.isClustered) return this.#commitToCluster(conditions, writes, options);
    try {
      return await this.#copy.commit(conditions, writes, options);
    } catch (error) {
      if (error instanceof Replicated) return this.commit(conditions, writes, options);
      throw error;
    }
  }

  /** Fails fast if quorum is known to be lost, with an error that names the missing nodes. */
  async #commitToCluster(
    conditions: readonly Condition[],
    writes: readonly Write[],
    options?: CommitOptions,
  ): Promise<number> {
    const { refusal } = this.#options;
    const known = refusal?.();
    if (known) throw known;
    try {
      return await this.#cluster().commit(conditions, writes, options);
    } catch (error) {
      const isLost = error instanceof RyokanError && error.code === 'unavailable' && !this.#closed;
      throw (isLost && refusal?.()) || error;
    }
  }

  watch(prefix: string, onChange: (changes: readonly Change[]) => void): () => void {
    return this.#copy.watch(prefix, onChange);
  }

  get historyIndex(): HistoryIndex {
    return this.#copy.historyIndex;
  }

  async history(path: string, limit = defaultHistoryLimit): Promise<HistoryEntry[]> {
    const own = await this.#copy.history(path, limit);
    if (!this.isClustered || this.#options.refusal?.()) return own;
    // Merge both sources. Only the local replica has the history from this node's time as a standalone node.
    // Only etcd has the cluster's history from before this node joined.
    const all = new Map(own.map((entry) => [entry.revision, entry]));
    const shared = await this.#cluster()
      .history(path, limit)
      .catch((error: unknown) => {
        // Reads must keep working without quorum.
        if (error instanceof RyokanError && error.code === 'unavailable' && !this.#closed) return [];
        throw error;
      });
    for (const entry of shared) all.set(entry.revision, entry);
    return [...all.values()].sort((a, b) => b.revision - a.revision).slice(0, limit);
  }

  async forgetDeleted(beforeMs: number): Promise<void> {
    if (this.#options.refusal?.()) return;
    for (const [path, revision] of this.#copy.deletionsBefore(beforeMs)) {
      // The local entry goes last, so that the next call repeats a removal that etcd has not completed.
      if (this.isClustered) await this.#cluster().forgetHistory(path, beforeMs);
      await this.#copy.forgetHistory(path, revision);
      await setImmediate();
    }
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#etcd?.store.close();
    await this.#copy.close();
  }

  /**
   * Creates a new cluster by uploading this node's documents to an empty etcd. Commits from all processes
   * block during the upload and go to etcd afterward.
   */
  async createCluster(connection: Connection): Promise<void> {
    await this.whileFrozen(() => this.#upload(connection));
  }

  async #upload(connection: Connection): Promise<void> {
    const client = new EtcdClient(connection.endpoints, this.#options.tls?.());
    const timeoutMs = this.#options.timeout ?? deadline(10_000, 'cpu').ms();
    try {
      await assertEtcdEmpty(client, connection.prefix, timeoutMs);
      const documents = this.#copy.list('');
      const base = this.#copy.lastRevision;
      const rings = new HistoryRings(`${connection.prefix}/history/`);
      const generation = generationText(randomBytes(12).toString('base64url'), base);
      await uploadDocuments(client, connection.prefix, rings, documents, timeoutMs);
      // Write the generation key last, because its presence signals that the upload is complete.
      const put = {
        key: generationKey(connection.prefix),
        value: Buffer.from(generation).toString('base64'),
      };
      await client.request('/v3/kv/put', put, Date.now() + timeoutMs);
      await this.join(connection);
    } finally {
      client.close();
    }
  }

  /**
   * Blocks the commits of all processes while `work` copies this node's documents to a cluster. A change during that
   * time would be lost when the cluster's config replaces the node's.
   */
  async whileFrozen(work: () => Promise<void>): Promise<void> {
    await this.#copy.exclusively(() => this.#copy.replica.freeze(true));
    try {
      await work();
    } finally {
      await this.thaw();
    }
  }

  /** Allows commits again. The block is stored in `config.db`, so it outlives a process that was interrupted. */
  async thaw(): Promise<void> {
    const { replica } = this.#copy;
    if (replica.blocksCommits) await this.#copy.exclusively(() => replica.freeze(false));
  }

  /** Returns whether the local replica has everything that is in etcd. If not, a reload is triggered. */
  async verify(): Promise<boolean> {
    return !this.isClustered || this.#cluster().follower.verify();
  }

  /**
   * Waits until the local replica has every change that was committed before this call. Rejects with
   * 'unavailable' without quorum.
   */
  async catchUp(): Promise<void> {
    if (this.removed !== undefined) throw removedError();
    if (!this.isClustered) return;
    const refusal = this.#options.refusal?.();
    if (refusal) throw refusal;
    await this.#cluster().catchUp();
  }

  /** Replaces this node's documents with those of a cluster. */
  async join(connection: Connection): Promise<void> {
    const { timeout = deadline(10_000, 'cpu').ms(), tls } = this.#options;
    const client = new EtcdClient(connection.endpoints, tls?.());
    try {
      await raiseRevisions(client, connection.prefix, this.#copy.lastRevision, timeout);
    } finally {
      client.close();
    }
    await this.connect(connection);
    const { follower } = this.#cluster();
    await follower.reload();
    if (this.#options.follows) follower.begin();
  }

  /** Switches all processes on this node to the given etcd connection. */
  async connect(connection: Connection): Promise<void> {
    if (JSON.stringify(this.#copy.replica.connection()) === JSON.stringify(connection)) return;
    await this.#copy.exclusively(() => this.#copy.replica.connect(connection));
  }

  /**
   * Makes the node standalone, keeping the local documents for which `keeps` returns true. `writes` are applied
   * in the same transaction.
   */
  async leave(keeps: (path: string) => boolean = () => true, writes: readonly Write[] = []): Promise<void> {
    await this.#copy.exclusively(() => this.#copy.replica.detach(keeps, writes));
    this.#copy.announce();
    await this.#etcd?.store.close();
    this.#etcd = undefined;
  }

  #cluster(): EtcdStore {
    const connection = this.#copy.replica.connection();
    if (!connection) throw closedError();
    const text = JSON.stringify(connection);
    if (this.#etcd?.connection !== text) {
      void this.#etcd?.store.retire();
      const { tls, timeout, limits } = this.#options;
      const store = new EtcdStore(this.#copy, { ...connection, tls: tls?.(), timeout, limits });
      if (this.#options.follows && this.isClustered && this.removed === undefined) store.follower.begin();
      this.#etcd = { store, connection: text };
    }
    return this.#etcd.store;
  }
}

const removedError = (): RyokanError =>
  new RyokanError(
    'state',
    msg`[cluster.wasRemoved] this node was removed from its cluster, so nothing can be changed. 'pvecm leave' lets it run alone with its guests; 'pvecm add ADDRESS' joins a cluster again`,
  );

async function assertEtcdEmpty(client: EtcdClient, prefix: string, timeoutMs: number): Promise<void> {
  const request = { ...keysUnder(`${prefix}/`), count_only: true };
  const { count } = await client.request<RangeResponse>('/v3/kv/range', request, Date.now() + timeoutMs);
  if (toNumber(count) > 0)
    throw new RyokanError(
      'exists',
      msg`[cluster.exists] this etcd already contains the configuration of a cluster`,
    );
}
