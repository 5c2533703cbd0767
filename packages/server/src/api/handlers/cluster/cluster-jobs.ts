/** Handlers for scheduled jobs. */

import { ParameterError } from '@ryokan/api/errors.ts';
import {
  jobsIndex,
  realmSyncJob,
  realmSyncJobCreate,
  realmSyncJobDelete,
  realmSyncJobs,
  realmSyncJobUpdate,
  scheduleAnalyze,
} from '@ryokan/api/methods/cluster/cluster-jobs.ts';
import { nextEvent, parseCalendarEvent } from '@ryokan/api/schema/calendar-event.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { requireRealm } from '../../../access/realms/realm-config.ts';
import { realmSyncType } from '../../../access/realms/sync-job.ts';
import { type Section, sectionValue, withValues } from '../../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { hostTimeZone } from '../../../host/time-zone.ts';
import type { Services } from '../../../node/services.ts';
import {
  changeJob,
  createJob,
  isEnabled,
  jobs,
  lastRun,
  nextRun,
  removeJob,
  requireJob,
} from '../../../tasks/jobs/jobs.ts';
import { childrenOf } from '../../directory.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

/**
 * Sync options that a job passes to each run. `optionalKeys` lists the keys that can be deleted from a job.
 */
const syncKeys = ['scope', 'enable-new', 'remove-vanished'] as const;
const optionalKeys: readonly string[] = [...syncKeys, 'enabled', 'comment'];

export function jobHandlers(table: HandlerTable, { store }: Services): void {
  table.on(jobsIndex, () => childrenOf(jobsIndex, 'subdir'));
  table.on(scheduleAnalyze, ({ schedule, starttime, iterations = 10 }) => {
    const start = starttime === undefined ? Date.now() : starttime * 1000;
    const timezone = hostTimeZone();
    return upcoming(schedule, start, iterations).map((run) => ({ ...run, timezone }));
  });
  table.on(realmSyncJobs, () => jobs(store, realmSyncType).map((job) => formatJob(store, job)));
  table.on(realmSyncJob, ({ id }) => formatJob(store, requireJob(store, realmSyncType, id)));
  table.on(realmSyncJobCreate, async ({ id, realm, ...settings }, call) => {
    requireRealm(store, realm);
    const job = withSettings({ type: realmSyncType, id, lines: [['realm', realm]] }, settings);
    await createJob(store, job, call.user);
    return null;
  });
  table.on(realmSyncJobUpdate, async ({ id, delete: removed = '', ...settings }, call) => {
    authorizeSync(requireJob(store, realmSyncType, id), call);
    const remove = splitList(removed);
    const unknown = remove.find((key) => !optionalKeys.includes(key));
    if (unknown)
      throw new ParameterError({
        delete: msg`[job.notRemovable] '${unknown}' cannot be removed from a job`,
      });
    const without = Object.fromEntries(remove.map((key) => [key, undefined]));
    await changeJob(
      store,
      realmSyncType,
      id,
      (job) => withSettings(withValues(job, without), settings),
      call.user,
    );
    return null;
  });
  table.on(realmSyncJobDelete, async ({ id }, call) => {
    await removeJob(store, realmSyncType, id, call.user);
    return null;
  });
}

/** Requires the same permissions as running the sync directly, because a job runs as root. */
function authorizeSync(job: Section, call: Call): void {
  call.authorize(`/access/realm/${sectionValue(job, 'realm') ?? ''}`, ['Realm.AllocateUser']);
  call.authorize('/access/groups', ['User.Modify']);
}

const valuesOf = (job: Section): Readonly<Record<string, string | undefined>> =>
  Object.fromEntries(job.lines);

function withSettings(
  job: Section,
  settings: Readonly<Record<string, string | boolean | undefined>>,
): Section {
  const given = Object.entries(settings).filter(([, value]) => value !== undefined);
  const text = (value: unknown) => (typeof value === 'boolean' ? (value ? '1' : '0') : String(value));
  return withValues(job, Object.fromEntries(given.map(([key, value]) => [key, [text(value)]])));
}

function formatJob(store: ConfigStore, job: Section) {
  const { realm = '', schedule = '', 'enable-new': enableNew, comment, scope, ...others } = valuesOf(job);
  const enabled = isEnabled(job);
  const last = lastRun(store, job);
  const next = nextRun(job, Date.now());
  const removeVanished = others['remove-vanished'];
  return {
    id: job.id,
    type: realmSyncType,
    realm,
    schedule,
    enabled: enabled ? (1 as const) : (0 as const),
    ...(scope === undefined ? {} : { scope: scope as 'users' | 'groups' | 'both' }),
    ...(enableNew === undefined ? {} : { 'enable-new': enableNew === '1' ? (1 as const) : (0 as const) }),
    ...(removeVanished === undefined ? {} : { 'remove-vanished': removeVanished }),
    ...(comment === undefined ? {} : { comment }),
    ...(last === undefined ? {} : { 'last-run': last }),
    ...(next === undefined ? {} : { 'next-run': next / 1000 }),
  };
}

function upcoming(schedule: string, start: number, count: number): { timestamp: number; utc: string }[] {
  const event = parseCalendarEvent(schedule);
  const found: { timestamp: number; utc: string }[] = [];
  for (
    let time = nextEvent(event, start);
    time !== undefined && found.length < count;
    time = nextEvent(event, time)
  ) {
    found.push({ timestamp: time / 1000, utc: utcText(time) });
  }
  return found;
}

/** Formats a time as clients of the public API expect: `Sat Nov 21 20:00:00 2026`. */
function utcText(time: number): string {
  const [day, date, month, year, clock] = new Date(time).toUTCString().replace(',', '').split(' ');
  return `${day} ${month} ${String(Number(date)).padStart(2)} ${clock} ${year}`;
}
