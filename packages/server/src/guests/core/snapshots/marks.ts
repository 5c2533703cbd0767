/**
 * Records why a snapshot may be removed automatically: a job created it, or the user gave it an expiry.
 *
 *     [special:snapshots]
 *     snap-before-update: snaptime=1767225600,expire=1767830400
 *
 * The marks are not stored in the snapshot's own section, because its keys are copied into the current config in a
 * rollback or clone. The list can outlast a snapshot, so a mark applies only to the snapshot with its `snaptime`.
 */
import { ParameterError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestConfigFile } from '../config/config-file.ts';

export interface SnapshotMark {
  /** ID of the job that created the snapshot. */
  readonly job?: string;
  /** Distinguishes that job from earlier and later ones with the same ID. */
  readonly uid?: string;
  /** Seconds since the epoch. */
  readonly expire?: number;
}

/** The prefix keeps a snapshot named `description` or `env` from being parsed as that option. */
const keyOf = (name: string): string => `snap-${name}`;

/** Returns an empty mark if the stored one is missing, damaged or that of an earlier snapshot with this name. */
export function markOf(file: GuestConfigFile, name: string): SnapshotMark {
  const members = (file.special.snapshots?.[keyOf(name)] ?? '').split(',');
  const [snaptime, job, uid, expire = ''] = ['snaptime=', 'job=', 'uid=', 'expire='].map((prefix) =>
    members.find((member) => member.startsWith(prefix))?.slice(prefix.length),
  );
  if (snaptime === undefined || snaptime !== file.snapshots[name]?.snaptime) return {};
  if (job && uid) return { job, uid };
  return /^[1-9]\d*$/.test(expire) ? { expire: Number(expire) } : {};
}

/** Replaces the mark of a snapshot, and drops those of snapshots that no longer exist. */
export function withMark(file: GuestConfigFile, name: string, mark: SnapshotMark = {}): GuestConfigFile {
  const { snapshots: stored = {}, ...special } = file.special;
  const others = new Set(Object.keys(file.snapshots).map(keyOf));
  others.delete(keyOf(name));
  const lines = Object.entries(stored).filter(([key]) => others.has(key));
  const members = Object.entries({ snaptime: file.snapshots[name]?.snaptime, ...mark });
  if (members.length > 1) lines.push([keyOf(name), members.map((member) => member.join('=')).join(',')]);
  return {
    ...file,
    special: lines.length === 0 ? special : { ...special, snapshots: Object.fromEntries(lines) },
  };
}

/** Applies the job renames of a cluster join to the text of a guest config. */
export const renameJobsInMarks = (text: string, renames: ReadonlyMap<string, string>): string =>
  text.replace(
    /^(snap-[\w-]+: snaptime=\d+,job=)([^,\n]+)/gm,
    (_line, start: string, id: string) => `${start}${renames.get(id) ?? id}`,
  );

const unitSeconds: Readonly<Record<string, number>> = { h: 3600, d: 86_400, w: 604_800 };

/** Converts the API parameter `expire`. Throws 'parameter' if it is malformed or in the past. */
export function expiryMark(text = 'never', nowMs = Date.now()): SnapshotMark {
  if (text === 'never' || text === '0') return {};
  if (!/^(?:\d{1,10}|\d{1,4}[hdw])$/.test(text))
    throw new ParameterError({
      expire: msg`[snapshot.expiryInvalid] '${text}' is not a valid expiry. Specify a duration such as 12h, 7d or 4w, seconds since the epoch, or never`,
    });
  const now = Math.floor(nowMs / 1000);
  const unit = unitSeconds[text.slice(-1)];
  const expire = unit === undefined ? Number(text) : now + Number.parseInt(text, 10) * unit;
  if (expire > now) return { expire };
  throw new ParameterError({
    expire: msg`[snapshot.expiryInPast] this time is in the past. Specify a duration such as 12h, 7d or 4w`,
  });
}
