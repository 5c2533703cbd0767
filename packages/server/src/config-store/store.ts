/**
 * The config store holds text documents by path (`nodes/pve1/qemu-server/100.conf`, `storage.cfg`) and
 * provides compare-and-set transactions, watches and history. It is backed by SQLite on a standalone node,
 * etcd in a cluster and memory in tests. store-conformance.ts tests the behavior that all engines must share.
 *
 * Reads are synchronous and come from a local copy of the last known state. Only writes wait for the engine.
 */

import { KeyedQueue } from '../util/keyed-queue.ts';

/** A document at a specific revision. */
export interface Doc {
  readonly path: string;
  readonly text: string;
  /**
   * Store revision of the last change to this document. Revisions increase with every transaction and are
   * never reused.
   */
  readonly revision: number;
}

/**
 * A transaction precondition that the document has this revision. Revision 0 means that it must not exist.
 */
export interface Condition {
  readonly path: string;
  readonly revision: number;
}

/**
 * Sets a document's text, or deletes the document if `text` is null. Deleting a nonexistent document is not
 * an error.
 */
export interface Write {
  readonly path: string;
  readonly text: string | null;
}

export interface Change {
  readonly path: string;
  /** The document after the change, or undefined if it was deleted. */
  readonly doc: Doc | undefined;
  readonly revision: number;
}

/** A past version of a document. */
export interface HistoryEntry {
  readonly revision: number;
  /** Milliseconds since the epoch. */
  readonly time: number;
  /** The author that was passed to `commit`. */
  readonly author: string;
  /** Null if the document was deleted in this revision. */
  readonly text: string | null;
}

/** Searches this node's copy of the history across documents, including deleted ones. */
export interface HistoryIndex {
  /** `pattern` is for SQLite's GLOB. */
  paths(pattern?: string): string[];
  /** Returns the revision and the time in ms of each retained version. */
  times(path: string): (readonly [revision: number, time: number])[];
  /** Returns the last two versions up to this revision, newest first. */
  upTo(path: string, revision: number): HistoryEntry[];
  /**
   * Returns the newest `count` versions between two times in ms, both inclusive, and all others that have the time of
   * the oldest of them.
   */
  newest(fromMs: number, toMs: number, count: number): Version[];
  /** Returns the revisions that belong to an action, newest first. `containing` is searched for in the action's JSON. */
  actionRevisions(filter: { author?: string; containing?: string; limit?: number }): number[];
  /** Returns all retained versions of the actions that have written one of these revisions, newest first. */
  actionWrites(revisions: readonly number[]): ActionWrite[];
}

export type Version = readonly [path: string, revision: number, time: number];

export interface ActionWrite extends Omit<HistoryEntry, 'text'> {
  readonly path: string;
  /** See action.ts. */
  readonly action: string;
}

export interface CommitOptions {
  /** The user ID or subsystem name to record in the history. */
  readonly author?: string;
  /** Recorded in the history. Only `withActionRecording` sets it. */
  readonly action?: string | undefined;
  /** The writes describe what has already happened on the host, so a transaction hook must not refuse them. */
  readonly recordsFact?: boolean;
}

export interface ConfigStore {
  get(path: string): Doc | undefined;
  /** Returns all documents whose path starts with `prefix`, sorted by path in byte order. */
  list(prefix: string): Doc[];
  /**
   * Applies all writes atomically. Resolves to the new revision once the change is durable and visible to
   * this process. A transaction that changes nothing (only conditions, or only deletions of nonexistent
   * documents) is not recorded and resolves to the current revision.
   *
   * Rejects with ConflictError if a condition fails, or with RyokanError:
   * - 'unavailable' if the engine is unreachable or has no quorum.
   * - 'no-space' if the disk is full.
   * - 'parameter' if the transaction writes a path twice, contains NUL characters or is too large.
   */
  commit(
    conditions: readonly Condition[],
    writes: readonly Write[],
    options?: CommitOptions,
  ): Promise<number>;
  /**
   * Calls `onChange` for changes that any process makes under `prefix` after this call. Each change is
   * delivered once, in revision order, with one call per transaction. This process's own changes are
   * delivered before their `commit` resolves. After a long interruption (lost connection, stopped process), a
   * document's changes may be coalesced into the last one. Returns a function that cancels the watch.
   */
  watch(prefix: string, onChange: (changes: readonly Change[]) => void): () => void;
  /**
   * Returns up to `limit` versions (default 20), newest first. At least the last 100 changes of each document
   * are retained.
   */
  history(path: string, limit?: number): Promise<HistoryEntry[]>;
  /** Only stores with a `config.db` have it. */
  readonly historyIndex?: HistoryIndex | undefined;
  /** Removes the history of the documents that were deleted before that time. Only the store of a node has it. */
  forgetDeleted?(beforeMs: number): Promise<void>;
  close(): Promise<void>;
}

/** Thrown when a condition fails because the document was changed concurrently. */
export class ConflictError extends Error {
  readonly path: string;
  constructor(path: string) {
    super(`'${path}' was changed by somebody else in the meantime`);
    this.name = 'ConflictError';
    this.path = path;
  }
}

export interface UpdateOptions extends CommitOptions {
  /**
   * Returns writes to other documents that must take effect together with the update or not at all. It is
   * called after `edit` in every attempt, and a concurrent change of these documents starts another attempt.
   */
  readonly relatedWrites?: () => readonly Write[];
}

/** Queues of in-progress updates, per store and path. */
const updates = new WeakMap<ConfigStore, KeyedQueue>();

/**
 * Performs a read-modify-write on one document, retrying on conflict for up to 20 attempts. Updates of the
 * same document through the same handle are serialized, so they do not use up each other's attempts. `edit`
 * receives the current text (undefined if the document does not exist) and returns the new text, or null to
 * delete the document.
 */
export function update(
  store: ConfigStore,
  path: string,
  edit: (text: string | undefined) => string | null,
  options?: UpdateOptions,
): Promise<number> {
  return queueUpdate(store, path, () => tryUpdate(store, path, edit, options));
}

/**
 * Runs `work` after the earlier updates of `path` through this handle. A retry loop that does not use `update` needs
 * this, or parallel requests use up each other's attempts. `work` must not call `update` for the same path.
 */
export function queueUpdate<T>(store: ConfigStore, path: string, work: () => Promise<T>): Promise<T> {
  const queue = updates.get(store) ?? new KeyedQueue();
  updates.set(store, queue);
  return queue.run([path], work);
}

async function tryUpdate(
  store: ConfigStore,
  path: string,
  edit: (text: string | undefined) => string | null,
  { relatedWrites, ...options }: UpdateOptions = {},
): Promise<number> {
  for (let attempt = 1; ; attempt++) {
    const doc = store.get(path);
    const all = [{ path, text: edit(doc?.text) }, ...(relatedWrites?.() ?? [])];
    const writes = all.filter((write) => write.text !== (store.get(write.path)?.text ?? null));
    if (writes.length === 0) return doc?.revision ?? 0;
    const conditions = all.map((write) => ({
      path: write.path,
      revision: (write.path === path ? doc : store.get(write.path))?.revision ?? 0,
    }));
    try {
      return await store.commit(conditions, writes, options);
    } catch (error) {
      if (!(error instanceof ConflictError) || attempt >= 20) throw error;
    }
  }
}
