/**
 * Records what each node did in the recent runs of a job of any type, and merges the records into one result per run.
 * Each node writes only its own document. A run is identified by the time at which it was due or requested.
 */

import { textOf } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { backupJobRuns } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { taskOutcome } from '@ryokan/api/schema/upid.ts';
import { msg, type TextsByProperty, textIn, withTexts } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { Section } from '../../config-store/documents/section-document.ts';
import { type ConfigStore, update } from '../../config-store/store.ts';
import type { Logger } from '../../host/log.ts';
import { hostTimeZone } from '../../host/time-zone.ts';
import { isInFuture } from '../../util/future-time.ts';
import type { TaskManager } from '../task-manager.ts';
import type { TaskRow } from '../tasks.ts';
import type { JobType } from './job-scheduler.ts';
import { isEnabled, jobDigest, jobs as jobsOfType, nextRun, runsFolder } from './jobs.ts';

type JobRun = ResultOf<typeof backupJobRuns>[number];
type NodeResult = JobRun['nodes'][number];

export interface NodeRecord {
  /** Identifies the run, in seconds since the epoch. */
  readonly time: number;
  /** The number of selected guests on each node that has to take part. */
  readonly guests: Readonly<Record<string, number>>;
  /** `skipped`: the node had nothing to do. Its record still shows which nodes have not reported. */
  readonly status: 'skipped' | 'running' | 'ok' | 'warning' | 'failed' | 'missed';
  readonly upid?: string;
  readonly problem?: string | undefined;
  readonly texts?: TextsByProperty | undefined;
  readonly zone?: string;
}

export interface HistoryServices {
  readonly store: ConfigStore;
  readonly settings: { readonly node: string };
  readonly log: Pick<Logger, 'warn'>;
}

type TaskServices = HistoryServices & { readonly tasks: Pick<TaskManager, 'get' | 'wait'> };

const keptRuns = 10;
/** Time that a node has to record the start of its part. */
const startGraceSeconds = 60;

/** Returns undefined if the document is damaged. */
function parseRecords<Run extends NodeRecord>(text = '[]'): Run[] | undefined {
  return catalog.jobRuns.as<Run[]>().inspect(text).value;
}

/** Returns an unknown result for each node whose document is damaged. */
function unreadableResults(store: ConfigStore, job: Section): NodeResult[] {
  const folder = runsFolder(job);
  return store.list(folder).flatMap(({ path }) => {
    if (parseRecords(store.get(path)?.text)) return [];
    const node = path.slice(folder.length);
    const problem = msg`[backup.runsUnreadable] The results of node '${node}' cannot be read, because '${path}' is damaged. Check the backup tasks of that node. The next run replaces the file.`;
    return { node, guests: 0, status: 'unknown' as const, ...withTexts({ problem }) };
  });
}

/** A node whose document is damaged has no records here. `jobRuns` reports it. A job type may extend the records. */
export function recordsByNode<Run extends NodeRecord>(store: ConfigStore, job: Section): Map<string, Run[]> {
  const folder = runsFolder(job);
  return new Map(
    store
      .list(folder)
      .map(({ path }) => [path.slice(folder.length), parseRecords<Run>(store.get(path)?.text) ?? []]),
  );
}

/** Never rejects, because the work of a run is valid even if its result cannot be stored. */
export async function recordRun(
  { store, settings, log }: HistoryServices,
  job: Section,
  record: NodeRecord,
): Promise<void> {
  const edit = (text: string | undefined) => {
    const earlier = parseRecords(text);
    if (!earlier) log.warn({ job: job.id }, 'the damaged results of a job are replaced');
    // Runs from a clock that was ahead would hide all later results.
    const others = (earlier ?? []).filter(
      ({ time }) => time !== record.time && !isInFuture(time * 1000, Date.now()),
    );
    const records = [{ ...record, zone: hostTimeZone() }, ...others].sort((a, b) => b.time - a.time);
    return `${JSON.stringify(records.slice(0, keptRuns))}\n`;
  };
  try {
    await update(store, `${runsFolder(job)}${settings.node}`, edit, { author: 'backup' });
  } catch (error) {
    log.warn({ err: error, job: job.id }, 'the result of a job could not be recorded');
  }
}

