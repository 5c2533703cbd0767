/** A view of the store for a report on all guests, which would otherwise query the database many times per guest. */
import type { ConfigStore, Doc } from './store.ts';

/** Above this number of reads in one group of folders, it is faster to load the whole group. */
const maxSingleReads = 100;
/** A guest's claim and its config are in one group, because they must be from the same moment. */
const folderGroups = [['vmlist/', 'nodes/'], ['backup-state/'], ['standby-marks/']];

const sources = new WeakMap<ConfigStore, ConfigStore>();

/** Returns the store behind a view. A cache with a watch belongs to that store, or each request would leave a watch behind. */
export const storeBehind = (view: ConfigStore): ConfigStore => sources.get(view) ?? view;

/** `get` may return the documents of guests as they were earlier in the request. It must not outlive the request. */
export function withPreloadedGuests(store: ConfigStore): ConfigStore {
  const groups = folderGroups.map((folders) => ({ folders, get: groupReader(store, folders) }));
  const view: ConfigStore = {
    get: (path) =>
      (groups.find(({ folders }) => folders.some((folder) => path.startsWith(folder))) ?? store).get(path),
    list: (prefix) => store.list(prefix),
    commit: (conditions, writes, options) => store.commit(conditions, writes, options),
    watch: (prefix, onChange) => store.watch(prefix, onChange),
    history: (path, limit) => store.history(path, limit),
    close: () => store.close(),
  };
  sources.set(view, storeBehind(store));
  return view;
}

function groupReader(store: ConfigStore, folders: readonly string[]): ConfigStore['get'] {
  let reads = 0;
  let loaded: ReadonlyMap<string, Doc> | undefined;
  return (path) => {
    if (++reads <= maxSingleReads) return store.get(path);
    loaded ??= new Map(folders.flatMap((folder) => store.list(folder)).map((doc) => [doc.path, doc]));
    return loaded.get(path);
  };
}
