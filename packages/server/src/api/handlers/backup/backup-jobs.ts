/** Handlers for backup jobs, and the job type that the scheduler runs when a job is due. */
import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import { backupRun } from '@ryokan/api/methods/backup/backup.ts';
import {
  backupJob,
  backupJobCreate,
  backupJobDelete,
  backupJobs,
  backupJobUpdate,
  backupJobVolumes,
  guestsNotBackedUp,
} from '@ryokan/api/methods/backup/backup-jobs.ts';
import {
  backupScreenshot,
  guestBackupStates,
  recoveryKeyCreate,
  recoveryKeyInfo,
} from '@ryokan/api/methods/backup/backup-verification.ts';
import { backupOptions, Fleecing, Performance } from '@ryokan/api/schema/backup-options.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { PruneBackups } from '@ryokan/api/schema/storage-options.ts';
import { msg } from '@ryokan/api/text.ts';
import { requireValid } from '@ryokan/api/validate.ts';
import { readUserConfig } from '../../../access/access-documents.ts';
import { poolOf } from '../../../access/pools.ts';
import { screenshotPath } from '../../../backup/boot-test/boot-test.ts';
import { coveredDisks } from '../../../backup/coverage.ts';
import { type BackupState, backupState } from '../../../backup/guest-state.ts';
import { guestsInJobs, selectionIn, selectionOf } from '../../../backup/job-selection.ts';
import { type KnownKey, knownKey, recoveryKeyPath } from '../../../backup/node-config/node-copy.ts';
import { newRecoveryKey } from '../../../backup/node-config/sealed-file.ts';
import { backupSettings } from '../../../backup/options.ts';
import { reportMissed } from '../../../backup/report.ts';
import { guestsToBackUp } from '../../../backup/run.ts';
import {
  type Section,
  sectionValue,
  sectionValues,
  withValues,
} from '../../../config-store/documents/section-document.ts';
import { isInDryRun } from '../../../config-store/dry-run.ts';
import { update } from '../../../config-store/store.ts';
import { approveScript } from '../../../guests/core/hookscript.ts';
import type { Services } from '../../../guests/core/services.ts';
import type { JobType } from '../../../tasks/job-scheduler.ts';
import {
  changeJob,
  claimRun,
  createJob,
  isEnabled,
  jobs,
  nextRun,
  removeJob,
  requireJob,
} from '../../../tasks/jobs.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { authorizeBackup } from './backup.ts';

const type = 'vzdump';
/** Options that responses return as objects instead of property strings, as the public API does. */
const objectOptions = {
  'prune-backups': PruneBackups,
  fleecing: Fleecing,
  performance: Performance,
} as const;

type Settings = Omit<ParamsOf<typeof backupJobCreate>, 'id'>;

export function backupJobHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store } = services;
  table.on(backupJobs, () => jobs(store, type).map(formatJob));
  table.on(backupJob, ({ id }) => formatJob(requireJob(store, type, id)));
  table.on(backupJobCreate, async ({ id = `backup-${randomUUID()}`, ...settings }, call) => {
    await authorizeJob(services, call, settings);
    const job = withSettings({ type, id, lines: [] }, settings);
    assertJobComplete(job);
    await createJob(store, job, call.user);
    // Record the creation time as the last run on every node. Runs missed while a node is down are counted
    // from this time.
    const nodes = Object.keys(services.membership.members?.nodes ?? { [services.settings.node]: true });
    for (const node of nodes) await claimRun(store, job, Date.now(), node);
    return null;
  });
  table.on(backupJobUpdate, async ({ id, delete: removed = '', ...settings }, call) => {
    const { storage = sectionValue(requireJob(store, type, id), 'storage') } = settings;
    await authorizeJob(services, call, { ...settings, storage });
    const without = Object.fromEntries(splitList(removed).map((key) => [key, undefined]));
    const edit = (job: Section) => {
      const changed = withSettings(withValues(job, without), settings);
      assertJobComplete(changed);
      return changed;
    };
    await changeJob(store, type, id, edit, call.user);
    return null;
  });
  table.on(backupJobDelete, async ({ id }, call) => {
    await removeJob(store, type, id, call.user);
    return null;
  });
  coverageHandlers(table, services);
}

