/**
 * Decides which backups to keep, using the retention rules of Proxmox VE. The rules apply in a fixed order.
 * Each rule considers only the backups that earlier rules have not kept. A period, such as a day or week,
 * does not use up a rule's count if the period has no backup or an earlier rule already covers it.
 */

export type Mark = 'keep' | 'remove' | 'protected' | 'renamed';

/** The retention that a new job or storage starts with when Ryokan sets it up. */
export const proposedRetention = { 'keep-daily': '7', 'keep-weekly': '4', 'keep-monthly': '6' } as const;

export const proposedRetentionText = Object.entries(proposedRetention)
  .map((rule) => rule.join('='))
  .join(',');

/** Number of backups that each rule keeps. If no rule is set, all backups are kept. */
export interface Retention {
  readonly 'keep-all'?: boolean | undefined;
  readonly 'keep-last'?: number | undefined;
  readonly 'keep-hourly'?: number | undefined;
  readonly 'keep-daily'?: number | undefined;
  readonly 'keep-weekly'?: number | undefined;
  readonly 'keep-monthly'?: number | undefined;
  readonly 'keep-yearly'?: number | undefined;
}

export interface RetentionCandidate {
  readonly volid: string;
  /** Undefined if the file name does not identify the guest. Such files are never removed. */
  readonly type?: 'qemu' | 'lxc' | undefined;
  readonly vmid?: number | undefined;
  /** Distinguishes guests that have used the same VMID. The rules apply to each of them separately. */
  readonly owner?: string | undefined;
  /** Seconds since the epoch. */
  readonly ctime: number;
  readonly protected?: boolean | undefined;
  /** Users rename an archive in order to keep it, so it is neither removed nor counted. */
  readonly renamed?: boolean | undefined;
  /** A backup that is known to be damaged never takes the place of another one. */
  readonly damaged?: boolean | undefined;
}

type Rule = readonly [key: Exclude<keyof Retention, 'keep-all'>, period: (time: Date) => string];

const day = (time: Date) => `${time.getFullYear()}-${time.getMonth()}-${time.getDate()}`;

/** Retention rules in the order in which they apply. Periods use the time zone of the node. */
const rules: readonly Rule[] = [
  ['keep-last', (time) => String(time.getTime())],
  ['keep-hourly', (time) => `${day(time)}-${time.getHours()}`],
  ['keep-daily', day],
  ['keep-weekly', isoWeek],
  ['keep-monthly', (time) => `${time.getFullYear()}-${time.getMonth()}`],
  ['keep-yearly', (time) => String(time.getFullYear())],
];

/**
 * Returns the ISO week of `time`. An ISO week starts on Monday and belongs to the year that contains its
 * Thursday.
 */
function isoWeek(time: Date): string {
  const thursday = new Date(
    time.getFullYear(),
    time.getMonth(),
    time.getDate() + 3 - ((time.getDay() + 6) % 7),
  );
  const firstOfJanuary = new Date(thursday.getFullYear(), 0, 1);
  const days = Math.round((thursday.getTime() - firstOfJanuary.getTime()) / 86_400_000);
  return `${thursday.getFullYear()}-${Math.floor(days / 7) + 1}`;
}

export function keepsAll(retention: Retention): boolean {
  return retention['keep-all'] === true || rules.every(([key]) => !retention[key]);
}

/** Returns the retention decision for each backup, in the same order as `backups`. */
export function markBackups(backups: readonly RetentionCandidate[], retention: Retention): Mark[] {
  const marks = new Map<RetentionCandidate, Mark>();
  const groups = new Map<string, RetentionCandidate[]>();
  for (const backup of backups) {
    const { type, vmid, owner = '' } = backup;
    const guest = `${type} ${vmid} ${owner}`;
    if (type === undefined || vmid === undefined || backup.renamed) marks.set(backup, 'renamed');
    else if (backup.protected) marks.set(backup, 'protected');
    else groups.set(guest, [...(groups.get(guest) ?? []), backup]);
  }
  for (const group of groups.values()) {
    if (keepsAll(retention)) for (const backup of group) marks.set(backup, 'keep');
    else markGuest(group, retention, marks);
  }
  return backups.map((backup) => marks.get(backup) ?? 'remove');
}

/**
 * Applies the rules to the intact backups alone. A damaged backup expires as if it were intact, because some of its
 * files may still be of use. While the newest backup is damaged, all are kept: the older ones may share the damage.
 */
function markGuest(
  group: readonly RetentionCandidate[],
  retention: Retention,
  marks: Map<RetentionCandidate, Mark>,
): void {
  const intact = group.filter(({ damaged }) => !damaged);
  markGroup(intact, retention, marks);
  if (intact.length === group.length) return;
  const withDamaged = new Map<RetentionCandidate, Mark>();
  markGroup(group, retention, withDamaged);
  const isNewestDamaged = group.reduce((a, b) => (b.ctime > a.ctime ? b : a)).damaged;
  for (const backup of group)
    if (isNewestDamaged || (backup.damaged && withDamaged.get(backup) === 'keep')) marks.set(backup, 'keep');
}

function markGroup(
  group: readonly RetentionCandidate[],
  retention: Retention,
  marks: Map<RetentionCandidate, Mark>,
): void {
  const newestFirst = [...group].sort((a, b) => b.ctime - a.ctime);
  for (const [key, periodOf] of rules) {
    const count = retention[key] ?? 0;
    if (count === 0) continue;
    const period = (backup: RetentionCandidate) => periodOf(new Date(backup.ctime * 1000));
    const covered = new Set(newestFirst.filter((backup) => marks.get(backup) === 'keep').map(period));
    const chosen = new Set<string>();
    for (const backup of newestFirst) {
      const backupPeriod = period(backup);
      if (marks.has(backup) || covered.has(backupPeriod)) continue;
      if (chosen.has(backupPeriod)) marks.set(backup, 'remove');
      else if (chosen.size >= count) break;
      else {
        chosen.add(backupPeriod);
        marks.set(backup, 'keep');
      }
    }
  }
}

/**
 * Simulates one backup every `hours` hours for `days` days, pruning after each backup. Returns the times of
 * the remaining backups in ms since the epoch, newest first.
 */
export function simulateRetention(retention: Retention, hours: number, days: number, now: number): number[] {
  const intervalMs = hours * 3600_000;
  let present: RetentionCandidate[] = [];
  for (let time = now - Math.floor((days * 24) / hours) * intervalMs; time <= now; time += intervalMs) {
    const newBackup: RetentionCandidate = {
      volid: String(time),
      type: 'qemu',
      vmid: 100,
      ctime: Math.floor(time / 1000),
    };
    present = [newBackup, ...present];
    const marks = markBackups(present, retention);
    present = present.filter((_, index) => marks[index] !== 'remove');
  }
  return present.map(({ ctime }) => ctime * 1000);
}
