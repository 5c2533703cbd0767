/**
 * How other modules read the results of the health checks. The daemon provides it as `services.health`.
 * For the age of a guest's backups, see `protectionOf` in backup/check/protection/protection.ts.
 */
import type { Finding, Subject } from './health-check.ts';

export interface ReportedFinding extends Finding {
  /** Unique in the cluster: `NODE:ID` for a finding of a node, and the plain ID for one of the cluster. */
  readonly id: string;
  /** ID of the check. */
  readonly check: string;
  /** The node that reports it. Absent for a finding of the cluster. */
  readonly node?: string;
  /** The affected nodes of a finding with a common cause. */
  readonly nodes?: string[];
  /** When it was first seen, in seconds since the epoch. */
  readonly since: number;
  /** When its mute expires, in seconds since the epoch. Absent if it is not muted. */
  readonly 'muted-until'?: number;
}

/** A finding appeared, became more severe (also `new`), or was resolved. Severity `info` is not recorded. */
export interface FindingEvent
  extends Pick<ReportedFinding, 'id' | 'check' | 'node' | 'severity' | 'subject'> {
  /** Seconds since the epoch. */
  readonly time: number;
  readonly change: 'new' | 'resolved';
  readonly text: string;
  readonly texts?: Finding['texts'];
}

export interface HistoryFilter {
  /** Inclusive limits, in seconds since the epoch. */
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  readonly subject?: Subject | undefined;
  readonly limit?: number | undefined;
}

/** Nothing here checks permissions: findings need Sys.Audit on `/`, or VM.Audit if the subject is a guest. */
export interface HealthReader {
  /** Returns the current findings of the whole cluster, muted ones included. Reads only a cache. */
  findings(): readonly ReportedFinding[];
  /** Returns the events that this node recorded, newest first. Each event is recorded by exactly one node. */
  localHistory(filter?: HistoryFilter): Promise<FindingEvent[]>;
  /** Returns the events of all nodes that answer, newest first. */
  history(filter?: HistoryFilter): Promise<FindingEvent[]>;
}
