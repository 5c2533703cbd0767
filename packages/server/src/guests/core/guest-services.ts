/** The subset of `Services` that the guest layer depends on. */

import type { AnyText } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { Logger } from '../../host/log.ts';
import type { NodeSettings } from '../../host/node-settings.ts';
import type { DataPaths } from '../../host/paths.ts';
import type { StorageManager } from '../../storage/core/manager.ts';
import type { SetAsideRecord } from '../../storage/deletion/set-aside-records.ts';
import type { Locks } from '../../tasks/locks.ts';
import type { TaskContext } from '../../tasks/task.ts';

export interface GuestServices {
  readonly settings: Pick<NodeSettings, 'node' | 'port' | 'controlGroup' | 'watchdog'>;
  readonly paths: DataPaths;
  readonly store: ConfigStore;
  readonly storage: StorageManager;
  readonly locks: Locks;
  readonly log: Logger;
  /**
   * Runs under the guest lock before every start, except when the start is for an incoming migration.
   * Replication uses this hook to promote the guest's replica. If it rejects, the start is canceled.
   */
  beforeStart(vmid: number, context: ChangeContext): Promise<void>;
  /** Returns why autostart and HA must not start a guest of this node yet. Paired sites use this hook after a boot. */
  startHold?(vmid: number): AnyText | undefined;
  /**
   * Runs during guest removal, after the volumes are deleted and before the config is deleted. Replication
   * uses this hook to request the removal of the guest's replicas.
   */
  beforeConfigRemoval(vmid: number, author: string): Promise<void>;
  /**
   * Runs before a start, a hotplug or a live move lets a guest write to a disk. The disk must be in the config, pending,
   * or the `moveTarget`. HA uses this hook to choose how the guest is fenced. If it rejects, the disk must not be used.
   */
  beforeAttach?(vmid: number): Promise<void>;
  /** Runs before the guest lock is released, and never rejects. Quotas use this hook to end reservations. */
  beforeUnlock?(vmid: number): Promise<void>;
  /** Runs under the guest lock before a rollback or a differential restore changes the volumes. It can reject to cancel that. */
  beforeRollback?(vmid: number): Promise<void>;
  /** Runs under the guest lock once a rollback has ended an unfinished restore, whose backup may then be pruned. */
  afterRestoreRolledBack?(vmid: number): Promise<void>;
  /**
   * Runs under the guest lock before a restore replaces the config and volumes of `guest`. Replication uses this
   * hook to keep the replicas of lost disks.
   */
  beforeRestore?(
    vmid: number,
    guest: SetAsideRecord['guest'],
    task: Pick<TaskContext, 'warn'>,
  ): Promise<void>;
}

/** Logging and undo registration for a change. `TaskContext` implements this interface. */
export interface ChangeContext {
  /** The user and the task, for the entries of the trash. */
  readonly user?: string;
  readonly upid?: string;
  /** True if the request deletes disks at once. */
  readonly bypassesTrash?: boolean | undefined;
  readonly log: (line: AnyText) => void;
  readonly warn: (line: AnyText) => void;
  undo(name: string, args: Readonly<Record<string, string | number>>): void;
  /** Reports progress as a fraction from 0 to 1. */
  progress?(fraction: number, note?: AnyText): void;
  /** Commits the changes made so far by discarding the undos registered up to this point. */
  keep?(): void;
  readonly signal: AbortSignal;
}
