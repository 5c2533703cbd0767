/** A view of the store for code that must report a failed system disk, on which config.db may be unreadable. */
import type { ConfigStore, Doc } from './store.ts';

/** If a read fails, `get` returns the document as it last read it. Nothing may be deleted or started on that basis. */
export function withLastKnown(store: ConfigStore): ConfigStore {
  const known = new Map<string, Doc | undefined>();
  return {
    get(path) {
      try {
        known.set(path, store.get(path));
      } catch (error) {
        if (!known.has(path)) throw error;
      }
      return known.get(path);
    },
    list: (prefix) => store.list(prefix),
    commit: (conditions, writes, options) => store.commit(conditions, writes, options),
    watch: (prefix, onChange) => store.watch(prefix, onChange),
    history: (path, limit) => store.history(path, limit),
    close: () => store.close(),
  };
}