function coverageHandlers(table: HandlerTable, { store, guests, paths }: DaemonServices): void {
  const candidates = () => {
    const config = readUserConfig(store);
    return [...guests.all()].map((guest) => ({ ...guest, pool: poolOf(config, guest.vmid) }));
  };
  table.on(backupJobVolumes, ({ id }, call) => {
    const isSelected = selectionOf(selectionIn(requireJob(store, type, id)));
    const selected = candidates().filter(
      (guest) => isSelected(guest) && call.can(`/vms/${guest.vmid}`, ['VM.Audit']),
    );
    return {
      children: selected.map(({ vmid, type: kind, node, name }) => ({
        id: vmid,
        type: kind,
        ...(name === undefined ? {} : { name }),
        children: coveredDisks(store, kind, node, vmid).map(({ key, volume, included }) => ({
          id: key,
          name: volume,
          included: included ? (1 as const) : (0 as const),
          reason: included ? 'enabled' : 'disabled',
        })),
      })),
    };
  });
  table.on(backupScreenshot, async ({ vmid }) => {
    const picture = await readFile(screenshotPath(paths.root, vmid)).catch(() => undefined);
    return picture ? { screenshot: picture.toString('base64') } : {};
  });
  table.on(recoveryKeyInfo, () => {
    const key = knownKey(store);
    return key ? { created: key.created } : {};
  });
  table.on(recoveryKeyCreate, async (_params, call) => {
    const { text, publicKey } = newRecoveryKey();
    const known: KnownKey = { publicKey, created: Math.floor(Date.now() / 1000) };
    await update(store, recoveryKeyPath, () => `${JSON.stringify(known)}\n`, { author: call.user });
    return { key: text };
  });
  table.on(guestBackupStates, (_params, call) => {
    const all = candidates().filter(({ vmid }) => call.can(`/vms/${vmid}`, ['VM.Audit']));
    const gaps = new Map(uncovered(all).map((row) => [row.vmid, row.reason]));
    return all.map(({ vmid, type: kind, node, name }) => {
      const state = backupState(store, vmid);
      return {
        vmid,
        type: kind,
        node,
        findings: findingsOf(state, gaps.get(vmid)),
        ...(name === undefined ? {} : { name }),
        ...(state.backup ? { 'last-backup': state.backup } : {}),
        ...(state.test ? { 'last-test': state.test } : {}),
      };
    });
  });
  table.on(guestsNotBackedUp, (_params, call) => {
    const all = candidates().filter(({ vmid }) => call.can(`/vms/${vmid}`, ['VM.Audit']));
    return uncovered(all);
  });

  function uncovered(
    all: readonly ReturnType<typeof candidates>[number][],
  ): ResultOf<typeof guestsNotBackedUp> {
    const own = jobs(store, type);
    const saved = guestsInJobs(own, all);
    const named = own.map((job) => selectionOf(selectionIn(job)));
    return all.flatMap((guest): ResultOf<typeof guestsNotBackedUp> => {
      const { vmid, type: kind, node, name } = guest;
      const row = { vmid, type: kind, ...(name === undefined ? {} : { name }) };
      if (!saved.has(vmid)) {
        const reason = named.some((isSelected) => isSelected(guest)) ? 'job-disabled' : 'no-job';
        return [{ ...row, reason }];
      }
      if (backupState(store, vmid).backup?.problem !== undefined)
        return [{ ...row, reason: 'backup-failed' }];
      const disks = coveredDisks(store, kind, node, vmid).filter(({ included }) => !included);
      if (disks.length === 0) return [];
      return [{ ...row, reason: 'disks-excluded', disks: disks.map(({ key }) => key) }];
    });
  }
}

type Findings = ResultOf<typeof guestBackupStates>[number]['findings'];

/** Returns the problems with a guest's backups, most important first. */
export function findingsOf(
  { backup, test, sameDisk }: BackupState,
  gap: ResultOf<typeof guestsNotBackedUp>[number]['reason'],
): Findings {
  const found: Findings = [];
  if (backup === undefined) found.push('no-backup');
  else if (backup.problem !== undefined) found.push('backup-failed');
  if (gap !== undefined && gap !== 'backup-failed') found.push(gap);
  if (backup?.volume !== undefined && sameDisk) found.push('same-disk');
  if (test?.problem !== undefined) found.push('test-failed');
  else if (test === undefined && backup?.volume !== undefined) found.push('never-tested');
  return found;
}

