/** Errors after which an undo is retried. See deferred-undos.ts. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { RyokanError } from '@ryokan/api/errors.ts';

/** A failure that ends by itself, such as the timeout of a QEMU that is flushing its disks. */
export class TemporaryError extends RyokanError {}

export function temporaryCause(error: unknown): TemporaryError | undefined {
  if (error instanceof TemporaryError) return error;
  return error instanceof Error ? temporaryCause(error.cause) : undefined;
}

const postponement = new AsyncLocalStorage<TemporaryError | undefined>();

/** Runs an undo. `reason` is set if a newer undo of the same task has been postponed. */
export const afterPostponement = (reason: TemporaryError | undefined, undo: () => Promise<void>) =>
  postponement.run(reason, undo);

/** Postpones the calling undo if it would overtake a postponed one. Does nothing outside of undos. */
export function assertNoPostponedUndo(): void {
  const reason = postponement.getStore();
  if (reason) throw reason;
}
