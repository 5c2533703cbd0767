/**
 * Updates firewall documents with compare-and-set, and checks the digest of the list that the client last
 * saw.
 */
import { digestMismatch } from '@ryokan/api/errors.ts';
import { type ConfigStore, update } from '../../../config-store/store.ts';
import { digestOf, type FirewallDocument, formatDocument, parseDocument } from '../document.ts';

export interface ChangeTarget {
  readonly store: ConfigStore;
  readonly path: string;
  readonly author: string;
  /** Validates the edited document before it is stored. Throws to reject the change. */
  readonly check?: ((changed: FirewallDocument) => void) | undefined;
}

/**
 * Applies `edit`, which mutates the document in place and is called again with a newer version on conflict.
 * Rejects if `edit` throws.
 */
export async function changeDocument(
  { store, path, author, check }: ChangeTarget,
  edit: (document: FirewallDocument) => void,
): Promise<void> {
  await update(
    store,
    path,
    (text) => {
      const document = parseDocument(text ?? '');
      edit(document);
      check?.(document);
      const changed = formatDocument(document);
      return changed === '' ? null : changed;
    },
    { author },
  );
}

/** Throws RyokanError 'conflict' if the caller's digest does not match the list. */
export function assertListDigest(
  lines: readonly { readonly text: string }[],
  digest: string | undefined,
): void {
  if (digest !== undefined && digest !== digestOf(lines)) throw digestMismatch();
}
