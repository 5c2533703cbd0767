/** The updates of a standby job in the job history. An update is recorded when it ends, under that time. */
import type { ConfigStore } from '../config-store/store.ts';
import { type HistoryServices, type NodeRecord, recordRun, recordsByNode } from '../tasks/jobs/history.ts';
import { isInFuture } from '../util/future-time.ts';
import type { StandbyJobConfig } from './job.ts';

export interface UpdateRecord extends NodeRecord {
  readonly status: 'ok' | 'failed';
  /** When the source could last be listed, in seconds since the epoch. */
  readonly contact?: number | undefined;
  /** The source could not be listed, or lacks the backups of the selected guests. */
  readonly isSilent?: boolean;
}

/** Includes the updates on a node that the job has left, unless that node's clock was ahead. */
export function lastUpdate(store: ConfigStore, job: StandbyJobConfig): UpdateRecord | undefined {
  return [...recordsByNode<UpdateRecord>(store, job.section)]
    .flatMap(([node, records]) =>
      records.filter(({ time }) => node === job.node || !isInFuture(time * 1000, Date.now())),
    )
    .sort((a, b) => b.time - a.time)[0];
}

export function recordUpdate(
  services: HistoryServices,
  job: StandbyJobConfig,
  result: Omit<UpdateRecord, 'guests'>,
): Promise<void> {
  const contact = result.contact ?? lastUpdate(services.store, job)?.contact;
  const record: UpdateRecord = { ...result, guests: {}, contact };
  return recordRun(services, job.section, record);
}
