/** Cleans up the VMID claims that a killed daemon has left behind. */
import type { ConfigStore } from '../../../config-store/store.ts';
import { newConfigFile, serializeConfigFile } from '../config/config-file.ts';
import { guestPrefix, parseGuestPath, removeGuest } from '../guest-store.ts';

/**
 * Releases VMIDs that were claimed but never got a task, because the daemon was killed in between. `tasks`
 * lists the creations that are still running. Only claims that exist at the time of the call, and are
 * unchanged once `waitUntilCurrent` has resolved, are released. `hasUndo` finds the claims of tasks that are
 * listed under another VMID: clones and boot tests.
 */
export async function sweepClaims(
  store: ConfigStore,
  node: string,
  tasks: { list(filter: { source: 'active'; vmid: number }): { total: number } },
  hasUndo: (vmid: number) => boolean,
  waitUntilCurrent: () => Promise<void> = async () => {},
): Promise<void> {
  const untouched = ['create', 'clone'].map((lock) => serializeConfigFile(newConfigFile({ lock })));
  const types = ['qemu', 'lxc'] as const;
  const claims = types
    .flatMap((type) => store.list(guestPrefix(type, node)))
    .filter(({ text }) => untouched.includes(text));
  if (claims.length > 0) await waitUntilCurrent();
  for (const doc of claims) {
    const { vmid, type } = parseGuestPath(doc.path) ?? {};
    if (
      vmid === undefined ||
      type === undefined ||
      store.get(doc.path)?.revision !== doc.revision ||
      hasUndo(vmid) ||
      tasks.list({ source: 'active', vmid }).total > 0
    )
      continue;
    await removeGuest(store, type, node, vmid, 'sweep');
  }
}
