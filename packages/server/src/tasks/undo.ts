/**
 * Registry of undo steps, which roll back changes to the host. Steps are recorded in node.db by name with
 * plain arguments, so that the daemon can roll back the work of a dead worker. Each step must be idempotent
 * and safe to run when there is nothing to undo. The names and arguments are internal: only the node's log has them.
 */
import { messageOf, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseUpid } from '@ryokan/api/schema/upid.ts';
import { type AnyText, msg, type Text } from '@ryokan/api/text.ts';
import { NoQuorumError } from '../config-store/no-quorum-error.ts';
import type { Logger } from '../host/log.ts';
import { afterPostponement, TemporaryError, temporaryCause } from './temporary-error.ts';

export interface UndoRecord {
  readonly name: string;
  readonly args: Readonly<Record<string, string | number>>;
}

/** An undo record with its sequence number in the database. */
export interface NumberedUndo extends UndoRecord {
  readonly seq: number;
}

/**
 * Prefix for the UPID in the record of a deferred undo. With the prefix, the record survives when the task
 * clears its own undo records.
 */
export const deferredPrefix = 'deferred:';

export type UndoArgs = UndoRecord['args'];
export type Undo = (args: UndoArgs, context: UndoContext) => Promise<void>;

export interface UndoContext {
  /**
   * True if the task's worker died or the undo was deferred. In both cases, another node may have taken over
   * the task's guest in the meantime.
   */
  readonly interrupted: boolean;
  /** When the task started, in seconds since the epoch. */
  readonly taskStart?: number | undefined;
  /** Waits until this node's configuration is current. If that fails, the undo is deferred. */
  catchUp(): Promise<void>;
  /** Stores additional arguments for a retry of this undo. */
  remember(args: UndoArgs): void;
}

export interface UndoCluster {
  readonly isClustered: boolean;
  /** Rejects with 'unavailable' while there is no quorum. */
  catchUp(): Promise<void>;
}

export interface UndoRecords {
  newestUndo(upid: string): NumberedUndo | undefined;
  removeUndo(seq: number): void;
  updateUndo(seq: number, upid: string, args: UndoRecord['args']): void;
}

/** Thrown by an undo that deliberately leaves something in place. */
export class UndoSkipped extends RyokanError {
  constructor(reason: Text) {
    super('state', reason);
  }
}

const isUnavailable = (error: unknown): boolean =>
  error instanceof RyokanError && error.code === 'unavailable';

const isLocked = (error: unknown): boolean => error instanceof RyokanError && error.code === 'locked';

/** Wraps an undo that resumes a guest, so that it is not lost if another task gets the guest lock first. */
export const retriedWhileLocked =
  (undo: Undo): Undo =>
  (args, context) =>
    undo(args, context).catch((cause: unknown) => {
      throw isLocked(cause) ? new TemporaryError('locked', textOf(cause), { cause }) : cause;
    });

/** The lines that a rollback adds to a task's log. This class never gets an undo, so it cannot print an internal name. */
export class UndoReport {
  private hasReverted = false;
  private readonly problems = new Set<string>();

  constructor(private readonly write: (line: AnyText) => void) {}

  reverted(): void {
    this.hasReverted = true;
  }

  postponed(error: unknown): void {
    this.problem(msg`[task.revertPostponed] a change will be reverted as soon as possible: ${textOf(error)}`);
  }

  deferred(): void {
    this.problem(msg`[task.revertDeferred] changes will be reverted when the cluster has a quorum`);
  }

  skipped(error: unknown): void {
    this.problem(msg`[task.revertSkipped] not reverted: ${textOf(error)}`);
  }

  failed(error: unknown): void {
    this.problem(msg`[task.revertFailed] failed to revert a change (see the node's log): ${textOf(error)}`);
  }

  droppedAfterLeave(): void {
    this.problem(
      msg`[task.revertDropped] changes were not reverted, because the node has left its cluster. The node's log lists them`,
    );
  }

  /** Writes one line for all the changes that were reverted. */
  end(): void {
    if (!this.hasReverted) return;
    this.write(
      this.problems.size > 0
        ? msg`[task.revertedOthers] reverted the other changes`
        : msg`[task.reverted] reverted temporary and unfinished changes`,
    );
  }

  private problem(line: Text): void {
    if (!this.problems.has(String(line))) this.write(line);
    this.problems.add(String(line));
  }
}

export class UndoTable {
  private readonly undos = new Map<string, Undo>();
  private defineMore: (() => Promise<void>) | undefined;

  constructor(
    readonly cluster: UndoCluster = { isClustered: false, catchUp: async () => {} },
    /** Returns the permanent identity of the guest that has this VMID now. */
    private readonly uidOf: (vmid: number) => string | undefined = () => undefined,
    private readonly log?: Pick<Logger, 'info' | 'warn'>,
  ) {}

  /** Adds the uid of the guest in the argument `vmid`, because the VMID may be reused before the undo runs. */
  withGuestUid(undo: UndoRecord): UndoRecord {
    const guestUid = undo.args.vmid === undefined ? undefined : this.uidOf(Number(undo.args.vmid));
    return guestUid === undefined ? undo : { ...undo, args: { ...undo.args, guestUid } };
  }

