/** A signal that is aborted together with `signal`, and after so many milliseconds at the latest. */
export function withTimeLimit(signal: AbortSignal, milliseconds: number): AbortSignal {
  // Not AbortSignal.any() with AbortSignal.timeout(): nothing holds the latter, and Node.js 20 drops it before its time.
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
