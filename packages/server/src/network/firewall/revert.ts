/** Takes one change out of a document that others have changed since. */
import { applyPatch, reversePatch, structuredPatch } from 'diff';

/** A document's text before and after a change; null: there was none. */
export interface DocumentChange {
  readonly path: string;
  readonly before: string | null;
  readonly after: string | null;
}

/** Lines around the change that others may have changed too. */
const fuzzFactor = 3;

/** The text without the change; undefined where others have changed the same lines. */
export function takeBack(
  current: string | null,
  { path, before, after }: DocumentChange,
): string | null | undefined {
  if (current === after) return before;
  const patch = structuredPatch(path, path, before ?? '', after ?? '');
  const text = applyPatch(current ?? '', reversePatch(patch), { fuzzFactor });
  return text === false ? undefined : text;
}
