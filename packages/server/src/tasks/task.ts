/** Context of a running task. Worker processes and tests use the same interface. */
import type { AnyText } from '@ryokan/api/text.ts';

export interface TaskContext {
  readonly upid: string;
  readonly user: string;
  /**
   * Aborted when a user stops the task or the node shuts down. Pass it to `run` and to anything that waits.
   */
  readonly signal: AbortSignal;
  /** Writes one line to the task's log. */
  readonly log: (line: AnyText) => void;
  /** Logs a warning, which changes the task's exit status to `WARNINGS: N`. */
  readonly warn: (line: AnyText) => void;
  /** Lists the task in the activity of these guests. Taking the lock of a guest does so too. */
  readonly concerns?: (vmids: readonly number[]) => void;
  /** Tells the users of a guest what a job did for it. They may not read the task, which names other guests. */
  readonly recordResult?: (kind: 'backup' | 'snapshot', vmid: number, result: 'succeeded' | 'failed') => void;
  /** Reports progress from 0 to 1. It is shown live and not stored. */
  progress(fraction: number, note?: AnyText): void;
  /**
   * Registers an undo step for a change that was just made to the host, such as a tap device, volume or lock.
   * Undo steps run newest first if the task fails, is aborted or loses its worker. `name` and `args` are
   * written to disk before this returns, so that the daemon can run the step after a worker crash. See
   * tasks/undo.ts for the known names.
   */
  undo(name: string, args: Readonly<Record<string, string | number>>): void;
  /** Adds arguments that were not known yet to the steps with this name, which keep their place in the order. */
  amendUndo?(name: string, args: Readonly<Record<string, string | number>>): void;
  /**
   * Commits the work so far by discarding the registered undo steps. `next` replaces them atomically, whereas a
   * worker that dies between `keep` and `undo` leaves no undo step.
   */
  keep(next?: { readonly name: string; readonly args: Readonly<Record<string, string | number>> }): void;
  /**
   * Runs the registered undo steps immediately, newest first. Use this if part of the work failed but the
   * task continues.
   */
  rollBack(): Promise<void>;
  /**
   * Returns a context whose `keep` and `rollBack` affect only the undo steps that are registered from now on. This lets
   * a task hold several temporary objects at once. The contexts form a stack: finish the newest one first.
   */
  nested?(): TaskContext;
  /** Returns a context whose `keep` and `rollBack` affect only its own undo steps, for work that runs beside other work. */
  branch?(): TaskContext;
}