  /** Defines an undo that runs only after this node has caught up with the cluster, and not for a later guest. */
  on(name: string, undo: Undo): void {
    this.onLocal(name, async (args, context) => {
      await context.catchUp();
      const vmid = Number(args.vmid);
      const present = context.interrupted && args.guestUid !== undefined ? this.uidOf(vmid) : undefined;
      if (present !== undefined && present !== args.guestUid)
        throw new UndoSkipped(msg`[task.vmidReused] VMID ${vmid} now belongs to another guest`);
      await undo(args, context);
    });
  }

  /**
   * Defines an undo that must be able to start without a quorum, such as resuming a paused guest. The undo
   * must call `catchUp` before it relies on the config to change a storage.
   */
  onLocal(name: string, undo: Undo): void {
    if (this.undos.has(name)) throw new Error(`undo '${name}' is defined twice`);
    this.undos.set(name, undo);
  }

  /** `define` is called before each undo that is not yet defined. */
  defineOnDemand(define: () => Promise<void>): void {
    this.defineMore = define;
  }

  has(name: string): boolean {
    return this.undos.has(name);
  }

  /**
   * Runs the undos of a task, newest first. A failed undo is reported, and the remaining undos still run.
   * Each record is deleted only after its undo has run. If this process is killed in between, the next
   * process repeats that undo. An undo is deferred if it needs the cluster and the cluster is unreachable.
   * It is postponed, which is the same with the argument `postponed`, after a `TemporaryError`. See deferred-undos.ts.
   */
  async runAll(
    db: UndoRecords,
    upid: string,
    report: (line: AnyText) => void,
    { interrupted = false } = {},
  ): Promise<void> {
    const isRetry = upid.startsWith(deferredPrefix);
    const taskStart = parseUpid(isRetry ? upid.slice(deferredPrefix.length) : upid)?.starttime;
    // Once the cluster is found to be unreachable, defer the older undos too. That preserves their order and
    // avoids waiting for a timeout on each undo.
    let outage: unknown;
    let postponement: TemporaryError | undefined;
    const catchUp = async () => {
      if (outage) throw outage;
      await this.cluster.catchUp().catch((error: unknown) => {
        if (isUnavailable(error)) outage = error;
        throw error;
      });
    };
    const tell = new UndoReport(report);
    for (let undo = db.newestUndo(upid); undo; undo = db.newestUndo(upid)) {
      let { args } = undo;
      const { seq, name } = undo;
      const remember = (more: UndoArgs) => {
        args = { ...args, ...more };
        db.updateUndo(seq, upid, args);
      };
      try {
        const context = { interrupted, taskStart, catchUp, remember };
        await afterPostponement(postponement, () => this.run({ name, args }, context));
        this.log?.info({ upid, undo: name, args }, 'reverted');
        tell.reverted();
      } catch (error) {
        const temporary = temporaryCause(error);
        if (isRetry && (temporary || (args.postponed !== undefined && isLocked(error)))) return;
        const note = (outcome: string) =>
          this.log?.warn({ upid, undo: name, args, reason: messageOf(error) }, outcome);
        if (temporary) {
          postponement = temporary;
          const postponed = this.cluster.isClustered ? 'cluster' : 'standalone';
          db.updateUndo(seq, `${deferredPrefix}${upid}`, { ...args, postponed });
          note('postponed an undo');
          tell.postponed(error);
          continue;
        }
        // The quorum may be back already, so a check of it would not explain this failure.
        if (error instanceof NoQuorumError) outage = error;
        // A storage can also throw 'unavailable'. Defer the undo only if the cluster is unreachable.
        if (isUnavailable(error)) await catchUp().catch(() => {});
        if (isUnavailable(error) && outage) {
          if (isRetry) return;
          db.updateUndo(seq, `${deferredPrefix}${upid}`, args);
          note('deferred an undo');
          tell.deferred();
          continue;
        }
        note('not reverted');
        if (error instanceof UndoSkipped) tell.skipped(error);
        else tell.failed(error);
      }
      db.removeUndo(seq);
    }
    tell.end();
  }

  /** Runs a single undo step. Rejects if the step is unknown or fails. */
  async run(
    undo: UndoRecord,
    context: UndoContext = { interrupted: false, catchUp: () => this.cluster.catchUp(), remember: () => {} },
  ): Promise<void> {
    if (!this.has(undo.name)) await this.defineMore?.();
    const act = this.undos.get(undo.name);
    if (!act)
      throw new RyokanError(
        'failed',
        msg`[task.undoUnknown] this version of Ryokan does not know the change`,
      );
    await act(undo.args, context);
  }
}

/** Returns in-memory undo records, for running tasks without a node database. */
export function undoRecords(records: readonly UndoRecord[]): UndoRecords {
  let left = records.map((record, seq) => ({ ...record, seq, deferred: false }));
  return {
    newestUndo: () => left.findLast(({ deferred }) => !deferred),
    removeUndo: (seq) => {
      left = left.filter((record) => record.seq !== seq);
    },
    updateUndo: (seq, upid, args) => {
      const deferred = upid.startsWith(deferredPrefix);
      left = left.map((record) => (record.seq === seq ? { ...record, args, deferred } : record));
    },
  };
}

/** Returns the argument `key` of an undo step as a string. */
export function textArg(args: UndoArgs, key: string): string {
  return String(args[key] ?? '');
}
