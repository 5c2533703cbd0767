import { type ErrorCode, RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { AnyText } from '@ryokan/api/text.ts';

/**
 * Runs `work` and replaces the message of an error with one of `codes`. Proxmox VE words the same error
 * differently in some operations, and clients recognize it by that text.
 */
export async function rewordError<T>(
  codes: readonly ErrorCode[],
  reword: (original: AnyText) => AnyText,
  work: () => T | Promise<T>,
): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof RyokanError) || !codes.includes(error.code)) throw error;
    throw new RyokanError(error.code, reword(textOf(error)), { context: error.context, cause: error });
  }
}
