/** A view of the store for a report on all guests, which would otherwise query the database many times per guest. */
import type { ConfigStore, Doc } from './store.ts';

/** Above this number of reads, it is faster to load the documents of all guests. */
const maxSingleReads = 300;
const guestFolders = ['vmlist/', 'nodes/', 'backup-state/', 'standby-marks/'];

const sources = new WeakMap<ConfigStore, ConfigStore>();

/** Returns the store behind a view. A cache with a watch belongs to that store, or each request would leave a watch behind. */
export const storeBehind = (view: ConfigStore): ConfigStore => sources.get(view) ?? view;

/** `get` may return the documents of guests as they were earlier in the request. It must not outlive the request. */
export function withPreloadedGuests(store: ConfigStore): ConfigStore {
  let reads = 0;
  let loaded: ReadonlyMap<string, Doc> | undefined;
  const view: ConfigStore = {
    get(path) {
      if (!guestFolders.some((prefix) => path.startsWith(prefix)) || ++reads <= maxSingleReads)
        return store.get(path);
      loaded ??= new Map(guestFolders.flatMap((folder) => store.list(folder)).map((doc) => [doc.path, doc]));
      return loaded.get(path);
    },
    list: (prefix) => store.list(prefix),
    commit: (conditions, writes, options) => store.commit(conditions, writes, options),
    watch: (prefix, onChange) => store.watch(prefix, onChange),
    history: (path, limit) => store.history(path, limit),
    close: () => store.close(),
  };
  sources.set(view, storeBehind(store));
  return view;
}
