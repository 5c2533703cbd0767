/**
 * The configuration store of a node, alone or in a cluster. Reads go to `config.db` either way; what changes with a
 * cluster is where commits go, also for processes that have had the store open since before.
 */
import { randomBytes } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { EtcdClient, type EtcdTls } from './etcd/client.ts';
import { generationKey } from './etcd/follower.ts';
import { HistoryRings } from './etcd/history.ts';
import { type EtcdOptions, EtcdStore } from './etcd/store.ts';
import { uploadDocuments } from './etcd/upload.ts';
import { keysUnder, type RangeResponse, toNumber } from './etcd/wire.ts';
import { raiseRevisions } from './generation.ts';
import { type Connection, generationText, Replicated } from './sqlite/replica.ts';
import { openSqliteStore, type SqliteStore } from './sqlite/store.ts';
import type { Change, CommitOptions, Condition, ConfigStore, Doc, HistoryEntry, Write } from './store.ts';
import { checkTransaction, closedError, defaultHistoryLimit } from './transaction.ts';

export interface ConfigStoreOptions extends Pick<EtcdOptions, 'timeout' | 'limits'> {
  /** This process brings the cluster's changes into the copy: the daemon. */
  readonly follows?: boolean;
  /** The certificate with which this node reaches etcd. */
  readonly tls?: () => EtcdTls | undefined;
  /** Why no change is possible at present; see cluster/quorum.ts. */
  readonly refusal?: () => RyokanError | undefined;
}

export function openConfigStore(file: string, options: ConfigStoreOptions = {}): NodeStore {
  return new NodeStore(openSqliteStore(file), options);
}

export class NodeStore implements ConfigStore {
  readonly #copy: SqliteStore;
  readonly #options: ConfigStoreOptions;
  #etcd: { readonly store: EtcdStore; readonly connection: string } | undefined;
  #closed = false;

  constructor(copy: SqliteStore, options: ConfigStoreOptions) {
    this.#copy = copy;
    this.#options = options;
    this.follow();
  }

  /** Brings the cluster's changes into the copy from now on, if that is this process's part. */
  follow(): void {
    if (!this.#options.follows || !this.isClustered) return;
    if (this.removed === undefined) this.#cluster().follower.begin();
    else void this.#etcd?.store.close();
  }

  /** When the cluster has removed this node, in seconds since the epoch. */
  get removed(): number | undefined {
    return this.#copy.replica.connection()?.removed;
  }

  /**
   * The cluster has removed this node, or is about to: the copy stays as it is, and nothing can be changed until the node
   * goes on alone or joins again. `false` takes it back.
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

  /** Members of etcd that this node asks, the nearest first. */
  get endpoints(): readonly string[] {
    return this.#copy.replica.connection()?.endpoints ?? [];
  }

  /** Another text whenever the members or their certificates have changed. */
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
    if (this.removed !== undefined) throw removedError();
    if (this.isClustered) return this.#commitToCluster(conditions, writes, options);
    try {
      return await this.#copy.commit(conditions, writes, options);
    } catch (error) {
      if (error instanceof Replicated) return this.commit(conditions, writes, options);
      throw error;
    }
  }

  /** Nobody waits for a quorum that is known to be missing, and hears which nodes are. */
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

  async history(path: string, limit = defaultHistoryLimit): Promise<HistoryEntry[]> {
    const own = await this.#copy.history(path, limit);
    if (!this.isClustered || this.#options.refusal?.()) return own;
    // This node's copy has what was before the cluster, and the cluster what was before this node joined.
    const all = new Map(own.map((entry) => [entry.revision, entry]));
    const shared = await this.#cluster()
      .history(path, limit)
      .catch((error: unknown) => {
        // Reading goes on without a quorum.
        if (error instanceof RyokanError && error.code === 'unavailable' && !this.#closed) return [];
        throw error;
      });
    for (const entry of shared) all.set(entry.revision, entry);
    return [...all.values()].sort((a, b) => b.revision - a.revision).slice(0, limit);
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#etcd?.store.close();
    await this.#copy.close();
  }

  /**
   * Makes this node's documents those of a new cluster, in an etcd that has none yet. Commits of all processes wait
   * meanwhile, and go to etcd from then on.
   */
  async found(connection: Connection): Promise<void> {
    await this.#copy.exclusively(() => this.#copy.replica.freeze(true));
    const client = new EtcdClient(connection.endpoints, this.#options.tls?.());
    const time = this.#options.timeout ?? 10_000;
    try {
      await demandEmpty(client, connection.prefix, time);
      const documents = this.#copy.list('');
      const base = this.#copy.lastRevision;
      const rings = new HistoryRings(`${connection.prefix}/history/`);
      const generation = generationText(randomBytes(12).toString('base64url'), base);
      await uploadDocuments(client, connection.prefix, rings, documents, time);
      // Last, since its presence says that all the others are there.
      const put = {
        key: generationKey(connection.prefix),
        value: Buffer.from(generation).toString('base64'),
      };
      await client.request('/v3/kv/put', put, Date.now() + time);
      await this.join(connection);
    } finally {
      client.close();
      await this.#copy.exclusively(() => this.#copy.replica.freeze(false));
    }
  }

  /** Whether this node's copy has all that the cluster has; what is missing then comes within moments. */
  async verify(): Promise<boolean> {
    return !this.isClustered || this.#cluster().follower.verify();
  }

  /** Waits until this node's copy has every change committed before the call. Rejects with 'unavailable' without a quorum. */
  async catchUp(): Promise<void> {
    if (this.removed !== undefined) throw removedError();
    if (!this.isClustered) return;
    const refusal = this.#options.refusal?.();
    if (refusal) throw refusal;
    await this.#cluster().catchUp();
  }

  /** Replaces this node's documents by those of a cluster. */
  async join(connection: Connection): Promise<void> {
    const { timeout = 10_000, tls } = this.#options;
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

  /** Other members answer from now on, for all processes of the node. */
  async connect(connection: Connection): Promise<void> {
    if (JSON.stringify(this.#copy.replica.connection()) === JSON.stringify(connection)) return;
    await this.#copy.exclusively(() => this.#copy.replica.connect(connection));
  }

  /** The node goes on alone, with the documents that it has and `keeps` wants. */
  async leave(keeps: (path: string) => boolean = () => true): Promise<void> {
    await this.#copy.exclusively(() => this.#copy.replica.detach(keeps));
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
    msg(
      'cluster.wasRemoved',
    )`This node was removed from its cluster, so nothing can be changed. 'pvecm leave' lets it run alone with its guests; 'pvecm add ADDRESS' joins a cluster again`,
  );

async function demandEmpty(client: EtcdClient, prefix: string, time: number): Promise<void> {
  const request = { ...keysUnder(`${prefix}/`), count_only: true };
  const { count } = await client.request<RangeResponse>('/v3/kv/range', request, Date.now() + time);
  if (toNumber(count) > 0)
    throw new RyokanError(
      'exists',
      msg('cluster.exists')`This etcd already contains the configuration of a cluster`,
    );
}
