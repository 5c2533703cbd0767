/**
 * Stores scheduled jobs in `jobs.cfg`, as `<type>: <id>` sections with a `schedule`. The time of a job's last
 * run is stored in `jobs-state/<type>-<id>`, in seconds since the epoch. The first node to write that
 * document runs the job, so each run happens on only one node of a cluster.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { nextEvent, parseCalendarEvent } from '@ryokan/api/schema/calendar-event.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { configDigest } from '../../config-store/digest.ts';
import {
  changeSections,
  formatSections,
  parseSections,
  type Section,
  sectionValue,
} from '../../config-store/documents/section-document.ts';
import { type ConfigStore, ConflictError } from '../../config-store/store.ts';
import { isInFuture } from '../../util/future-time.ts';
import { parseVzdumpCron, vzdumpCron, withoutCronJob } from './vzdump-cron.ts';

export const jobsCfg = catalog.jobs.path();

/** `node` is set for a job that runs on every node. */
const statePath = ({ type, id }: Section, node?: string): string =>
  `jobs-state/${type}-${id}${node === undefined ? '' : `/${node}`}`;

/** Folder with the times of the last runs of a job that runs on every node. */
export const lastRunsFolder = (job: Section): string => `${statePath(job)}/`;

/** Folder with the results of a job's recent runs, one document per node. */
export const runsFolder = (job: Section): string => `${statePath(job)}.runs/`;

/** Returns the jobs of the given type, or all jobs. They include the backup jobs of `vzdump.cron`. */
export function jobs(store: ConfigStore, type?: string): Section[] {
  const own = parseSections(store.get(jobsCfg)?.text ?? '').filter((job) => job.type !== undefined);
  const all = [...own, ...cronJobs(store).filter((job) => !own.some(({ id }) => id === job.id))];
  return type === undefined ? all : all.filter((job) => job.type === type);
}

const cronJobs = (store: ConfigStore) => parseVzdumpCron(store.get(vzdumpCron)?.text ?? '').jobs;

/** Moves a job from `vzdump.cron` to `jobs.cfg` in one transaction. Does nothing for any other job. */
async function moveFromCron(store: ConfigStore, id: string, author: string): Promise<void> {
  const [cron, own] = [store.get(vzdumpCron), store.get(jobsCfg)];
  const job = cronJobs(store).find((candidate) => candidate.id === id);
  if (!cron || !job) return;
  const text = own?.text ?? '';
  const isMoved = parseSections(text).some((section) => section.id === id);
  await store.commit(
    [
      { path: vzdumpCron, revision: cron.revision },
      { path: jobsCfg, revision: own?.revision ?? 0 },
    ],
    [
      { path: vzdumpCron, text: withoutCronJob(cron.text, id) },
      ...(isMoved
        ? []
        : [{ path: jobsCfg, text: `${text.trimEnd()}\n\n${formatSections([job])}`.trimStart() }]),
    ],
    { author },
  );
}

/** Returns the job, or throws RyokanError 'not-found'. */
export function requireJob(store: ConfigStore, type: string, id: string): Section {
  const found = jobs(store, type).find((job) => job.id === id);
  if (!found) throw new RyokanError('not-found', msg`[job.missing] no such job '${id}'`);
  return found;
}

/** Throws RyokanError 'exists' if the ID is taken. IDs are unique across all job types. */
export async function createJob(store: ConfigStore, job: Section, author: string): Promise<void> {
  await changeSections(store, jobsCfg, { author }, (sections) => {
    if (sections.some((section) => section.id === job.id)) {
      throw new RyokanError('exists', msg`[job.exists] job '${job.id}' already exists`);
    }
    return [...sections, job];
  });
}

/** Throws RyokanError 'not-found' if the job does not exist. */
export async function changeJob(
  store: ConfigStore,
  type: string,
  id: string,
  edit: (job: Section) => Section,
  author: string,
): Promise<void> {
  await moveFromCron(store, id, author);
  await changeSections(store, jobsCfg, { author }, (sections) => {
    if (!sections.some((section) => section.type === type && section.id === id)) requireJob(store, type, id);
    return sections.map((section) => (section.type === type && section.id === id ? edit(section) : section));
  });
}

/** Throws RyokanError 'not-found' if the job does not exist. */
export async function removeJob(store: ConfigStore, type: string, id: string, author: string): Promise<void> {
  const job = requireJob(store, type, id);
  await moveFromCron(store, id, author);
  await changeSections(store, jobsCfg, { author }, (sections) =>
    sections.filter((section) => section.type !== type || section.id !== id),
  );
  const ofNodes = [lastRunsFolder(job), runsFolder(job)].flatMap((folder) => store.list(folder));
  const states = [statePath(job), ...ofNodes.map(({ path }) => path)];
  await store.commit(
    [],
    states.map((path) => ({ path, text: null })),
    { author },
  );
}

export const jobDigest = ({ lines }: Section): string => configDigest(JSON.stringify(lines));

export const isEnabled = (job: Section): boolean => sectionValue(job, 'enabled') !== '0';

/**
 * Returns the time of the job's first run after `after`, both in ms. Returns undefined if the job never runs
 * again or its schedule is invalid.
 */
export function nextRun(job: Section, after: number): number | undefined {
  try {
    return nextEvent(parseCalendarEvent(sectionValue(job, 'schedule') ?? ''), after);
  } catch {
    return undefined;
  }
}

/** Users park a job with a date such as 2099. No regular schedule pauses for longer than February 29 on one weekday. */
const parkedAfterMs = 41 * 366 * 86_400_000;

/** Returns whether a job whose next run is at `runMs` still protects its guests. */
export const isUpcoming = (runMs: number | undefined, nowMs = Date.now()): boolean =>
  runMs !== undefined && runMs - nowMs < parkedAfterMs;

/** Returns the time of the last run in seconds since the epoch, or undefined if the job has never run. */
export function lastRun(store: ConfigStore, job: Section, node?: string): number | undefined {
  const text = store.get(statePath(job, node))?.text;
  return text === undefined ? undefined : Number.parseInt(text, 10);
}

/** Returns the nodes that have recorded a last run of a job that runs on every node. */
export function nodesWithLastRun(store: ConfigStore, job: Section): string[] {
  const folder = lastRunsFolder(job);
  return store.list(folder).map(({ path }) => path.slice(folder.length));
}

/**
 * Tries to claim the run that is due at `due` (in ms). Returns true if this node should perform it. A last run that
 * is dated in the future does not count.
 */
export async function claimRun(
  store: ConfigStore,
  job: Section,
  due: number,
  node?: string,
  nowMs = Date.now(),
): Promise<boolean> {
  const path = statePath(job, node);
  const state = store.get(path);
  const seconds = Math.floor(due / 1000);
  const last = lastRun(store, job, node);
  if (last !== undefined && last >= seconds && !isInFuture(last * 1000, nowMs)) return false;
  try {
    await store.commit([{ path, revision: state?.revision ?? 0 }], [{ path, text: `${seconds}\n` }], {
      author: 'schedule',
    });
    return true;
  } catch (error) {
    if (error instanceof ConflictError) return false;
    throw error;
  }
}
