/**
 * Dry runs on the config store. Code in a dry run sees its own writes, but they are never visible to other
 * code. Side effects outside the store are only reported. See `skipInDryRun`.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { ConsequenceFacts } from '@ryokan/api/dry-run/consequences.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import type { Change, CommitOptions, Condition, ConfigStore, Doc, HistoryEntry, Write } from './store.ts';
import { ConflictError } from './store.ts';
import { checkTransaction } from './transaction.ts';

/** A document before and after a dry run. null means that it does not exist. */
export interface DocumentChange {
  readonly path: string;
  readonly before: string | null;
  readonly after: string | null;
}

/** Something that a request would delete, move to the trash, overwrite, break or pause. */
export interface PlannedConsequence extends ConsequenceFacts {
  /** The object as a user knows it: a noun phrase such as `CT 101 (db)`, without size or date. A guest needs none. */
  readonly name?: AnyText;
  /** The reason, or what exactly happens, in the style of an error message. */
  readonly detail?: AnyText | undefined;
  /**
   * The caller sees the object with any one of these privileges, or if it sees the permissions on `aclPath`. By default,
   * an object with a `vmid` is visible to those who see that guest, and any other object to every caller.
   */
  readonly visibleWith?:
    | { readonly path: string; readonly privileges: readonly Privilege[] }
    | { readonly aclPath: string }
    | undefined;
}

export interface StoreDryRunResult {
  readonly consequences: readonly PlannedConsequence[];
  readonly changes: readonly DocumentChange[];
  /** Skipped side effects outside the store, one sentence each. */
  readonly effects: readonly string[];
}

/** Staged documents get revisions far above any that a real store assigns. */
const firstRevision = 2 ** 52;

class Stage {
  readonly docs = new Map<string, Doc | null>();
  readonly effects: string[] = [];
  readonly consequences: PlannedConsequence[] = [];
  #revision = firstRevision;

  commit(store: ConfigStore, conditions: readonly Condition[], writes: readonly Write[]): number {
    checkTransaction(conditions, writes);
    for (const { path, revision } of conditions) {
      if ((this.get(store, path)?.revision ?? 0) !== revision) throw new ConflictError(path);
    }
    const revision = this.#revision++;
    for (const { path, text } of writes) this.docs.set(path, text === null ? null : { path, text, revision });
    return revision;
  }

  get(store: ConfigStore, path: string): Doc | undefined {
    const staged = this.docs.get(path);
    return staged === undefined ? store.get(path) : (staged ?? undefined);
  }

  list(store: ConfigStore, prefix: string): Doc[] {
    const docs = new Map(store.list(prefix).map((doc) => [doc.path, doc]));
    for (const [path, doc] of this.docs) {
      if (!path.startsWith(prefix)) continue;
      if (doc) docs.set(path, doc);
      else docs.delete(path);
    }
    return [...docs.values()].sort((a, b) => Buffer.compare(Buffer.from(a.path), Buffer.from(b.path)));
  }

  changes(store: ConfigStore): DocumentChange[] {
    return [...this.docs]
      .map(([path, doc]) => ({ path, before: store.get(path)?.text ?? null, after: doc?.text ?? null }))
      .filter(({ before, after }) => before !== after);
  }
}

const stages = new AsyncLocalStorage<Stage>();
/** Maps each dry-run-capable handle to its underlying store. */
const engines = new WeakMap<ConfigStore, ConfigStore>();

/** Wraps `engine` so that it supports dry runs. Outside a dry run, all calls pass through. `decorate` applies to both. */
export function withDryRunSupport(
  engine: ConfigStore,
  decorate = (store: ConfigStore) => store,
): ConfigStore {
  const handle = decorate({
    get(path: string): Doc | undefined {
      const stage = stages.getStore();
      return stage ? stage.get(engine, path) : engine.get(path);
    },
    list(prefix: string): Doc[] {
      const stage = stages.getStore();
      return stage ? stage.list(engine, prefix) : engine.list(prefix);
    },
    async commit(conditions: readonly Condition[], writes: readonly Write[], options?: CommitOptions) {
      const stage = stages.getStore();
      return stage ? stage.commit(engine, conditions, writes) : engine.commit(conditions, writes, options);
    },
    watch: (prefix: string, onChange: (changes: readonly Change[]) => void) => engine.watch(prefix, onChange),
    history: (path: string, limit?: number): Promise<HistoryEntry[]> => engine.history(path, limit),
    historyIndex: engine.historyIndex,
    forgetDeleted: async (beforeMs: number) => engine.forgetDeleted?.(beforeMs),
    close: () => engine.close(),
  });
  engines.set(handle, engine);
  return handle;
}

/**
 * Runs `work` as a dry run on `store`, which must come from `withDryRunSupport`. Rejects if `work` throws.
 * Async work that outlives the promise stays in dry-run mode permanently.
 */
export async function runDryRun(
  store: ConfigStore,
  work: () => Promise<unknown>,
): Promise<StoreDryRunResult> {
  const engine = engines.get(store);
  if (!engine) throw new Error('this handle of the store cannot be rehearsed on');
  const stage = new Stage();
  await stages.run(stage, work);
  return { changes: stage.changes(engine), effects: stage.effects, consequences: stage.consequences };
}

/**
 * In a dry run, records `effect` and returns true so that the caller skips it. Returns false otherwise. All
 * code that has side effects outside the store and is reachable from a dry run must call this first.
 */
export function skipInDryRun(effect: string): boolean {
  const stage = stages.getStore();
  stage?.effects.push(effect);
  return stage !== undefined;
}

/**
 * In a dry run, records the consequences and returns true so that the caller stops before it acts. Returns false
 * otherwise. Derive them from the same plan that the action then executes.
 */
export function reportConsequences(consequences: Iterable<PlannedConsequence>): boolean {
  const stage = stages.getStore();
  if (!stage) return false;
  for (const consequence of consequences) stage.consequences.push(consequence);
  return true;
}

/**
 * Returns whether the current code runs in a dry run. Caches use this to avoid leaking staged documents to
 * other callers.
 */
export const isInDryRun = (): boolean => stages.getStore() !== undefined;

/** Throws in a dry run. This is a safety check for irreversible operations. */
export function assertNotDryRun(operation: string): void {
  if (stages.getStore()) throw new Error(`a rehearsal came to ${operation}`);
}
