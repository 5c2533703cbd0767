/** Helpers shared by the conformance tests and by the tests of individual store engines. */
import type { ConfigStore } from '../store.ts';

/** The store handles available to a test. */
export interface StoreFixture {
  readonly store: () => ConfigStore;
  /** Opens a second handle, which is closed after the test. */
  readonly second: () => Promise<ConfigStore>;
}

/** Writes one document unconditionally. */
export function put(store: ConfigStore, path: string, text: string | null): Promise<number> {
  return store.commit([], [{ path, text }]);
}
