/** Keeps the daemon from starting beside nodes that could not read what it writes to the shared configuration. */
import { existsSync } from 'node:fs';
import { readMembers } from '../cluster/members-document.ts';
import { assertNoUnsupportedPeerRuns } from '../cluster/supported-release.ts';
import { openSqliteStore } from '../config-store/sqlite/store.ts';
import type { DataPaths } from '../host/paths.ts';

export async function assertPeersSupported(paths: DataPaths, node: string): Promise<void> {
  if (!existsSync(paths.configDb)) return;
  const store = openSqliteStore(paths.configDb);
  try {
    const members = readMembers(store);
    if (members) await assertNoUnsupportedPeerRuns(members, node);
  } finally {
    await store.close();
  }
}
