/** Handlers for backup jobs, the recovery key, and the reports on which guests are backed up. */

import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { ParameterError } from '@ryokan/api/errors.ts';
import {
  backupJob,
  backupJobCreate,
  backupJobDelete,
  backupJobJoinRun,
  backupJobRuns,
  backupJobStart,
  backupJobs,
  backupJobUpdate,
  backupJobVolumes,
  backupSizes,
  guestsNotBackedUp,
} from '@ryokan/api/methods/backup/backup-jobs.ts';
import {
  backupScreenshot,
  guestBackupStates,
  recoveryKeyCreate,
  recoveryKeyInfo,
} from '@ryokan/api/methods/backup/backup-verification.ts';
import { Fleecing, Performance } from '@ryokan/api/schema/backup-options.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { PruneBackups } from '@ryokan/api/schema/storage-options.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { readUserConfig } from '../../../access/access-documents.ts';
import { poolOf } from '../../../access/pools.ts';
import { coveredBytes, coveredDisks } from '../../../backup/check/covered-disks.ts';
import { isTestOutdated } from '../../../backup/check/health/boot-tests.ts';
import { destinationProblems } from '../../../backup/check/health/destinations.ts';
import { jobStorageProblem } from '../../../backup/check/health/job-storages.ts';
import { protectionOf } from '../../../backup/check/protection/protection.ts';
import { BackupSchedule } from '../../../backup/check/protection/schedule.ts';
import { backupState } from '../../../backup/core/guest-state.ts';
import { jobSectionType, selectionIn, selectionOf } from '../../../backup/core/job-selection.ts';
import { assertFoldersExist } from '../../../backup/core/options.ts';
import { planRun } from '../../../backup/core/run-plan.ts';
import { BackupInventory } from '../../../backup/keep/backup-inventory.ts';
import { claimedKey, claimRecoveryKey } from '../../../backup/keep/node-config/recovery-key.ts';
import { approveBackupScript } from '../../../backup/take/hook-script.ts';
import { createGuestJob, type JobSettings, updateGuestJob } from '../../../backup/take/job-changes.ts';
import { assertJobCanEncrypt } from '../../../backup/take/job-runs/encryption.ts';
import { startJobEverywhere, startJobHere } from '../../../backup/take/job-runs/run-now.ts';
import { screenshotPath } from '../../../backup/vm/boot-tester.ts';
import {
  type Section,
  sectionValue,
  sectionValues,
} from '../../../config-store/documents/section-document.ts';
import { isInDryRun, skipInDryRun } from '../../../config-store/dry-run.ts';
import { withPreloadedGuests } from '../../../config-store/preloaded.ts';
import { guestName } from '../../../guests/guest-name.ts';
import type { Services } from '../../../node/services.ts';
import { jobRuns } from '../../../tasks/jobs/history.ts';
import { isEnabled, jobs, nextRun, removeJob, requireJob } from '../../../tasks/jobs/jobs.ts';
import { TimeSlices } from '../../../util/time-slices.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { authorizeBackup } from '../../policy/backup-access.ts';
import { reportJobPrune } from './prune.ts';

/** Options that responses return as objects instead of property strings, as the public API does. */
const objectOptions = {
  'prune-backups': PruneBackups,
  fleecing: Fleecing,
  performance: Performance,
} as const;

export function backupJobHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store } = services;
  const check = (job: Section, before?: Section) => assertJobCanEncrypt(services, job, before);
  table.on(backupJobs, () =>
    jobs(store, jobSectionType).map((job) => ({
      ...formatJob(job),
      ...withTexts({ problem: jobStorageProblem(store, job) }),
    })),
  );
  table.on(backupJob, ({ id }) => formatJob(requireJob(store, jobSectionType, id)));
  table.on(backupJobCreate, async ({ id = `backup-${randomUUID()}`, ...settings }, call) => {
    await authorizeJob(services, call, settings);
    await createGuestJob(services, { type: jobSectionType, id, author: call.user, check }, settings);
    return null;
  });
  table.on(backupJobUpdate, async ({ id, delete: removed = '', ...settings }, call) => {
    const present = sectionValue(requireJob(store, jobSectionType, id), 'storage');
    const keepsStorage = settings.dumpdir === undefined && !splitList(removed).includes('storage');
    const { storage = keepsStorage ? present : undefined } = settings;
    const key = (['notes-template', 'protected'] as const).find((name) => settings[name] !== undefined);
    if (key !== undefined && storage === undefined)
      throw new ParameterError({
        storage: msg`[parameter.requiredBy] missing property required by '${key}'`,
      });
    await authorizeJob(services, call, { ...settings, storage });
    await updateGuestJob(
      store,
      { type: jobSectionType, id, author: call.user, check },
      settings,
      splitList(removed),
    );
    return null;
  });
  table.on(backupJobDelete, async ({ id }, call) => {
    await removeJob(store, jobSectionType, id, call.user);
    return null;
  });
  table.on(recoveryKeyInfo, () => {
    const key = claimedKey(store);
    return key ? { created: key.created } : {};
  });
  table.on(recoveryKeyCreate, async ({ replace }, call) => ({
    key: await claimRecoveryKey(store, call.user, replace),
  }));
  runHandlers(table, services);
  coverageHandlers(table, services);
}

function runHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store } = services;
  // The job runs as root, so the caller needs the same permissions as for changing its schedule.
  const authorizedJob = (id: string, call: Call) => {
    const job = requireJob(store, jobSectionType, id);
    const storage = sectionValue(job, 'storage');
    authorizeBackup(call, {}, planRun(storage === undefined ? {} : { storage }).storage);
    return job;
  };
  const plan = async ({ id, node }: { id: string; node?: string }, call: Call) => {
    const job = authorizedJob(id, call);
    skipInDryRun(`runs the backup job '${id}'`);
    await reportJobPrune(services, job, node, call);
  };
  table.on(
    backupJobStart,
    ({ id }, call) => startJobEverywhere(services, authorizedJob(id, call), call.user),
    { plan },
  );
  table.on(
    backupJobJoinRun,
    ({ id, time, 'started-by': startedBy }, call) =>
      startJobHere(services, authorizedJob(id, call), { time, startedBy }),
    {
      plan,
    },
  );
  table.on(backupJobRuns, ({ id }) => {
    const isOnline = (node: string) => node === services.settings.node || services.peers.isOnline(node);
    const listed = id === undefined ? jobs(store, jobSectionType) : [requireJob(store, jobSectionType, id)];
    return listed.flatMap((job) => jobRuns(store, job, isOnline, Date.now() / 1000));
  });
}

function coverageHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store, guests, paths } = services;
  const inventory = new BackupInventory(services);
  const visibleGuests = (call: Call, only?: number) => {
    const config = readUserConfig(store);
    return (only === undefined ? [...guests.all()] : [guests.get(only) ?? []].flat())
      .filter(({ vmid }) => call.can(`/vms/${vmid}`, ['VM.Audit']))
      .map((guest) => ({ ...guest, pool: poolOf(config, guest.vmid) }));
  };
  table.on(backupJobVolumes, async ({ id }, call) => {
    const isSelected = selectionOf(selectionIn(requireJob(store, jobSectionType, id)));
    const selected = visibleGuests(call).filter(isSelected);
    const view = withPreloadedGuests(store);
    return {
      children: await new TimeSlices(call.signal).map(selected, ({ vmid, type, node, name }) => ({
        id: vmid,
        type,
        ...(name === undefined ? {} : { name }),
        children: coveredDisks(view, type, node, vmid).map(({ key, volume, included }) => ({
          id: key,
          name: volume,
          included: included ? (1 as const) : (0 as const),
          reason: included ? 'enabled' : 'disabled',
        })),
      })),
    };
  });
  table.on(backupSizes, (_params, call) => {
    const view = withPreloadedGuests(store);
    return new TimeSlices(call.signal).map(visibleGuests(call), ({ vmid, type, node }) => ({
      vmid,
      size: coveredBytes(view, type, node, vmid),
    }));
  });
  table.on(backupScreenshot, async ({ vmid, volume }, call) => {
    const path = screenshotPath(paths.root, vmid);
    // The file is named after the VMID, so it may show an earlier guest, which permissions on the VMID do not cover.
    if (volume !== undefined || !call.can('/vms', ['VM.Backup'])) {
      const { test, testEnd = Number.POSITIVE_INFINITY } = backupState(store, vmid);
      const taken = ((await stat(path).catch(() => undefined))?.mtimeMs ?? 0) / 1000;
      if (!test || taken < test.time || taken > testEnd) return {};
      if (volume !== undefined && test.volume !== volume) return {};
    }
    const picture = await readFile(path).catch(() => undefined);
    return picture ? { screenshot: picture.toString('base64') } : {};
  });
  const protections = async (call: Call, only?: number) => {
    // A guest that is being created cannot be backed up. The first copy of an import stays in that state for days.
    const visible = visibleGuests(call, only).filter(({ lock }) => only !== undefined || lock !== 'create');
    const states = await inventory.statesOf(
      visible.map(({ vmid }) => vmid),
      call.signal,
    );
    const schedule = new BackupSchedule(withPreloadedGuests(store));
    return new TimeSlices(call.signal).map(visible, (guest) => {
      const { vmid, type, name } = guest;
      const row = { vmid, type, ...(name === undefined ? {} : { name }) };
      return { row, ...protectionOf(guest, states.get(vmid) ?? {}, schedule) };
    });
  };
  table.on(guestBackupStates, async (params, call) => {
    const all = await protections(call, params.vmid);
    const view = withPreloadedGuests(store);
    return new TimeSlices(call.signal).map(all, ({ row, ...protection }) => {
      const { lastBackup, lastGood, isOverdue, isUpToDate, excludedDisks: excluded, test } = protection;
      const failing = protection.destinations.filter(({ problem, failure }) => problem || failure);
      const failedOn = failing.length > 0 ? destinationProblems(guestName(view, row.vmid), failing) : [];
      return {
        ...row,
        node: protection.guest.node,
        findings: protection.findings,
        ...(lastBackup ? { 'last-backup': lastBackup } : {}),
        ...(protection.lastAttemptFailed && lastGood ? { 'last-good': lastGood } : {}),
        jobs: protection.jobs.map(({ id }) => id),
        ...(isOverdue ? { overdue: 1 as const } : {}),
        ...(isUpToDate ? { 'up-to-date': 1 as const } : {}),
        ...(failedOn.length > 0
          ? {
              'failed-on': failedOn.map(({ storage, text }) => ({
                storage,
                ...withTexts({ problem: text }),
              })),
            }
          : {}),
        ...(excluded.length > 0 ? { 'excluded-disks': excluded } : {}),
        ...(test ? { 'last-test': test } : {}),
        ...(test && isTestOutdated(test, Date.now()) ? { 'test-outdated': 1 as const } : {}),
      };
    });
  });
  table.on(guestsNotBackedUp, async (_params, call) =>
    (await protections(call)).flatMap(({ row, gap, excludedDisks }) =>
      gap ? { ...row, reason: gap, ...(gap === 'disks-excluded' ? { disks: excludedDisks } : {}) } : [],
    ),
  );
}

/**
 * Authorizes and validates job settings. A job runs as root, so its author needs the permissions that the
 * backup itself would require.
 */
async function authorizeJob(services: Services, call: Call, settings: JobSettings): Promise<void> {
  const { stop: _stop, ...options } = settings;
  const plan = planRun(options);
  authorizeBackup(call, options, plan.storage);
  plan.settings(services.storage);
  const { script, node = services.settings.node } = settings;
  const isHere = node === services.settings.node;
  if (isHere && plan.options.script === undefined) assertFoldersExist(options);
  if (script === undefined || isInDryRun()) return;
  // A job for another node may name a file that only exists there.
  if (isHere || !script.startsWith('/') || existsSync(script)) await approveBackupScript(services, script);
}

function formatJob(job: Section) {
  const enabled = isEnabled(job);
  const next = nextRun(job, Date.now());
  const values: Record<string, unknown> = {};
  for (const [key, value] of job.lines) {
    if (key in objectOptions) values[key] = objectOf(key as keyof typeof objectOptions, value);
    else if (key === 'exclude-path') values[key] = sectionValues(job, key);
    else values[key] = isNumber(key) ? Number(value) : value;
  }
  return {
    ...values,
    id: job.id,
    type: jobSectionType,
    enabled: enabled ? (1 as const) : (0 as const),
    ...(next === undefined ? {} : { 'next-run': Math.floor(next / 1000) }),
  };
}

const isNumber = (key: string): boolean =>
  ['integer', 'boolean'].includes(String(backupJobCreate.params.properties[key as 'zstd']?.type));

/** Returns an empty object for an invalid value, so that the job can still be listed and corrected. */
function objectOf(key: keyof typeof objectOptions, text: string): Record<string, unknown> {
  const values = (readPropertyString(objectOptions[key], text).value ?? {}) as Record<string, unknown>;
  return Object.fromEntries(
    Object.entries(values).map(([name, value]) => [name, typeof value === 'boolean' ? Number(value) : value]),
  );
}
