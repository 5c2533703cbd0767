/** Health check for the backups of all guests: their age, whether they still exist, and where they are. */

import { type AnyText, msg, textIn } from '@ryokan/api/text.ts';
import { userCfg } from '../../../access/access-documents.ts';
import { withPreloadedGuests } from '../../../config-store/preloaded.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { hasStandbyMark } from '../../../guests/core/config/standby-mark.ts';
import { backupStatePath } from '../../../guests/core/guest-store.ts';
import { guestName } from '../../../guests/guest-name.ts';
import { type Finding, finding, type HealthCheck } from '../../../host/health-check.ts';
import { storageConfigPath } from '../../../storage/core/config/storage-config.ts';
import { jobs } from '../../../tasks/jobs/jobs.ts';
import type { TaskRow } from '../../../tasks/tasks.ts';
import { readableTime } from '../../../util/readable-time.ts';
import { TimeSlices } from '../../../util/time-slices.ts';
import { backupState } from '../../core/guest-state.ts';
import { isSelftestGuest, jobSectionType } from '../../core/job-selection.ts';
import type { BackupInventory, CheckedBackupState } from '../../keep/backup-inventory.ts';
import { type CheckedGuest, type Protection, protectionOf } from '../protection/protection.ts';
import { BackupSchedule } from '../protection/schedule.ts';
import { damageRemedy, destinationFindings, remedy, unlistedStorageFindings } from './destinations.ts';
import { diskCoverageReader, missingDiskFindings } from './disks.ts';
import { jobStorageFindings } from './job-storages.ts';
import { type DefaultJobRemedy, sameDiskFindings } from './same-disk.ts';

const inventoryTimeoutMs = 120_000;
/** Tasks that remove a backup or find it damaged. They leave the recorded state of the guest as it is. */
const inventoryTasks = new Set(['imgdel', 'vzverify', 'storageupkeep']);

export const backupsCheck = (
  store: ConfigStore,
  guests: () => Iterable<CheckedGuest>,
  inventory: Pick<BackupInventory, 'statesOf'>,
  nowMs: () => number = Date.now,
  recentTasks: () => readonly Pick<TaskRow, 'upid' | 'type' | 'endtime'>[] = () => [],
  defaultJobRemedy?: DefaultJobRemedy,
): HealthCheck => {
  const coverageOf = diskCoverageReader();
  const endedTasks = () =>
    recentTasks()
      .filter(({ type, endtime }) => inventoryTasks.has(type) && endtime !== undefined)
      .map(({ upid }) => upid);
  let knownTasks: readonly string[] = [];
  let notBeforeMs = 0;
  return {
    id: 'backups',
    scope: 'cluster',
    intervalMs: 10 * 60_000,
    inputs() {
      const view = withPreloadedGuests(store);
      return JSON.stringify([
        jobs(store, jobSectionType),
        store.get(storageConfigPath)?.revision,
        // A job can select the guests of a pool.
        store.get(userCfg)?.revision,
        endedTasks(),
        coverageOf(guests(), view),
        [...guests()].map(({ vmid, node, tags, template, lock }) => [
          ...[vmid, node, tags, template, lock === 'create', hasStandbyMark(view, vmid)],
          view.get(backupStatePath(vmid))?.revision,
        ]),
      ]);
    },
    async refresh() {
      notBeforeMs = performance.now();
    },
    async run(context) {
      const tasks = endedTasks();
      if (tasks.some((upid) => !knownTasks.includes(upid))) notBeforeMs = performance.now();
      knownTasks = tasks;
      const view = withPreloadedGuests(store);
      const sorted = [...guests()]
        .filter(
          (guest) => !isSelftestGuest(guest) && guest.lock !== 'create' && !hasStandbyMark(view, guest.vmid),
        )
        .sort((a, b) => a.vmid - b.vmid);
      const schedule = new BackupSchedule(withPreloadedGuests(store), nowMs());
      const listed = sorted
        .filter((guest) => {
          const own = schedule.jobsOf(guest);
          return own.jobs.length > 0
            ? own.trackedJobs.length > 0
            : !guest.template && backupState(view, guest.vmid).sameDisk;
        })
        .map(({ vmid }) => vmid);
      const states =
        listed.length === 0
          ? new Map<number, CheckedBackupState>()
          : await inventory.statesOf(listed, AbortSignal.timeout(inventoryTimeoutMs), {
              isBackground: true,
              isUrgent: context?.isUrgent === true,
              notBeforeMs,
            });
      return protectionFindings(
        store,
        await new TimeSlices().map(sorted, (guest) =>
          protectionOf(guest, states.get(guest.vmid) ?? {}, schedule),
        ),
        defaultJobRemedy,
      );
    },
  };
};

