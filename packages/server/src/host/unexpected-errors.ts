/**
 * Contains unexpected exceptions in processes that many users and guests share (docs/decisions/0013).
 *
 * There are two layers. `guarded` wraps callbacks that serve one connection, so that an exception closes only
 * that connection. `keepServing` catches exceptions from all other callbacks, records them and fails the call
 * they belong to, while the process keeps running.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { messageOf } from '@ryokan/api/errors.ts';

export interface UnexpectedErrors {
  /** Number of unexpected errors since the process started. */
  readonly count: number;
  readonly last?: { readonly message: string; readonly where: string; readonly time: number };
}

export type UnexpectedErrorListener = (error: unknown, where: string) => void;

/**
 * Maximum number of errors reported per minute. Further errors are only counted, so that a failing timer
 * cannot fill the disk.
 */
const maxReportsPerMinute = 30;

/** Tracks which call an async callback belongs to. */
const calls = new AsyncLocalStorage<{ end: (error: unknown) => void }>();
/**
 * Errors that are already recorded. When an error fails a call, the call's error handler sees the same error
 * again and must not count it twice.
 */
const recorded = new WeakSet<object>();

let errors: UnexpectedErrors = { count: 0 };
let listener: UnexpectedErrorListener | undefined;
let minute = { number: 0, reported: 0 };

/** Returns the number of unexpected errors and the most recent one. */
export const unexpectedErrors = (): UnexpectedErrors => errors;

/**
 * Counts an error and reports it to the listener. `where` describes the operation that failed. Never throws.
 */
export function recordUnexpected(error: unknown, where: string): void {
  if (typeof error === 'object' && error !== null) {
    if (recorded.has(error)) return;
    recorded.add(error);
  }
  const time = Date.now();
  errors = { count: errors.count + 1, last: { message: messageOf(error), where, time } };
  const number = Math.floor(time / 60_000);
  if (minute.number !== number) minute = { number, reported: 0 };
  if (++minute.reported > maxReportsPerMinute) return;
  try {
    listener?.(error, where);
  } catch {
    // A failing reporter must not cause another exception.
  }
}

/** Sets the listener that reports unexpected errors in this process. */
export function reportUnexpected(onError: UnexpectedErrorListener): void {
  listener = onError;
}

/**
 * Installs global handlers so that uncaught exceptions and unhandled rejections do not terminate the process.
 */
export function keepServing(): void {
  const handle = (where: string) => (error: unknown) => {
    recordUnexpected(error, where);
    calls.getStore()?.end(error);
  };
  process.on('uncaughtException', handle('a callback'));
  process.on('unhandledRejection', handle('a promise'));
}

/**
 * Node.js throws an uncaught exception when the garbage collector closes a FileHandle. In a process without
 * `keepServing`, that would end unrelated work at a random moment. Records the leak instead. Any other exception still
 * ends the process.
 */
export function surviveLeakedFiles(): void {
  process.on('uncaughtException', (error) => {
    if (messageOf(error).startsWith('A FileHandle object was closed during garbage collection'))
      return recordUnexpected(error, 'the garbage collector');
    console.error(error);
    process.exit(1);
  });
}

/**
 * Runs `work` in the context of one call. If an async callback registered by `work` throws, `end` is called
 * with the error.
 */
export function runInCallContext<Result>(end: (error: unknown) => void, work: () => Result): Result {
  return calls.run({ end }, work);
}

/**
 * Runs async `work` in the context of one call. If a callback registered by `work` throws, the returned
 * promise rejects instead of staying pending forever.
 */
export async function rejectOnCallbackError<Result>(work: () => Promise<Result>): Promise<Result> {
  const call = { end: (_error: unknown) => {} };
  const failure = new Promise<never>((_resolve, reject) => {
    call.end = reject;
  });
  try {
    return await calls.run(call, () => Promise.race([work(), failure]));
  } finally {
    // Stop forwarding errors to the finished call. Shared resources that the call opened, such as a guest
    // connection, can outlive the call and fail much later.
    call.end = () => {};
  }
}

/**
 * Wraps an event handler of a connection, stream or process. If the handler throws, the error is recorded and
 * `end` is called to close only the affected resource.
 */
export function guarded<Args extends readonly unknown[]>(
  where: string,
  callback: (...args: Args) => void,
  end: () => void = () => {},
): (...args: Args) => void {
  return (...args) => {
    try {
      callback(...args);
    } catch (error) {
      recordUnexpected(error, where);
      end();
    }
  };
}