/** One run, with the guests that the job selected at its start. */
export type Run = Pick<NodeRecord, 'time' | 'guests'>;

/** Like `recordRun`, but leaves no record behind if the job has been removed during the run. */
export async function recordIfPresent(
  services: HistoryServices,
  job: Section,
  record: NodeRecord,
): Promise<void> {
  if (jobsOfType(services.store, job.type).some(({ id }) => id === job.id))
    await recordRun(services, job, record);
}

/** Records the start of this node's task, and its result in the background. */
export async function trackRun(services: TaskServices, job: Section, run: Run, upid: string): Promise<void> {
  await recordIfPresent(services, job, { ...run, upid, status: 'running' });
  services.tasks
    .wait(upid)
    .then((task) => recordIfPresent(services, job, { ...run, upid, ...resultOfTask(task) }))
    .catch((err: unknown) => services.log.warn({ err, job: job.id }, 'the result of a job is unknown'));
}

/** Starts this node's task of a run and tracks it. A start that fails is recorded too. Returns the UPID. */
export async function startTrackedRun(
  services: TaskServices,
  job: Section,
  run: Run,
  start: () => Promise<string>,
): Promise<string> {
  try {
    const upid = await start();
    await trackRun(services, job, run, upid);
    return upid;
  } catch (error) {
    const problem = withTexts({ problem: textOf(error) });
    await recordIfPresent(services, job, { ...run, status: 'failed', ...problem });
    throw error;
  }
}

/** Returns the value of `guests` for a record. */
export function countByNode(guests: readonly { readonly node: string }[]): Record<string, number> {
  const counts = new Map<string, number>();
  for (const { node } of guests) counts.set(node, (counts.get(node) ?? 0) + 1);
  return Object.fromEntries(counts);
}

export function resultOfTask(task: TaskRow): Pick<NodeRecord, 'status' | 'problem' | 'texts'> {
  const status = taskOutcome(task.status);
  if (status !== 'failed') return { status };
  return { status: 'failed', ...withTexts({ problem: textIn(task, 'status') }) };
}

/** Returns the newest run since `missedTime` that took place without `node`, or else `missedTime`. In seconds. */
export function missedRunTime(store: ConfigStore, job: Section, node: string, missedTime: number): number {
  const records = recordsByNode(store, job);
  const own = new Set(records.get(node)?.map(({ time }) => time));
  const times = [...records.values()].flat().map(({ time }) => time);
  return Math.max(missedTime, ...times.filter((time) => !own.has(time)));
}

const worstFirst = ['failed', 'missed', 'unknown', 'running', 'warning', 'ok'] as const;

const worstOf = (nodes: readonly NodeResult[]) =>
  worstFirst.find((candidate) => nodes.some((result) => result.status === candidate));

/**
 * Returns the recent runs of a job, the newest first. `now` is in seconds since the epoch. A node whose records are
 * damaged counts as unknown in the newest run, or in a run at `now` if there is no other.
 */
export function jobRuns(
  store: ConfigStore,
  job: Section,
  isOnline: (node: string) => boolean,
  now: number,
): JobRun[] {
  const records = recordsByNode(store, job);
  const times = new Set([...records.values()].flat().map(({ time }) => time));
  const runs = [...times]
    .sort((a, b) => b - a)
    .slice(0, keptRuns)
    .flatMap((time) => {
      const nodes = nodeResults(records, time, isOnline, now);
      const status = worstOf(nodes);
      return status === undefined ? [] : [{ id: job.id, time, status, nodes }];
    });
  const [newest, ...older] = runs;
  const guestsOn = (node: string) => newest?.nodes.find((result) => result.node === node)?.guests;
  // A node that has left the cluster never replaces its document, and must not affect the runs without it.
  const unreadable = unreadableResults(store, job)
    .filter(({ node }) => !newest || isOnline(node) || guestsOn(node) !== undefined)
    .map((result) => ({ ...result, guests: guestsOn(result.node) ?? 0 }));
  if (unreadable.length === 0) return runs;
  const readable =
    newest?.nodes.filter(({ node }) => !unreadable.some((result) => result.node === node)) ?? [];
  const nodes = [...readable, ...unreadable].sort((a, b) => a.node.localeCompare(b.node));
  const time = newest?.time ?? Math.floor(now);
  return [{ id: job.id, time, status: worstOf(nodes) ?? 'unknown', nodes }, ...older];
}