async function protectionFindings(
  store: ConfigStore,
  all: readonly Protection[],
  defaultJobRemedy?: DefaultJobRemedy,
): Promise<Finding[]> {
  const vmids = (list: readonly Protection[]) => list.map(({ guest }) => guest.vmid);
  const scheduled = all.filter((protection) => protection.jobs.length > 0);
  const tracked = scheduled.filter(({ trackedJobs }) => trackedJobs.length > 0);
  const uncovered = all.filter((protection) => protection.jobs.length === 0 && !protection.guest.template);
  return [
    ...tracked.flatMap((protection) => {
      const name = guestName(store, protection.guest.vmid);
      return protection.status === 'good'
        ? destinationFindings(name, protection)
        : statusFindings(name, protection);
    }),
    ...unlistedStorageFindings(tracked),
    ...missingDiskFindings(tracked),
    ...(await sameDiskFindings(all, defaultJobRemedy)),
    ...jobStorageFindings(store, tracked),
    ...uncoveredFindings(vmids(uncovered), scheduled.length > 0),
    ...otherNodeFindings(vmids(uncovered.filter(({ hasLeftJobNode }) => hasLeftJobNode))),
    ...untrackedFindings(vmids(scheduled.filter(({ trackedJobs }) => trackedJobs.length === 0))),
  ];
}

function statusFindings(
  name: AnyText,
  { guest: { vmid }, status, lastGood, lastBackup, dueMs, missedRuns }: Protection,
): Finding[] {
  const [id, subject] = [`backup-${vmid}`, `guest/${vmid}`] as const;
  if (status === 'damaged') {
    const text = msg`[health.backupDamaged] All backups of ${name} are damaged.`;
    return [finding(id, 'danger', text, { subject, remedy: damageRemedy })];
  }
  if (status === 'backup-unreadable') {
    const text = msg`[health.backupUnreadable] The backups of ${name} cannot be read.`;
    const advice = msg`[health.backupUnreadableRemedy] Check that the backup storage is available, and verify the backups.`;
    return [finding(id, 'unknown', text, { subject, remedy: advice })];
  }
  if (status === 'backup-missing') {
    const text = msg`[health.backupMissing] The backups of ${name} no longer exist.`;
    const advice = msg`[health.backupMissingRemedy] Back up the guest now. Find out what has removed them, or whether their storage no longer offers backups on this node.`;
    return [finding(id, 'danger', text, { subject, remedy: advice })];
  }
  const last =
    lastGood === undefined
      ? msg`[health.noGoodBackup] No good backup is on record.`
      : msg`[health.lastGoodBackup] Last good backup: ${readableTime(lastGood)}.`;
  const hasMissedTwo = missedRuns === 2;
  if (status === 'failed' && lastBackup) {
    const text = msg`[health.backupFailed] The last backup of ${name} failed.`;
    const evidence = msg`[health.withError] ${last} Error: ${textIn(lastBackup, 'problem') ?? ''}`;
    const severity = hasMissedTwo || lastGood === undefined ? 'danger' : 'warning';
    return [finding(id, severity, text, { subject, evidence, remedy })];
  }
  if (status === 'none') {
    const text = msg`[health.backupNone] ${name} is in a backup job, but has no backup yet.`;
    const advice = msg`[health.backupNoneRemedy] Run the job now, or wait for its next run.`;
    return [finding(id, missedRuns > 0 ? 'warning' : 'info', text, { subject, remedy: advice })];
  }
  if (status === 'misdated') {
    const text = msg`[health.backupMisdated] The last backup of ${name} is dated in the future, so its age is unknown.`;
    const advice = msg`[health.backupMisdatedRemedy] Check the clocks of the nodes, then back up the guest now and read the warnings of the task.`;
    return [finding(id, 'warning', text, { subject, evidence: last, remedy: advice })];
  }
  const text = msg`[health.backupOverdue] The backup of ${name} is overdue.`;
  const evidence = msg`[health.backupDue] ${last} The next one was due at ${readableTime(dueMs / 1000)}.`;
  return [finding(id, hasMissedTwo ? 'danger' : 'warning', text, { subject, evidence, remedy })];
}

/** Leaving single guests out is often intended, and so it is only advice. */
function uncoveredFindings(vmids: readonly number[], hasCoveredGuests: boolean): Finding[] {
  if (vmids.length === 0) return [];
  const text = hasCoveredGuests
    ? msg`[health.someWithoutJob] Some guests are in no backup job.`
    : msg`[health.allWithoutJob] No guest is in a backup job.`;
  const advice = msg`[health.withoutJobRemedy] Add the guests to an enabled job under Protection → Backups.`;
  const severity = hasCoveredGuests ? 'info' : 'warning';
  return [finding('backups-no-job', severity, text, { guests: vmids, remedy: advice })];
}

/** A guest that a job names is not left out on purpose. A migration or a failover has ended its backups. */
function otherNodeFindings(vmids: readonly number[]): Finding[] {
  if (vmids.length === 0) return [];
  const text = msg`[health.otherNode] Some guests are not backed up, because the job that names them is limited to another node.`;
  const advice = msg`[health.otherNodeRemedy] Let the job run on all nodes, or migrate the guests back.`;
  return [finding('backups-no-job-on-node', 'warning', text, { guests: vmids, remedy: advice })];
}

function untrackedFindings(vmids: readonly number[]): Finding[] {
  if (vmids.length === 0) return [];
  const text = msg`[health.untracked] The age of backups in a dumpdir cannot be checked.`;
  const advice = msg`[health.untrackedRemedy] Add the folder as a storage, and select that storage in the job.`;
  return [finding('backups-untracked', 'unknown', text, { guests: vmids, remedy: advice })];
}
