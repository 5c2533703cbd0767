/** The ledger lists the findings that are on record as open. Comparing it with the present ones yields the changes. */
import type { Subject } from '../host/health-check.ts';
import type { MergedFinding } from './merge.ts';
import { rankOf, type Severity } from './results.ts';

/** Has no text, so that the ledger of a large cluster fits into one document. */
export interface OpenFinding {
  readonly check: string;
  /** The highest severity so far. It is lowered once a critical finding has been a warning for an hour. */
  readonly severity: Severity;
  readonly since: number;
  /** The highest severity that a notification has reported. Absent if the finding has always been muted. */
  readonly notified?: Severity | undefined;
  /** The magnitude when the finding was last recorded as new or worse. */
  readonly magnitude?: number | undefined;
  /** For a finding with a common cause, the number of nodes that its announcement covers. */
  readonly nodeCount?: number | undefined;
  readonly node?: string | undefined;
  readonly seenBy?: string | undefined;
  readonly subject?: Subject | undefined;
}

export type Ledger = Readonly<Record<string, OpenFinding>>;

export interface Observation {
  readonly findings: readonly MergedFinding[];
  /** Returns whether the check of an open finding has run completely, so that its absence proves something. */
  isChecked(open: OpenFinding, id: string): boolean;
  readonly now: number;
  /** Skips the delays, because an administrator has asked for the present state. */
  readonly isImmediate: boolean;
}

export interface Changes {
  readonly ledger: Ledger;
  /** New or more severe findings, for the history. */
  readonly opened: readonly MergedFinding[];
  /** Findings to notify of. They include those whose mute has expired before any notification. */
  readonly toNotify: readonly MergedFinding[];
  readonly resolved: readonly (OpenFinding & { readonly id: string; readonly time: number })[];
  /** Since when each open finding, or its critical state, has been absent. Pass it to the next call. */
  readonly absentSince: ReadonlyMap<string, number>;
}

/** Delay in seconds before a state is recorded, so that a reboot or a borderline value stays quiet. */
const delays = { danger: 0, warning: 100, unknown: 280, resolved: 280, lowered: 3600 } as const;

/** The factor keeps a steadily growing count from notifying more than a few times. */
const hasGrown = (before: number | undefined, now = 0): boolean =>
  before !== undefined && now >= Math.max(4 * before, before + 10);

/** Nodes notice the same failure of a storage at different times, but within this many seconds. */
const sameCauseSeconds = 600;

/** Without this rule, a storage that one node has long been missing could fail on all others in silence. */
function spreadOf(open: OpenFinding | undefined, found: MergedFinding, now: number) {
  const count = found.subject ? found.nodes?.length : undefined;
  if (!count || !open?.nodeCount || now - open.since < sameCauseSeconds)
    return { nodeCount: count, hasSpread: false };
  const hasSpread = count >= 2 * open.nodeCount && found['muted-until'] === undefined;
  return { nodeCount: hasSpread ? count : open.nodeCount, hasSpread };
}

export function compareWithLedger(
  before: Ledger,
  wasAbsentSince: ReadonlyMap<string, number>,
  { findings, isChecked, now, isImmediate }: Observation,
): Changes {
  const ledger = new Map(Object.entries(before).filter(([, open]) => typeof open?.check === 'string'));
  // A time in the future comes from a clock that was ahead, and must not hold a change back.
  const hasLasted = (since: number, seconds: number) => isImmediate || Math.abs(now - since) >= seconds;
  const [opened, toNotify]: [MergedFinding[], MergedFinding[]] = [[], []];
  const present = new Set<string>();
  const absentSince = new Map<string, number>();
  /** Forgets a critical state that has ended, so that its return notifies again. */
  const lowered = (
    open: OpenFinding | undefined,
    { id, severity }: MergedFinding,
  ): OpenFinding | undefined => {
    if (open?.severity !== 'danger' || severity !== 'warning' || !isChecked(open, id)) return open;
    // The ID of a finding has no spaces.
    const key = `danger ${id}`;
    const time = wasAbsentSince.get(key) ?? now;
    if (hasLasted(time, delays.lowered))
      return { ...open, severity, notified: open.notified === 'danger' ? severity : open.notified };
    absentSince.set(key, time);
    return open;
  };
  for (const found of findings) {
    const { id, check, severity, since, node, seenBy, subject } = found;
    if (severity === 'info') continue;
    present.add(id);
    const open = lowered(ledger.get(id), found);
    if (!open && !hasLasted(since, delays[severity] ?? 0)) continue;
    const isWorse = rankOf(severity) > rankOf(open?.severity ?? 'info');
    const isMuted = found['muted-until'] !== undefined;
    const { nodeCount, hasSpread } = spreadOf(open, found, now);
    const isMuchWorse = hasSpread || (!isMuted && hasGrown(open?.magnitude, found.magnitude));
    const notifies = !isMuted && rankOf(severity) > rankOf(open?.notified ?? 'info');
    if (isWorse || isMuchWorse) opened.push(open ? { ...found, since: now } : found);
    if (notifies || isMuchWorse) toNotify.push(found);
    ledger.set(id, {
      check,
      severity: open && !isWorse ? open.severity : severity,
      since: open?.since ?? since,
      notified: notifies ? severity : open?.notified,
      magnitude: notifies || isMuchWorse ? found.magnitude : (open?.magnitude ?? found.magnitude),
      nodeCount,
      node,
      seenBy,
      subject,
    });
  }
  const resolved: Changes['resolved'][number][] = [];
  for (const [id, open] of ledger) {
    if (present.has(id) || !isChecked(open, id)) continue;
    const time = wasAbsentSince.get(id) ?? now;
    if (hasLasted(time, delays.resolved)) {
      ledger.delete(id);
      resolved.push({ ...open, id, time });
    } else absentSince.set(id, time);
  }
  return { ledger: Object.fromEntries(ledger), opened, toNotify, resolved, absentSince };
}
