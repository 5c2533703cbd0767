/** An operation on the node, together with the changes that it is allowed and required to make. */
import type { Verb } from '../../support/node/api-session.ts';
import type { Parameters } from '../../support/node/http-client.ts';
import type { FaultKind } from './faults/injector.ts';
import type {
  Backup,
  BackupData,
  BackupStorage,
  Content,
  Guest,
  GuestData,
  Retention,
  TrashEntry,
} from './model.ts';
import type { Outcome } from './node-client.ts';

export interface GuestChange {
  readonly vmid: number;
  /**
   * Returns the data of the guest after the action, or undefined if the guest is destroyed. `found` is the actual
   * guest, for the cases in which more than one result is correct.
   */
  expected(found: Guest | undefined): GuestData | undefined;
  /** The guest must get a uid that was never used, or may get any uid. By default, the uid must not change. */
  readonly uid?: 'new' | 'any';
  /** Volumes that the action deletes if it takes effect. All others must stay on their storage. */
  readonly deletes?: readonly string[];
  /** A volume that is not listed as unused afterwards belongs to the guest's snapshots, if it has any. */
  readonly leavesToSnapshots?: boolean;
  /** Detached volumes may be attached again. */
  readonly reattaches?: boolean;
  /** The guest is replaced as a whole, with its snapshots. */
  readonly overwrites?: boolean;
  /** Describes the settings that are wrong if the action has taken effect. */
  settings?(found: Guest): string[];
  /** Returns the unused disks that the guest gains, with the content that they must have. */
  detaches?(found: Guest): (readonly [volid: string, content: Content])[];
}

export interface TrashChange {
  /** The kind of entry that the action adds for its guest. */
  readonly adds?: TrashEntry['kind'];
  /** The action may have nothing to keep. */
  readonly isOptional?: boolean;
  /** ID of the entry that the action restores. */
  readonly restores?: string;
  /** ID of the entry that the action deletes. */
  readonly deletes?: string;
}

export interface BackupChange {
  /** Returns what a new backup must contain, or undefined if the action may not create it. */
  creates?(storage: BackupStorage, name: string): BackupData | undefined;
  /** Describes the backups that a successful action should have created, but did not. */
  missing?(created: readonly Backup[]): string[];
  /** The retention rules that the action applies after creating backups. */
  retention?(created: readonly Backup[]): Retention[];
  /** Volume ID of a backup that the action removes. */
  readonly removes?: string;
}

/**
 * An action that reports success must have made all of its changes. After a failure, the guest must be completely
 * in the old or the new state, and each backup that exists must be complete.
 */
export interface Action {
  /** The kind of step, for the statistics. */
  readonly kind: string;
  readonly description: string;
  run(): Promise<Outcome>;
  /** The request whose dry run must name what `run` deletes or moves to the trash. */
  readonly request?: readonly [verb: Verb, path: string, parameters: Parameters];
  /** The faults that may be injected. Without a fault, the action must succeed. */
  readonly faults?: readonly FaultKind[];
  /** Set if the step has filled the backup file system and the action needs space there. It may then fail. */
  readonly lacksSpace?: boolean;
  /** Runs after a failure, for a deletion that may legitimately stop halfway. */
  retry?(): Promise<unknown>;
  readonly guest?: GuestChange;
  readonly backups?: BackupChange;
  readonly trash?: TrashChange;
}
