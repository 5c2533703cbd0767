/**
 * The interface that API handlers use to start and track tasks. The daemon implements it in task-manager.ts.
 */
import type { Method, ParamsOf } from '@ryokan/api/method.ts';
import type { TextsByProperty, WireText } from '@ryokan/api/text.ts';
import type { UndoRecord } from './undo.ts';

export interface TaskRow {
  readonly upid: string;
  readonly node: string;
  readonly pid: number;
  /** Start time of the worker process in clock ticks since boot (field 22 of /proc/PID/stat). */
  readonly pstart: number;
  /** Seconds since the epoch. */
  readonly starttime: number;
  readonly endtime?: number;
  readonly type: string;
  /** ID of the object that the task works on, such as a VMID or a storage. May be empty. */
  readonly id: string;
  /** `user@realm` or `user@realm!token`. */
  readonly user: string;
  /** `OK`, `WARNINGS: 2` or an error message. Set only after the task has ended. */
  readonly status?: string;
  /** Progress from 0 to 1, if the task is running and reports it. */
  readonly progress?: number;
  readonly note?: string;
  /** Message IDs of `status` and `note`, for translation. */
  readonly texts?: TextsByProperty;
}

export interface TaskFilter {
  readonly start?: number;
  readonly limit?: number;
  readonly vmid?: number;
  /** With `vmid`, also matches the tasks that have worked on the guest under another ID, such as backup jobs. */
  readonly withJobs?: boolean;
  /** Matches users whose name contains this string. */
  readonly user?: string;
  /** Matches exactly this user and their API tokens. */
  readonly owner?: string;
  readonly typefilter?: string;
  /** Any of `ok`, `warning`, `error` and `unknown`. */
  readonly statusfilter?: readonly string[];
  readonly source?: 'archive' | 'active' | 'all';
  readonly since?: number;
  readonly until?: number;
  readonly errors?: boolean;
}

/** A job runs as root@pam. If a user has started it by hand, its task is listed as that user's. */
export type TaskUser = string | { readonly startedBy: string };

export const jobUser = (startedBy: string | undefined): TaskUser => (startedBy ? { startedBy } : 'root@pam');

export interface Tasks {
  /**
   * Starts a task method in a worker and resolves to its UPID as soon as the task is in the index. If the
   * task fails, `undo` rolls back the changes that the caller made in preparation. `taskId` replaces the ID field
   * that the method declares.
   */
  start<M extends Method>(
    method: M,
    params: ParamsOf<M>,
    user: TaskUser,
    undo?: readonly UndoRecord[],
    taskId?: string,
  ): Promise<string>;
  list(filter?: TaskFilter): { rows: TaskRow[]; total: number };
  get(upid: string): TaskRow | undefined;
  /** Returns up to `limit` lines of a task log beginning at `start`, and the total number of lines. */
  log(upid: string, start: number, limit: number): Promise<{ lines: string[]; total: number }>;
  /** Returns the translatable messages of a task log, keyed by their English text. */
  logTexts(upid: string): Promise<ReadonlyMap<string, WireText>>;
  /** Asks a running task to stop. Does nothing if it has already ended. */
  stop(upid: string): Promise<void>;
  /** Resolves when the task has ended. */
  wait(upid: string, signal?: AbortSignal): Promise<TaskRow>;
}
