/** Reverts one change in a document that may have been modified since. */
import { applyPatch, reversePatch, structuredPatch } from 'diff';

/** A document's text before and after a change. Null means that the document did not exist. */
export interface DocumentChange {
  readonly path: string;
  readonly before: string | null;
  readonly after: string | null;
}

/** Number of context lines that may differ when the reverse patch is applied. */
const fuzzFactor = 3;

/** Returns the text with the change reverted, or undefined if a later edit conflicts with it. */
export function revertDocumentChange(
  current: string | null,
  { path, before, after }: DocumentChange,
): string | null | undefined {
  if (current === after) return before;
  const patch = structuredPatch(path, path, before ?? '', after ?? '');
  const text = applyPatch(current ?? '', reversePatch(patch), { fuzzFactor });
  return text === false ? undefined : text;
}
