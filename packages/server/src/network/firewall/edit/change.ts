/**
 * Updates firewall documents with compare-and-set, and checks the digest of the list that the client last
 * saw.
 */
import { digestMismatch } from '@ryokan/api/errors.ts';
import type { Caller } from '../../../access/caller.ts';
import { type ConfigStore, update, type Write } from '../../../config-store/store.ts';
import { digestOf, type FirewallDocument, formatDocument, parseDocument } from '../document.ts';
import { clusterFirewall } from '../documents.ts';
import { assertRemovedUnused, followRename, type Rename } from '../references/follow.ts';

export interface ChangeTarget {
  readonly store: ConfigStore;
  readonly path: string;
  readonly caller: Pick<Caller, 'user' | 'can'>;
  /** The rename that the edit performs. The references to that name follow in the same transaction. */
  readonly rename?: Rename | undefined;
  /** Validates the edited document, and the writes to other ones, before they are stored. Throws to reject the change. */
  readonly check?: ((changed: FirewallDocument, related: readonly Write[]) => void) | undefined;
}

/**
 * Applies `edit`, which mutates the document in place and is called again with a newer version on conflict.
 * Rejects if `edit` throws, or removes a definition that is in use.
 */
export async function changeDocument(
  { store, path, caller, rename, check }: ChangeTarget,
  edit: (document: FirewallDocument) => void,
): Promise<void> {
  let related: Write[] = [];
  const change = (text = '') => {
    const [before, after] = [parseDocument(text), parseDocument(text)];
    edit(after);
    if (rename) related = followRename(store, { path, before, after }, rename);
    else assertRemovedUnused(store, caller, { path, before, after });
    check?.(after, related);
    return formatDocument(after) || null;
  };
  // Each edit is an update of the datacenter's document, even if it leaves the text as it is. A new rule therefore
  // waits for a rename or a removal on this node, and is validated again after one on another node.
  const isDatacenter = path === clusterFirewall;
  await update(store, clusterFirewall, (text) => (isDatacenter ? change(text) : (text ?? null)), {
    author: caller.user,
    relatedWrites: () => (isDatacenter ? related : [{ path, text: change(store.get(path)?.text) }]),
  });
}

/** Throws RyokanError 'conflict' if the caller's digest does not match the list. */
export function assertListDigest(
  lines: readonly { readonly text: string }[],
  digest: string | undefined,
): void {
  if (digest !== undefined && digest !== digestOf(lines)) throw digestMismatch();
}
