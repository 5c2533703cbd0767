/** Converts the backup jobs of another cluster to disabled jobs of this one. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { backupJobCreate } from '@ryokan/api/methods/backup/backup-jobs.ts';
import type { ImportedSetting } from '@ryokan/api/methods/migration/adoption.ts';
import { type AnyText, joinTexts, msg } from '@ryokan/api/text.ts';
import { requireValid } from '@ryokan/api/validate.ts';
import { jobSectionType, vmidsIn } from '../../backup/core/job-selection.ts';
import { assertValidJob, type JobSettings } from '../../backup/take/job-changes.ts';
import {
  parseSections,
  type Section,
  sectionValue,
  sectionValues,
} from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { jobs, jobsCfg } from '../../tasks/jobs/jobs.ts';
import { parseVzdumpCron, vzdumpCron } from '../../tasks/jobs/vzdump-cron.ts';
import { absent, type SettingsContext, setting } from './context.ts';
import { withRetiredGuests } from './retired-guests.ts';

export interface PlannedJob {
  readonly result: ImportedSetting;
  readonly params?: JobSettings;
}

/** These options name programs, folders and nodes of the old cluster. */
const hostOptions = ['script', 'dumpdir', 'tmpdir', 'node'];

export function planBackupJobs(store: ConfigStore, context: SettingsContext): PlannedJob[] {
  const cron = parseVzdumpCron(context.files.get(vzdumpCron) ?? '');
  const sections = parseSections(context.files.get(jobsCfg) ?? '').filter(
    ({ type }) => type === jobSectionType,
  );
  const taken = new Set(jobs(store).map(({ id }) => id));
  const planned = [...sections, ...cron.jobs].map((job): PlannedJob => {
    // Proxmox VE names a job that it has converted from vzdump.cron DIGEST:NUMBER.
    const id = job.id.includes(':') ? `cron-${job.id.slice(-16).replaceAll(':', '-')}` : job.id;
    if (taken.has(id)) return { result: setting('backup-job', id, 'exists') };
    taken.add(id);
    try {
      return convertJob({ ...withRetiredGuests(job, context.retirements ?? new Map()), id }, context);
    } catch (error) {
      return { result: setting('backup-job', id, 'omit', textOf(error)) };
    }
  });
  return [
    ...planned,
    ...cron.problems.map(({ line, reason }) => ({
      result: setting('line', `${vzdumpCron}:${line}`, 'omit', reason),
    })),
  ];
}

function convertJob(job: Section, { vmids, storageOf }: SettingsContext): PlannedJob {
  const given: Record<string, string | string[]> = {};
  const omitted: string[] = [];
  const requireStorage = (id: string): string => {
    const storage = storageOf(id);
    if (storage === undefined) throw new RyokanError('not-found', absent(id));
    return storage;
  };
  for (const [key, text] of job.lines) {
    if (hostOptions.includes(key) || !Object.hasOwn(backupJobCreate.params.properties, key))
      omitted.push(key);
    else if (key === 'vmid' || key === 'exclude') {
      const old = [...vmidsIn(text)];
      const mapped = old.flatMap((vmid) => vmids.get(vmid) ?? []);
      omitted.push(...old.filter((vmid) => !vmids.has(vmid)).map((vmid) => `${key} ${vmid}`));
      if (mapped.length > 0) given[key] = mapped.join(',');
      else if (key === 'vmid') throw new RyokanError('not-found', absent(text));
      // `exclude` alone selects all other guests.
      else if (!sectionValue(job, 'pool') && !sectionValue(job, 'vmid')) given.all = '1';
    } else if (key === 'storage') given[key] = requireStorage(text);
    else if (key === 'fleecing') given[key] = text.replace(/(?<=storage=)[^,]+/, requireStorage);
    else given[key] = key === 'exclude-path' ? sectionValues(job, key) : text;
  }
  const notes: AnyText[] = [
    msg`[adopt.jobDisabled] Disabled. Check its guests and retention before you enable it.`,
  ];
  if (omitted.length > 0) notes.push(msg`[adopt.jobOmissions] Left out: ${omitted.join(', ')}.`);
  const { id: _id, ...params } = requireValid(backupJobCreate.params, { ...given, id: job.id, enabled: '0' });
  assertValidJob(params);
  return { result: setting('backup-job', job.id, 'create', joinTexts(notes, ' ')), params };
}
