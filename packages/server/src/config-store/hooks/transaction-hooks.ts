/** Rules that run inside every transaction, so that no operation can forget them and no parallel one can bypass them. */
import { retryWhile } from '../../util/wait-until.ts';
import { type CommitOptions, type Condition, type ConfigStore, ConflictError, type Write } from '../store.ts';

export type StoreView = Pick<ConfigStore, 'get'>;

/** Returns the documents as they will be after `writes`. Only their text is meaningful. */
export const viewAfter = (store: StoreView, writes: readonly Write[]): StoreView => ({
  get(path) {
    const write = writes.find((other) => other.path === path);
    if (!write) return store.get(path);
    return write.text === null ? undefined : { path, text: write.text, revision: 0 };
  },
});

export interface Transaction {
  readonly options: CommitOptions;
  /** Includes the writes of earlier hooks. */
  readonly writes: readonly Write[];
  readonly before: Pick<ConfigStore, 'get' | 'list'>;
  /** The documents as they will be. Only their text is meaningful. */
  readonly after: StoreView;
  /** Runs the hooks again if this document changes before the commit. Call it before reading what it protects. */
  dependOn(path: string): void;
  /** Adds a write, or replaces the write to the same path. */
  write(path: string, text: string | null): void;
}

/** Throws to refuse the transaction. It may run several times, and must return quickly if no write concerns it. */
export type TransactionHook = (transaction: Transaction) => void;

/** Each conflict means that another transaction has succeeded, so only a defect reaches the timeout. */
const retries = { intervalMs: 2, maxIntervalMs: 50, timeoutMs: 120_000 };

export function withTransactionHooks(store: ConfigStore, hooks: readonly TransactionHook[]): ConfigStore {
  return {
    get: (path) => store.get(path),
    list: (prefix) => store.list(prefix),
    commit: (conditions, writes, options = {}) =>
      retryWhile(
        // The caller handles a conflict of its own conditions.
        (error) => error instanceof ConflictError && !conditions.some(({ path }) => path === error.path),
        () => commitOnce(store, hooks, conditions, writes, options),
        retries,
      ),
    watch: (prefix, onChange) => store.watch(prefix, onChange),
    history: (path, limit) => store.history(path, limit),
    historyIndex: store.historyIndex,
    forgetDeleted: async (beforeMs) => store.forgetDeleted?.(beforeMs),
    close: () => store.close(),
  };
}

async function commitOnce(
  store: ConfigStore,
  hooks: readonly TransactionHook[],
  givenConditions: readonly Condition[],
  givenWrites: readonly Write[],
  options: CommitOptions,
): Promise<number> {
  const conditions = [...givenConditions];
  let writes = givenWrites;
  const transaction: Transaction = {
    options,
    get writes() {
      return writes;
    },
    before: store,
    after: { get: (path) => viewAfter(store, writes).get(path) },
    dependOn(path) {
      if (!conditions.some((other) => other.path === path))
        conditions.push({ path, revision: store.get(path)?.revision ?? 0 });
    },
    write(path, text) {
      writes = [...writes.filter((other) => other.path !== path), { path, text }];
    },
  };
  try {
    for (const hook of hooks) hook(transaction);
  } catch (refusal) {
    // The refusal may be based on an outdated replica. A conflict brings the replica up to date.
    await store.commit(conditions, []).catch((error: unknown) => {
      if (error instanceof ConflictError) throw error;
    });
    throw refusal;
  }
  return store.commit(conditions, writes, options);
}
