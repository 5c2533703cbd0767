/** The part of a dry run's report that tells the user what a request would destroy or disrupt. */
import type { ErrorBody } from '../error-body.ts';
import type { TextsByProperty } from '../text.ts';

/** In the order in which clients list them. */
export const consequenceActions = ['delete', 'overwrite', 'break', 'pause', 'trash'] as const;
export type ConsequenceAction = (typeof consequenceActions)[number];

export type ConsequenceKind =
  | 'guest'
  | 'volume'
  | 'snapshot'
  | 'backup'
  | 'storage'
  | 'job'
  | 'user'
  | 'token'
  | 'group'
  | 'role'
  | 'pool'
  | 'permission'
  | 'setting';

export interface ConsequenceFacts {
  /** `delete` and `overwrite` are final. `break` means that the object remains but stops working. */
  readonly action: ConsequenceAction;
  readonly kind: ConsequenceKind;
  /** The ID by which the API knows the object, such as a VMID or a volume ID. */
  readonly id: string;
  /** The guest that the object belongs to. */
  readonly vmid?: number | undefined;
  /** Creation time of a backup or snapshot, in seconds since the epoch. */
  readonly ctime?: number | undefined;
  /** Size in bytes. */
  readonly size?: number | undefined;
  /** Expected length of a pause. */
  readonly seconds?: number | undefined;
}

export interface Consequence extends ConsequenceFacts {
  /** The object as a user knows it, such as `CT 101 (db)`. */
  readonly name: string;
  /** The reason, or what exactly happens. */
  readonly detail?: string;
  readonly texts?: TextsByProperty;
}

/** The fields of a `dry-run=1` response that a confirmation shows. */
export interface ConsequenceReport {
  readonly blocked: readonly ErrorBody[];
  /** Absent if a node of the previous release responds, which lacks the flag `consequences`. */
  readonly consequences?: readonly Consequence[];
  /** For each action, the number of further objects, which the caller may not see. */
  readonly unnamed?: Readonly<Partial<Record<ConsequenceAction, number>>>;
}

export interface ConsequenceGroup {
  readonly action: ConsequenceAction;
  readonly items: readonly Consequence[];
  readonly unnamed: number;
}

/** Merges the reports of the requests of one confirmation, and omits the actions that do not occur. */
export function groupConsequences(reports: readonly ConsequenceReport[]): ConsequenceGroup[] {
  const all = reports.flatMap((report) => report.consequences ?? []);
  const unique = [...new Map(all.map((item) => [JSON.stringify(item), item])).values()];
  return consequenceActions
    .map((action) => ({
      action,
      items: unique.filter((item) => item.action === action),
      unnamed: reports.reduce((sum, report) => sum + (report.unnamed?.[action] ?? 0), 0),
    }))
    .filter(({ items, unnamed }) => items.length + unnamed > 0);
}

/** Returns true if the request does something that its user is unlikely to expect, and should confirm. */
export const isSurprising = (groups: readonly ConsequenceGroup[]): boolean =>
  groups.some(
    ({ action, items }) =>
      action === 'break' ||
      action === 'pause' ||
      // Snapshots are expected to follow their guest or disks to the trash.
      (action === 'delete' &&
        items.some(({ kind }) => kind === 'snapshot') &&
        groups.some((other) => other.action === 'trash')) ||
      // The detail of such an object says why it skips the trash, or that it is not the one in the backup.
      (action !== 'trash' && items.some(({ kind, detail }) => kind !== 'snapshot' && detail !== undefined)),
  );
