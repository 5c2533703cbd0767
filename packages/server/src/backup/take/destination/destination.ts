/** The place that receives the backups of one run. The run itself does not know which kind it is. */
import type { TaskContext } from '../../../tasks/task.ts';
import type { GuestResult } from '../../core/guest-result.ts';
import type { BackupGuest } from '../../core/job-selection.ts';
import type { WriteRequest } from '../../core/strategy.ts';

export interface CreatedBackup extends Pick<GuestResult, 'size' | 'volid'> {
  /** Path of the backup, or its name on a storage without local files. */
  readonly target: string;
}

/** The methods are listed in the order in which a run calls them. */
export interface Destination {
  /** The storage ID, `dumpdir` or `stdout`. */
  readonly name: string;
  /** False if another node cannot back up a guest that has been migrated there. */
  readonly isUsableOnOtherNodes: boolean;

  /** Keeps a removable disk from being unmounted until `close`. */
  open?(): Promise<void>;
  /**
   * Frees the space of removed and failed backups. Runs before the first guest, and after one that did not fit. With
   * `guests`, it may do nothing if these fit anyway.
   */
  freeSpace?(task: TaskContext, guests?: readonly BackupGuest[]): Promise<void>;

  /** Throws if another backup of the guest would exceed a limit. */
  assertBelowLimits?(guest: BackupGuest, signal: AbortSignal): Promise<void>;
  /** Predicts the `target` of a backup that begins at `begin`. */
  plan(
    guest: BackupGuest,
    begin: Date,
  ): Promise<{ readonly target: string; readonly isDeduplicated: boolean }>;
  /** Throws if nothing can be written. Runs before the guest is locked or shut down. */
  prepare?(guest: BackupGuest, task: TaskContext): Promise<void>;
  /** Runs while the guest is locked. Returns an ID of the backup for `complete` and `prune`. */
  write(request: WriteRequest, task: TaskContext): Promise<string>;
  /** Sets the notes and the protection. Throws if the backup is unusable. */
  complete(
    guest: BackupGuest & { readonly name: string },
    id: string,
    task: TaskContext,
  ): Promise<CreatedBackup>;
  prune?(guest: BackupGuest, id: string, task: TaskContext): Promise<void>;
  /** Prunes the job's backups on the storage that it has moved from. Runs only after a backup of all volumes. */
  pruneFormer?(guest: BackupGuest, id: string, task: TaskContext): Promise<void>;
  /** Stores the log of a backup that is not an archive. */
  saveLog?(volid: string, text: string): Promise<void>;
  /** Adds a success or a failure to the backup state of the guest. Never rejects. */
  record?(result: GuestResult, task: TaskContext): Promise<void>;

  /** Runs after the last guest. */
  finish?(task: TaskContext): Promise<void>;
  /** May be called twice, and may be followed by another `open`. */
  close?(): Promise<void>;
}