/** Returns the scheduler job type for backups. Each node runs the job for its own guests. */
export function backupJobType(services: Services): JobType {
  const { settings, tasks } = services;
  return {
    type,
    node: settings.node,
    async start(job) {
      if ((sectionValue(job, 'node') ?? settings.node) !== settings.node) return;
      const options = optionsOf(job);
      if (guestsToBackUp(services, options).length === 0) return;
      const params = { ...options, node: settings.node, 'job-id': job.id };
      await tasks.start(backupRun, params, 'root@pam');
    },
    async missed(job, due) {
      if (guestsToBackUp(services, optionsOf(job)).length > 0) await reportMissed(services, job, due);
    },
  };
}

/** Converts a job's options to the parameters of a backup call. */
function optionsOf(job: Section): ParamsOf<typeof backupRun> {
  const given: Record<string, string | string[]> = { node: 'local' };
  for (const key of Object.keys(backupOptions)) {
    const values = sectionValues(job, key);
    if (values.length > 0) given[key] = key === 'exclude-path' ? values : (values[0] ?? '');
  }
  return requireValid(backupRun.params, given);
}

/**
 * Authorizes and validates job settings. A job runs as root, so its author needs the permissions that the
 * backup itself would require.
 */
async function authorizeJob(services: Services, call: Call, settings: Settings): Promise<void> {
  const { stop: _stop, ...options } = settings;
  authorizeBackup(call, options);
  backupSettings(options, services.storage);
  if (settings.script !== undefined && !isInDryRun()) await approveScript(services, settings.script);
}

function assertJobComplete(job: Section): void {
  const has = (key: string) => sectionValue(job, key) !== undefined;
  if (!has('schedule'))
    throw new ParameterError({ schedule: msg('backup.noSchedule')`a job needs a schedule, such as 'daily'` });
  if (['vmid', 'pool', 'tags', 'exclude'].some(has) || sectionValue(job, 'all') === '1') return;
  throw new ParameterError({
    vmid: msg('backup.jobWithoutGuests')`select guests by ID, a pool, tags, or all`,
  });
}

function withSettings(job: Section, settings: Settings): Section {
  const { starttime, dow, stop: _stop, ...rest } = settings;
  if (starttime !== undefined && rest.schedule !== undefined)
    throw new ParameterError({ starttime: msg('backup.twoSchedules')`specify either schedule or starttime` });
  const schedule =
    starttime === undefined ? rest.schedule : `${dow ? `${splitList(dow).join(',')} ` : ''}${starttime}`;
  const text = (value: unknown) => (typeof value === 'boolean' ? (value ? '1' : '0') : String(value));
  const given = Object.entries({ ...rest, schedule }).filter(([, value]) => value !== undefined);
  // A new guest selection mode replaces the previous one.
  const selectionModes = ['vmid', 'pool', 'tags', 'all'] as const;
  const selectionMode = selectionModes.find((key) => settings[key]);
  const others = selectionMode === undefined ? [] : selectionModes.filter((key) => key !== selectionMode);
  return withValues(job, {
    ...Object.fromEntries(others.map((key) => [key, undefined])),
    ...Object.fromEntries(
      given
        .filter(([key]) => !(others as readonly string[]).includes(key))
        .map(([key, value]) => [key, Array.isArray(value) ? value.map(text) : [text(value)]]),
    ),
  });
}

function formatJob(job: Section) {
  const enabled = isEnabled(job);
  const next = enabled ? nextRun(job, Date.now()) : undefined;
  const values: Record<string, unknown> = {};
  for (const [key, value] of job.lines) {
    if (key in objectOptions) values[key] = objectOf(key as keyof typeof objectOptions, value);
    else if (key === 'exclude-path') values[key] = sectionValues(job, key);
    else values[key] = isNumber(key) ? Number(value) : value;
  }
  return {
    ...values,
    id: job.id,
    type,
    enabled: enabled ? (1 as const) : (0 as const),
    ...(next === undefined ? {} : { 'next-run': Math.floor(next / 1000) }),
  };
}

const isNumber = (key: string): boolean =>
  ['integer', 'boolean'].includes(String(backupJobCreate.params.properties[key as 'zstd']?.type));

function objectOf(key: keyof typeof objectOptions, text: string): Record<string, unknown> {
  const values = parsePropertyString(objectOptions[key], text) as Record<string, unknown>;
  return Object.fromEntries(
    Object.entries(values).map(([name, value]) => [name, typeof value === 'boolean' ? Number(value) : value]),
  );
}
