import { digestMismatch } from '@ryokan/api/errors.ts';

export const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);

/**
 * For dialogs that are opened from a list without a digest. Returns the digest of `current` as a parameter, and
 * throws a conflict if `current` no longer has the values that the dialog showed.
 */
export function digestIfUnchanged<T extends { readonly digest?: string | undefined }>(
  current: T,
  shown: { readonly [K in keyof T]?: unknown },
): { digest?: string } {
  if (Object.entries(shown).some(([key, value]) => !isSame(value, current[key as keyof T])))
    throw digestMismatch();
  return current.digest === undefined ? {} : { digest: current.digest };
}
