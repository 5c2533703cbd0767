import { extensionMs, type KeepsWaiting } from './wait-until.ts';

/** Like `setTimeout`, but `keepsWaiting` can delay the call. Returns a function that cancels it. */
export function setExtendableTimeout(
  onTimeout: () => void,
  timeoutMs: number,
  keepsWaiting?: KeepsWaiting,
): () => void {
  const expire = () => {
    if (keepsWaiting?.()) timer = setTimeout(expire, extensionMs);
    else onTimeout();
  };
  let timer = setTimeout(expire, timeoutMs);
  return () => clearTimeout(timer);
}

/** Returns a signal that aborts when `signal` does or when the timeout expires. */
export const withTimeLimit = (signal: AbortSignal, milliseconds: number): AbortSignal =>
  AbortSignal.any([signal, AbortSignal.timeout(milliseconds)]);
