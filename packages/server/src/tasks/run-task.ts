/**
 * Runs a single task inside a worker process. Provides its context and log, rolls back on failure and records
 * the exit status.
 */

import { reasonOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg, Text, toSingleLine, withTexts } from '@ryokan/api/text.ts';
import { guarded } from '../host/unexpected-errors.ts';
import { hideCredentialsIn } from '../util/url-credentials.ts';
import { branchUndos } from './branch-undos.ts';
import { withCurrentTask } from './current-task.ts';
import type { Job, ToDaemon } from './messages.ts';
import type { NodeDb } from './node-db.ts';
import type { TaskContext } from './task.ts';
import { LimitedLog, TaskLogWriter } from './task-log.ts';
import type { UndoRecords, UndoTable } from './undo.ts';

export interface RunTaskOptions {
  readonly db: NodeDb;
  readonly logFolder: string;
  readonly undos: UndoTable;
  readonly signal: AbortSignal;
  /** Sends a message to the daemon. Must not throw. */
  readonly send: (message: ToDaemon) => void;
  /** Runs after the task and its undo steps, before its end is reported. Must not reject. */
  readonly cleanUp?: () => Promise<void>;
}

/** Minimum interval between progress messages to the daemon. */
const progressIntervalMs = 250;

/**
 * Runs a task and resolves to true if it succeeded. A failure is recorded in the task's status instead of
 * being thrown.
 */
export async function runTask(
  job: Job,
  work: (task: TaskContext) => Promise<void>,
  options: RunTaskOptions,
): Promise<boolean> {
  const { db, undos, send } = options;
  const { upid } = job;
  const writer = new TaskLogWriter(options.logFolder, upid);
  let lines = 0;
  const output = new LimitedLog((line) => {
    writer.line(line);
    send({ type: 'log', upid, line: { n: ++lines, ...withTexts({ t: line }) } });
  });
  const logLine = (line: AnyText) => output.add(hideCredentialsIn(line));
  const log = (line: AnyText) => {
    if (line instanceof Text) logLine(toSingleLine(line));
    else for (const part of line.split('\n')) logLine(part);
  };
  const undosAfter = (seq: number): Pick<TaskContext, 'keep' | 'rollBack'> => ({
    keep: (next) => (next ? db.replaceUndos(upid, undos.withGuestUid(next), seq) : db.clearUndos(upid, seq)),
    rollBack: () => undos.runAll(recordsAfter(db, seq), upid, log),
  });
  let warnings = 0;
  let lastProgress = 0;
  const context: TaskContext = {
    upid,
    user: job.user,
    signal: options.signal,
    log,
    warn(line) {
      warnings++;
      log(line instanceof Text ? msg`[task.warning] WARN: ${line}` : `WARN: ${line}`);
    },
    // A full disk must not fail the task that frees it.
    concerns: guarded('recording the guests of a task', (vmids) => db.addTaskGuests(upid, vmids)),
    recordResult: (kind, vmid, result) =>
      db.events.add({
        kind,
        severity: result === 'failed' ? 'error' : 'info',
        text: result,
        guests: [vmid],
      }),
    progress(fraction, note) {
      const now = Date.now();
      if (now - lastProgress < progressIntervalMs && fraction < 1) return;
      lastProgress = now;
      send({
        type: 'progress',
        upid,
        fraction: Math.min(1, Math.max(0, fraction)),
        ...withTexts({ note: note && hideCredentialsIn(note) }),
      });
    },
    undo: (name, args) => db.addUndo(upid, undos.withGuestUid({ name, args })),
    amendUndo: (name, args) => db.amendUndos(upid, { name, args }),
    ...undosAfter(0),
    nested: () => ({ ...context, ...undosAfter(db.newestUndo(upid)?.seq ?? 0) }),
    branch() {
      const { nested: _nested, amendUndo: _amendUndo, ...shared } = context;
      return { ...shared, ...branchUndos(db, undos, upid, log) };
    },
  };
  let status: AnyText;
  let succeeded = false;
  try {
    await withCurrentTask(context, () => work(context));
    db.clearUndos(upid);
    status = warnings > 0 ? `WARNINGS: ${warnings}` : 'OK';
    log(warnings > 0 ? msg`[task.endedWithWarnings] TASK WARNINGS: ${warnings}` : msg`[task.ended] TASK OK`);
    succeeded = true;
  } catch (error) {
    await withCurrentTask(context, () => undos.runAll(db, upid, log));
    status = options.signal.aborted ? interrupted : hideCredentialsIn(toSingleLine(reasonOf(error)));
    if (status === '') status = 'unknown error';
    log(taskError(status));
  }
  output.end();
  await options.cleanUp?.();
  db.endTask(upid, status, Math.floor(Date.now() / 1000));
  send({ type: 'end', upid });
  return succeeded;
}

const recordsAfter = (db: NodeDb, seq: number): UndoRecords => ({
  newestUndo(upid) {
    const undo = db.newestUndo(upid);
    return undo && undo.seq > seq ? undo : undefined;
  },
  removeUndo: (...args) => db.removeUndo(...args),
  updateUndo: (...args) => db.updateUndo(...args),
});

/** The exit status of a task that was stopped. */
export const interrupted = msg`[task.interrupted] interrupted by signal`;

/** The exit status of a task whose worker died. */
export const workerEnded = msg`[task.workerEnded] the worker process ended unexpectedly`;

/** Formats the last line of a failed task's log. */
export const taskError = (status: AnyText): Text => msg`[task.error] TASK ERROR: ${status}`;
