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
export function withTimeLimit(signal: AbortSignal, milliseconds: number): AbortSignal {
  // Avoid AbortSignal.any() with AbortSignal.timeout(). Nothing references the timeout signal, so Node.js 20
  // garbage collects it before it fires.
  const limit = new AbortController();
  const timer = setTimeout(
    () => limit.abort(new DOMException('The time is up', 'TimeoutError')),
    milliseconds,
  ).unref();
  const stop = () => {
    clearTimeout(timer);
    limit.abort(signal.reason);
  };
  if (signal.aborted) stop();
  else signal.addEventListener('abort', stop, { once: true, signal: limit.signal });
  return limit.signal;
}
