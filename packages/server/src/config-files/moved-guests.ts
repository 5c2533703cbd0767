/** Records a due storage fence when a guest's config is moved in /etc/pve from a node that may have failed. */
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ConfigStore, Write } from '../config-store/store.ts';
import { claimPath, guestPath, parseGuestPath } from '../guests/core/guest-store.ts';
import { haGuests } from '../guests/core/ha-start.ts';
import { fenceWritesFor } from '../guests/due-fences.ts';

export function fencesOfMove(
  store: ConfigStore,
  from: { readonly path: string; readonly text: string },
  to: string,
): Write[] {
  const [old, next] = [parseGuestPath(from.path), parseGuestPath(to)];
  if (!old || !next || old.node === next.node || !mayHaveFailed(store, old)) return [];
  return fenceWritesFor(store, next.vmid, old.type, from.text);
}

/** A config that is deleted on one node and then written on another has moved too. */
export async function fencesOfNewConfig(store: ConfigStore, path: string): Promise<Write[]> {
  const next = parseGuestPath(path);
  const [type, node] = next ? ((await lastText(store, claimPath(next.vmid)))?.trim().split(' ') ?? []) : [];
  if (!next || !node) return [];
  const former = guestPath(type === 'lxc' ? 'lxc' : 'qemu', node, next.vmid);
  return fencesOfMove(store, { path: former, text: (await lastText(store, former)) ?? '' }, path);
}

const lastText = async (store: ConfigStore, path: string) =>
  (await store.history(path, 2)).find(({ text }) => text !== null)?.text;

/** The manager notices a failure only after some seconds, so the node of an HA guest always counts. */
function mayHaveFailed(store: ConfigStore, { node, vmid }: { node: string; vmid: number }): boolean {
  const { value } = catalog.haManagerStatus.inspect(store.get(catalog.haManagerStatus.path())?.text ?? '{}');
  return (
    haGuests(store).has(vmid) || !['online', 'maintenance'].includes(value?.node_status?.[node] ?? 'online')
  );
}
