/** Transaction validation shared by all store engines. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Condition, Write } from './store.ts';

/** Number of history entries that the engines keep per document. */
export const keptChanges = 100;

export const defaultHistoryLimit = 20;

/** Throws RyokanError 'parameter' if the transaction is ambiguous or cannot be stored. */
export function checkTransaction(conditions: readonly Condition[], writes: readonly Write[]): void {
  const expected = new Map<string, number>();
  for (const { path, revision } of conditions) {
    checkPath(path);
    if (!Number.isSafeInteger(revision) || revision < 0)
      throw new RyokanError('parameter', `${revision} is no revision that '${path}' could have`);
    if ((expected.get(path) ?? revision) !== revision)
      throw new RyokanError('parameter', `one transaction expects two revisions of '${path}'`);
    expected.set(path, revision);
  }
  const written = new Set<string>();
  for (const { path, text } of writes) {
    checkPath(path);
    if (written.has(path)) throw new RyokanError('parameter', `one transaction writes '${path}' twice`);
    written.add(path);
    if (text !== null && !isStorable(text))
      throw new RyokanError(
        'parameter',
        msg`[config.badCharacters] the text for '${path}' contains characters that cannot be stored (NUL or an incomplete surrogate pair)`,
      );
  }
}

function checkPath(path: string): void {
  if (path === '' || !isStorable(path))
    throw new RyokanError('parameter', `${JSON.stringify(path)} cannot be the path of a document`);
}

/**
 * Text is stored as UTF-8, which cannot represent lone surrogates. NUL would truncate strings in the
 * underlying C libraries.
 */
function isStorable(text: string): boolean {
  return !text.includes('\0') && !/\p{Surrogate}/u.test(text);
}

/** Returns the error for using a store after `close`. */
export function closedError(): RyokanError {
  return new RyokanError('unavailable', msg`[config.closed] the configuration store is closed`);
}
