/** Messages between the daemon and its workers, sent over run/worker.sock as one JSON object per line. */
import type { TextsByProperty } from '@ryokan/api/text.ts';
import type { Action } from '../config-store/action.ts';

export interface Job {
  readonly upid: string;
  readonly method: string;
  readonly params: Readonly<Record<string, unknown>>;
  readonly user: string;
  /** The action of the request that has started the task. */
  readonly action?: Action | undefined;
  /** True if the worker can get further jobs while it runs this one. See shared-workers.ts. */
  readonly isShared?: boolean;
}

/** A task log line as sent to clients. `n` starts at 1. */
export interface LogLine {
  readonly n: number;
  readonly t: string;
  readonly texts?: TextsByProperty;
}

export type ToWorker =
  | { readonly type: 'job'; readonly job: Job }
  /** Stops the task and rolls back its changes. */
  | { readonly type: 'stop'; readonly upid: string };

export type ToDaemon =
  /**
   * First message on a connection. `upid` is set if the worker is running a task, which happens after a
   * daemon restart. A shared worker lists its remaining tasks in `otherUpids`.
   */
  | {
      readonly type: 'hello';
      readonly pid: number;
      readonly pstart: number;
      readonly upid?: string | undefined;
      readonly otherUpids?: readonly string[];
    }
  | { readonly type: 'log'; readonly upid: string; readonly line: LogLine }
  | {
      readonly type: 'progress';
      readonly upid: string;
      readonly fraction: number;
      readonly note?: string;
      readonly texts?: TextsByProperty;
    }
  | { readonly type: 'end'; readonly upid: string }
  /**
   * The worker is done with one task. It exits when it has no task and the daemon closes the connection. With `isSpent`,
   * it must get no further task.
   */
  | { readonly type: 'idle'; readonly isSpent?: boolean };

/** Returns a data handler that calls `onMessage` for each complete line of a JSON Lines stream. */
export function jsonLines<T>(onMessage: (message: T) => void): (chunk: Buffer) => void {
  let rest: Buffer = Buffer.alloc(0);
  return (chunk) => {
    rest = rest.length > 0 ? Buffer.concat([rest, chunk]) : chunk;
    for (let end = rest.indexOf(10); end >= 0; end = rest.indexOf(10)) {
      const line = rest.subarray(0, end).toString('utf8');
      rest = rest.subarray(end + 1);
      if (line !== '') onMessage(JSON.parse(line) as T);
    }
  };
}