/** Returns the fields that the API reports for a job of any type. */
export function jobOverview(store: ConfigStore, job: Section, isOnline: (node: string) => boolean) {
  const next = isEnabled(job) ? nextRun(job, Date.now()) : undefined;
  const runs = jobRuns(store, job, isOnline, Date.now() / 1000);
  return {
    id: job.id,
    enabled: isEnabled(job) ? (1 as const) : (0 as const),
    digest: jobDigest(job),
    ...(next === undefined ? {} : { 'next-run': Math.floor(next / 1000) }),
    ...(runs[0] ? { status: runs[0].status } : {}),
    runs,
  };
}

function nodeResults(
  records: ReadonlyMap<string, readonly NodeRecord[]>,
  time: number,
  isOnline: (node: string) => boolean,
  now: number,
): NodeResult[] {
  const reported = new Map(
    [...records].flatMap(([node, list]) =>
      list.filter((record) => record.time === time).map((record) => [node, record] as const),
    ),
  );
  const results = new Map<string, NodeResult>();
  for (const [node, { status, guests, upid, ...record }] of reported) {
    for (const [other, count] of Object.entries(guests)) {
      // A node in another time zone is due at another time, and so has runs of its own.
      const isSameZone = (records.get(other)?.[0]?.zone ?? record.zone) === record.zone;
      if (reported.has(other) || !isSameZone) continue;
      const mayStillStart = isOnline(other) && now < time + startGraceSeconds;
      results.set(other, { node: other, guests: count, status: mayStillStart ? 'running' : 'unknown' });
    }
    if (status === 'skipped') continue;
    results.set(node, {
      node,
      guests: guests[node] ?? 0,
      status: status === 'running' && !isOnline(node) ? 'unknown' : status,
      ...(upid === undefined ? {} : { upid }),
      ...withTexts({ problem: textIn(record, 'problem') }),
    });
  }
  return [...results.values()].sort((a, b) => a.node.localeCompare(b.node));
}

/** Completes the records of the runs that an earlier daemon of this node started. */
export async function completeRecords(services: TaskServices, jobs: readonly Section[]): Promise<void> {
  const { store, settings, tasks } = services;
  const complete = async (job: Section, record: NodeRecord) => {
    const { status, upid = '' } = record;
    if (status !== 'running') return;
    const result = tasks.get(upid) ? resultOfTask(await tasks.wait(upid)) : { status: 'failed' as const };
    await recordRun(services, job, { ...record, ...result });
  };
  await Promise.all(
    jobs.flatMap((job) =>
      (recordsByNode(store, job).get(settings.node) ?? []).map((record) => complete(job, record)),
    ),
  );
}

/** Adds run records to a job type whose `start` resolves to the UPID of its only task. */
export const withRunRecords = (services: TaskServices, type: JobType): JobType => ({
  ...type,
  recover: () => completeRecords(services, jobsOfType(services.store, type.type)),
  async start(job, timeMs = Date.now()) {
    const run = { time: Math.floor(timeMs / 1000), guests: {} };
    const started = await type.start(job, timeMs).catch(async (error: unknown) => {
      await recordRun(services, job, { ...run, status: 'failed', ...withTexts({ problem: textOf(error) }) });
      throw error;
    });
    const upid = String(started);
    await recordRun(services, job, { ...run, upid, status: 'running' });
    await recordRun(services, job, { ...run, upid, ...resultOfTask(await services.tasks.wait(upid)) });
  },
});
