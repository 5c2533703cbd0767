/**
 * Joins tasks, configuration changes, HA decisions and findings into one timeline. Each node keeps its own
 * tasks and events, so the timeline of the cluster queries all nodes.
 */

import { createHash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { clusterTimeline, TimelineEntry } from '@ryokan/api/methods/node/timeline.ts';
import { taskOutcome } from '@ryokan/api/schema/upid.ts';
import { msg, textIn, withTexts } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { HealthReader } from '../../host/health-reader.ts';
import { taskRow, visibleTasks } from '../../status/task-access.ts';
import type { EventLog, RecordedEvent } from '../../tasks/event-log.ts';
import type { TaskRow, Tasks } from '../../tasks/tasks.ts';
import { configEntries } from './timeline-config.ts';
import {
  entryId,
  guestVisibility,
  isOnPage,
  newestFirst,
  type TimelineQuery,
  timeRange,
} from './timeline-query.ts';

export interface TimelineServices {
  readonly store: ConfigStore;
  readonly tasks: Pick<Tasks, 'list'>;
  readonly eventLog: EventLog;
  readonly health: Pick<HealthReader, 'localHistory'>;
  readonly settings: { readonly node: string };
}

/** Returns the entries that this node has recorded. */
export async function nodeEntries(
  services: TimelineServices,
  caller: Caller,
  query: TimelineQuery,
): Promise<TimelineEntry[]> {
  const wants = (kind: TimelineEntry['kind']) => (query.kind ?? kind) === kind;
  const parts = await Promise.all([
    wants('ha') || wants('cluster') || wants('task') ? eventEntries(services, caller, query) : [],
    wants('finding') ? findingEntries(services, caller, query) : [],
    wants('task') ? taskEntries(services, caller, query) : [],
  ]);
  return parts.flat().sort(newestFirst).slice(0, query.limit);
}

/** `peers` returns the entries of each other node, and rejects if that node cannot be read. */
export async function clusterEntries(
  services: TimelineServices,
  caller: Caller,
  query: TimelineQuery,
  peers: ReadonlyMap<string, () => Promise<TimelineEntry[]>>,
): Promise<ResultOf<typeof clusterTimeline>> {
  const missing: string[] = [];
  const readPeer = ([node, read]: [string, () => Promise<TimelineEntry[]>]) =>
    read().catch(() => {
      missing.push(node);
      return [];
    });
  const parts: TimelineEntry[][] = await Promise.all(
    query.kind === 'config' ? [] : [...[...peers].map(readPeer), nodeEntries(services, caller, query)],
  );
  if ((query.kind ?? 'config') === 'config') {
    // Older changes cannot be on this page. Most versions only set or clear a lock, so a search for more is long.
    const oldestMs = parts.flat().sort(newestFirst)[query.limit - 1]?.time ?? 0;
    const since = Math.max(query.since ?? 0, Math.floor(oldestMs / 1000));
    parts.push(await configEntries(services.store, caller, { ...query, since }));
  }
  const entries = parts.flat().sort(newestFirst).slice(0, query.limit);
  const next = entries[query.limit - 1]?.id;
  return { entries, ...(next === undefined ? {} : { next }), missing: missing.sort() };
}

function taskEntries({ tasks, settings }: TimelineServices, caller: Caller, query: TimelineQuery) {
  const { fromMs, toMs } = timeRange(query);
  const list = (source: 'active' | 'archive', since: number, until: number, limit: number) =>
    tasks.list({
      source,
      since,
      until,
      limit,
      ...(query.vmid === undefined ? {} : { vmid: query.vmid, withJobs: true }),
      ...visibleTasks(caller, settings.node),
    }).rows;
  const [from, to] = [fromMs / 1000, Math.floor(toMs / 1000)];
  if (from > to) return [];
  // Start times are whole seconds, and a page can end within one. So the first and last second are read whole.
  const oldest = list('archive', from, to - 1, query.limit).at(-1)?.starttime ?? from;
  return [...list('active', from, to, 0), ...list('archive', oldest, to, 0)]
    .map(taskEntry)
    .filter(({ id }) => isOnPage(query, id));
}

function taskEntry(row: TaskRow): TimelineEntry {
  const { upid, node, type, id, user, status = 'running', starttime } = row;
  const isFine = status === 'OK' || row.endtime === undefined;
  return {
    id: entryId(starttime * 1000, `a${encodeURI(upid).slice(0, 300)}`),
    time: starttime * 1000,
    kind: 'task',
    severity: isFine ? 'info' : taskOutcome(status) === 'warning' ? 'warning' : 'error',
    text: `${type}${id === '' ? '' : ` ${id}`}: ${status}`,
    node,
    ...(/^[1-9]\d{2,8}$/.test(id) ? { vmid: Number(id) } : {}),
    user,
    task: taskRow(row),
  };
}

const jobResultKinds = ['backup', 'snapshot'];

/** Omits the reason of a failure, which can name storages and other guests. */
function jobResultContent({ kind, severity, guests }: RecordedEvent) {
  const vmid = String(guests[0]);
  const [succeeded, failed] =
    kind === 'backup'
      ? [
          msg`[timeline.backedUp] Guest ${vmid} was backed up`,
          msg`[timeline.backupFailed] The backup of guest ${vmid} failed`,
        ]
      : [
          msg`[timeline.snapshotTaken] A job took a snapshot of guest ${vmid}`,
          msg`[timeline.snapshotFailed] A job could not take a snapshot of guest ${vmid}`,
        ];
  return { kind: 'task' as const, ...withTexts({ text: severity === 'error' ? failed : succeeded }) };
}

const eventsPerTurn = 500;

async function eventEntries(
  { eventLog, store, settings: { node } }: TimelineServices,
  caller: Caller,
  query: TimelineQuery,
): Promise<TimelineEntry[]> {
  const maySeeGuest = guestVisibility(store, caller);
  const seesAllTasks = visibleTasks(caller, node).owner === undefined;
  if (seesAllTasks && query.kind === 'task') return [];
  async function maySee({ kind, guests, time }: RecordedEvent): Promise<boolean> {
    // The task itself is listed instead.
    if (jobResultKinds.includes(kind) && seesAllTasks) return false;
    // The status of HA names all guests, and requires the same privilege.
    if (!jobResultKinds.includes(kind) && caller.can('/', ['Sys.Audit'])) return true;
    if (guests.length === 0) return false;
    for (const vmid of guests) if (!(await maySeeGuest(vmid, time))) return false;
    return true;
  }
  const { fromMs, toMs } = timeRange(query);
  const entries: TimelineEntry[] = [];
  let before = { time: toMs + 1, seq: 0 };
  for (;;) {
    const events = eventLog.list({
      fromMs,
      before,
      kinds: query.kind === 'task' ? jobResultKinds : query.kind && [query.kind],
      vmid: query.vmid,
      limit: eventsPerTurn,
    });
    for (const event of events) {
      const { seq, time, kind, severity, text, guests } = event;
      const id = entryId(time, `e${node}.${String(seq).padStart(12, '0')}`);
      before = event;
      if (!isOnPage(query, id) || !(await maySee(event))) continue;
      const vmid = query.vmid ?? guests[0];
      const content = kind === 'ha' || kind === 'cluster' ? { kind, text } : jobResultContent(event);
      entries.push({ id, time, severity, ...content, node, ...(vmid ? { vmid } : {}) });
      if (entries.length >= query.limit) return entries;
    }
    if (events.length < eventsPerTurn) return entries;
    await nextTurn();
  }
}

async function findingEntries(
  { health, store, settings }: TimelineServices,
  caller: Caller,
  query: TimelineQuery,
): Promise<TimelineEntry[]> {
  const { fromMs, toMs } = timeRange(query);
  const maySeeGuest = guestVisibility(store, caller);
  const subject = query.vmid === undefined ? undefined : (`guest/${query.vmid}` as const);
  const events = await health.localHistory({
    since: fromMs / 1000,
    until: toMs / 1000,
    subject,
    limit: Infinity,
  });
  const entries: TimelineEntry[] = [];
  for (const event of events) {
    const { node, change, severity } = event;
    const time = event.time * 1000;
    const digest = createHash('sha256').update(`${event.id} ${severity}`).digest('hex').slice(0, 16);
    const id = entryId(time, `f${settings.node}.${change}.${digest}`);
    const vmid = Number(/^guest\/(\d+)$/.exec(event.subject ?? '')?.[1]) || undefined;
    const isVisible =
      vmid === undefined
        ? caller.can('/', ['Sys.Audit']) &&
          (node === undefined || caller.can(`/nodes/${node}`, ['Sys.Audit']))
        : await maySeeGuest(vmid, time);
    if (!isVisible || !isOnPage(query, id)) continue;
    const text = textIn(event, 'text') ?? '';
    entries.push({
      id,
      time,
      kind: 'finding',
      severity: change === 'resolved' ? 'info' : severity === 'danger' ? 'error' : 'warning',
      ...withTexts({ text: change === 'resolved' ? msg`[timeline.resolved] Resolved: ${text}` : text }),
      ...(node === undefined ? {} : { node }),
      ...(vmid === undefined ? {} : { vmid }),
    });
  }
  return entries;
}
