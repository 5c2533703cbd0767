/** Polls for a condition in tests and fails with a descriptive error on timeout. */

export interface WaitOptions {
  /** Timeout in seconds. */
  readonly timeout: number;
  /** Polling interval in milliseconds. Defaults to 100. */
  readonly every?: number;
  /**
   * Description of the awaited condition, appended to the error "did not come in N s: …". A function is only
   * called on timeout, so it can report the last observed state.
   */
  readonly what: string | (() => string);
}

/**
 * Polls `check` until it returns a value other than undefined, null or false. An error thrown by `check`
 * aborts the wait.
 */
export async function waitFor<T>(
  check: () => Promise<T | undefined | null | false> | T | undefined | null | false,
  options: WaitOptions,
): Promise<T> {
  const deadline = performance.now() + options.timeout * 1000;
  for (;;) {
    const found = await check();
    if (found !== undefined && found !== null && found !== false) return found;
    if (performance.now() > deadline) {
      const what = typeof options.what === 'string' ? options.what : options.what();
      throw new Error(`did not come in ${options.timeout} s: ${what}`);
    }
    await sleep(options.every ?? 100);
  }
}

export function sleep(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds));
}
