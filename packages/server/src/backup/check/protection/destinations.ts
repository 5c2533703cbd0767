/** Judges each storage that receives the backups of a guest, so that a success on one does not hide another. */
import { type Section, sectionValue } from '../../../config-store/documents/section-document.ts';
import type { BackupRecord } from '../../core/guest-state.ts';
import { defaultStorage } from '../../core/run-plan.ts';
import type { CheckedBackupState } from '../../keep/backup-inventory.ts';
import type { BackupSchedule } from './schedule.ts';

export interface DestinationStatus {
  readonly storage: string;
  readonly problem: 'failed' | 'missing' | 'damaged' | 'misdated' | 'overdue' | undefined;
  /** The last attempt, if it failed. */
  readonly failure: BackupRecord | undefined;
  /** Time of the newest usable backup in seconds since the epoch. 0 if none is left, undefined if none was made. */
  readonly newest: number | undefined;
  /** Volume ID of a damaged backup that is newer than all usable ones. */
  readonly damaged: string | undefined;
  /** True if the storage could not be listed. `newest` is then the recorded time. */
  readonly isUnlisted: boolean;
  /** Whether one disk failure would destroy both the guest and these backups. Undefined if unknown. */
  readonly sharesDisk: boolean | undefined;
}

/** Returns a row for each storage of the guest's jobs, those with a failed attempt first. */
export function destinationsOf(
  state: CheckedBackupState,
  jobs: readonly Section[],
  schedule: BackupSchedule,
): DestinationStatus[] {
  const targets = jobs.map((job) => storagesOf(job, state.defaultStorage));
  return [...new Set(targets.flat())]
    .map((storage) => {
      const { failure, storedAt, sharesDisk } = state.destinations?.[storage] ?? {};
      const { newest = storedAt, damaged, isUnlisted = false } = state.listed?.[storage] ?? {};
      const row = { storage, failure, newest, damaged, isUnlisted, sharesDisk };
      const own = jobs.filter((_, index) => targets[index]?.includes(storage));
      return { ...row, problem: problemOf(row, own, schedule) };
    })
    .sort((a, b) => Number(!a.failure) - Number(!b.failure));
}

function problemOf(
  { failure, newest, damaged }: Omit<DestinationStatus, 'problem'>,
  jobs: readonly Section[],
  schedule: BackupSchedule,
): DestinationStatus['problem'] {
  if (failure) return 'failed';
  if (newest === undefined) return undefined;
  if (newest === 0) return 'missing';
  if (damaged !== undefined) return 'damaged';
  if (schedule.isMisdated(newest * 1000)) return 'misdated';
  return schedule.isOverdue(jobs, newest * 1000) ? 'overdue' : undefined;
}

/** Returns the storages that receive the backups of a job and their copies. */
function storagesOf(job: Section, nodeDefault: string | undefined): string[] {
  if (sectionValue(job, 'dumpdir')) return [];
  const storage = sectionValue(job, 'storage') ?? nodeDefault ?? defaultStorage();
  return [storage, sectionValue(job, 'copy-to')].flatMap((name) => name ?? []);
}
