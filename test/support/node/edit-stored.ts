/**
 * Edits documents in a node's config store directly, bypassing the API, as a manual edit or a restored backup
 * of the store would.
 */
import { join } from 'node:path';
import { openSqliteStore } from '../../../packages/server/src/config-store/sqlite/store.ts';
import type { TestNode } from './node.ts';

/** Rewrites a document with `edit`. `path` is a store path such as `nodes/NODE/lxc/100.conf`. */
export async function editStored(
  node: TestNode,
  path: string,
  edit: (text: string) => string,
): Promise<void> {
  const store = openSqliteStore(join(node.dataDir, 'config.db'));
  try {
    await store.commit([], [{ path, text: edit(store.get(path)?.text ?? '') }]);
  } finally {
    await store.close();
  }
}
