/**
 * Confirms changes that could lock the browser out. A node accepts such a confirmation only over a connection
 * that was opened after the change.
 */
import { isPrematureConfirmation, RyokanError } from '@ryokan/api/errors.ts';

/** Overall timeout for retries. The node reverts an unconfirmed change before this expires. */
const totalTimeoutMs = 45_000;
const retryDelayMs = 200;
/**
 * Timeout for one attempt, so that a connection broken by the change does not block the next attempt. A node
 * may take up to 15 s to respond.
 */
const attemptTimeoutMs = 16_000;

/**
 * Retries `call` until it succeeds over a new connection. If a call arrives on an older connection, the node
 * rejects the call and closes that connection. Any other error from the node is rethrown. On timeout, rejects
 * with the last error.
 */
export async function retryOnNewConnection<T>(call: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const deadline = Date.now() + totalTimeoutMs;
  for (;;) {
    try {
      return await call(AbortSignal.timeout(attemptTimeoutMs));
    } catch (error) {
      const isPermanentError =
        error instanceof RyokanError && error.code !== 'unavailable' && !isPrematureConfirmation(error);
      if (isPermanentError || Date.now() > deadline) throw error;
      await new Promise((resolve) => setTimeout(resolve, retryDelayMs));
    }
  }
}
