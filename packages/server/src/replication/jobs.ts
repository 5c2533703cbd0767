/**
 * Replication jobs: `replication.cfg`, sections `local: VMID-NUMBER` as in Proxmox VE. How far a job is stands in
 * `replication-state/VMID-NUMBER.json`, for all nodes: one of them may have to go on with the copy.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { nextEvent, parseCalendarEvent } from '@ryokan/api/schema/calendar-event.ts';
import { replicationFields } from '@ryokan/api/schema/cluster-options.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text, type TextsByProperty } from '@ryokan/api/text.ts';
import { datacenterOption } from '../config-store/documents/datacenter-options.ts';
import {
  changeSections,
  formatSections,
  parseSections,
  type Section,
  sectionValue,
  withValues,
} from '../config-store/documents/section-document.ts';
import { type ConfigStore, ConflictError } from '../config-store/store.ts';

export const replicationCfg = 'replication.cfg';

export interface ReplicationJob {
  readonly id: string;
  readonly vmid: number;
  readonly target: string;
  /** Node that the guest was on when the job last ran: after a failover it becomes the target. */
  readonly source: string | undefined;
  readonly schedule: string;
  /** MB/s. */
  readonly rate: number | undefined;
  readonly isDisabled: boolean;
  /** It is to go: with the copies (`full`), or without them. */
  readonly removal: 'local' | 'full' | undefined;
  readonly comment: string | undefined;
}

export interface ReplicationState {
  /** Moment that the copy shows; seconds since the epoch, 0 for none. */
  readonly lastSync: number;
  /** Begin of the last run; seconds since the epoch. */
  readonly lastTry: number;
  /** Of the last run; seconds. */
  readonly duration: number;
  /** Runs in a row that have failed. */
  readonly failures: number;
  readonly error?: string;
  /** The error for clients that translate it. */
  readonly texts?: TextsByProperty;
  /** Task of the last run. */
  readonly upid?: string;
  /** Volume ids that the target has, without the bases of linked clones. */
  readonly volumes: readonly string[];
  /** Node that had the guest before a failover or a migration: its volumes are older states of the present ones. */
  readonly formerNode?: string;
  /** Of a guest that does not run: when its files were changed last. Nothing new, nothing to copy. */
  readonly unchanged?: string;
}

export const noState: ReplicationState = { lastSync: 0, lastTry: 0, duration: 0, failures: 0, volumes: [] };

const defaultSchedule = '*/15';
/** Minutes until a failed run is repeated: longer each time. */
const pauses = [5, 10, 15, 30];

export function replicationJobs(store: Pick<ConfigStore, 'get'>): ReplicationJob[] {
  return parseSections(store.get(replicationCfg)?.text ?? '').flatMap((section) => {
    const target = sectionValue(section, 'target');
    const vmid = Number(/^(\d+)-\d+$/.exec(section.id)?.[1]);
    return section.type === 'local' && target !== undefined && vmid ? [jobOf(section, vmid, target)] : [];
  });
}

function jobOf(section: Section, vmid: number, target: string): ReplicationJob {
  const value = (key: string) => sectionValue(section, key);
  const isOn = (key: string) => value(key) !== undefined && value(key) !== '0';
  const rate = Number(value('rate'));
  const removal = value('remove_job');
  return {
    id: section.id,
    vmid,
    target,
    source: value('source'),
    comment: value('comment'),
    schedule: value('schedule') ?? defaultSchedule,
    rate: rate > 0 ? rate : undefined,
    isDisabled: isOn('disable'),
    removal: removal === 'full' || removal === 'local' ? removal : undefined,
  };
}

export function requireReplicationJob(store: Pick<ConfigStore, 'get'>, id: string): ReplicationJob {
  const job = replicationJobs(store).find((one) => one.id === id);
  if (!job) throw new RyokanError('not-found', msg('replication.noJob')`no such replication job '${id}'`);
  return job;
}

const statePath = (id: string): string => `replication-state/${id}.json`;

export function replicationState(store: Pick<ConfigStore, 'get'>, id: string): ReplicationState {
  const text = store.get(statePath(id))?.text;
  return text === undefined ? noState : { ...noState, ...(JSON.parse(text) as Partial<ReplicationState>) };
}

export async function writeReplicationState(
  store: ConfigStore,
  id: string,
  state: ReplicationState,
): Promise<void> {
  await store.commit([], [{ path: statePath(id), text: `${JSON.stringify(state)}\n` }], {
    author: 'replication',
  });
}

/** Times that a transaction is tried again after somebody else's change. */
const mostAttempts = 20;

/**
 * The guest is on the target of its job by now: from there it is copied back to the node that it came from. `copy`: what that node has of it. Without it
 * nothing is done when the job goes in the other direction already, since that node may have said what it has.
 */
export async function reverseJob(
  store: ConfigStore,
  { id, target, source }: ReplicationJob,
  copy?: Pick<ReplicationState, 'lastSync' | 'lastTry' | 'volumes'>,
): Promise<void> {
  const reversed = (one: Section) =>
    withValues(one, source === undefined ? { disable: ['1'] } : { target: [source], source: [target] });
  for (let attempt = 1; ; attempt++) {
    const document = store.get(replicationCfg);
    const sections = parseSections(document?.text ?? '');
    const isOpen = sections.some((one) => one.id === id && sectionValue(one, 'target') === target);
    if (!copy && !isOpen) return;
    const text = formatSections(sections.map((one) => (one.id === id ? reversed(one) : one)));
    const { error: _error, texts: _texts, unchanged: _unchanged, ...kept } = replicationState(store, id);
    const { lastSync, lastTry, volumes } = copy ?? noState;
    const former = source === undefined ? {} : { formerNode: source };
    const state = { ...kept, ...former, lastSync, lastTry, volumes, failures: 0 };
    const writes = [
      { path: replicationCfg, text },
      { path: statePath(id), text: `${JSON.stringify(state)}\n` },
    ];
    try {
      const conditions = [{ path: replicationCfg, revision: document?.revision ?? 0 }];
      await store.commit(conditions, writes, { author: 'replication' });
      return;
    } catch (error) {
      if (!(error instanceof ConflictError) || attempt >= mostAttempts) throw error;
    }
  }
}

/** Records that the user destroyed the guest. Each target removes its replica when it sees the mark, even if it is offline now. */
export async function requestReplicaRemoval(store: ConfigStore, vmid: number, author: string): Promise<void> {
  const ids = replicationJobs(store).flatMap((job) => (job.vmid === vmid && !job.removal ? job.id : []));
  if (ids.length === 0) return;
  await changeSections(store, replicationCfg, { author }, (sections) =>
    sections.map((one) => (ids.includes(one.id) ? withValues(one, { remove_job: ['full'] }) : one)),
  );
}

/** Forgets a job and its state. */
export async function forgetReplicationJob(store: ConfigStore, id: string, author: string): Promise<void> {
  await changeSections(store, replicationCfg, { author }, (sections) =>
    sections.filter((one) => one.id !== id),
  );
  await store.commit([], [{ path: statePath(id), text: null }], { author });
}

/** When a job is to run next; milliseconds since the epoch. Undefined: never. */
export function nextSync(job: ReplicationJob, state: ReplicationState): number | undefined {
  if (job.removal) return 0;
  if (job.isDisabled) return undefined;
  if (state.lastTry === 0) return 0;
  const last = state.lastTry * 1000;
  if (state.failures > 0)
    return last + (pauses[Math.min(state.failures, pauses.length) - 1] as number) * 60_000;
  return nextEvent(parseCalendarEvent(job.schedule), last);
}

/** Minutes. */
const defaultMaxAge = 60;

interface WantedReplica {
  readonly vmid: number;
  readonly node: string;
  readonly volids: readonly string[];
  /** Its age does not matter. */
  readonly atAnyAge: boolean;
}

/** Why a guest cannot go on from its copy on `node`; undefined: it can. */
export function replicaObstacle(
  store: Pick<ConfigStore, 'get'>,
  { vmid, node, volids, atAnyAge }: WantedReplica,
): Text | undefined {
  const age = replicaAge(store, vmid, node, volids);
  if (age === undefined) return msg('replication.noCopy')`node '${node}' has no copy of its disks`;
  if (atAnyAge) return undefined;
  const text = datacenterOption(store, 'replication');
  const limit =
    (text === undefined ? undefined : parsePropertyString(replicationFields, text)['max-age']) ??
    defaultMaxAge;
  const minutes = Math.floor(age / 60_000);
  if (limit === 0 || minutes <= limit) return undefined;
  return msg(
    'replication.copyTooOld',
  )`its copy on node '${node}' is ${minutes} minutes old, and the limit is ${limit} (datacenter option 'replication', max-age)`;
}

/** The copy of these volumes on `node`: its age in milliseconds; undefined when that node has none. */
export function replicaAge(
  store: Pick<ConfigStore, 'get'>,
  vmid: number,
  node: string,
  volids: readonly string[],
): number | undefined {
  const job = replicationJobs(store).find((one) => one.vmid === vmid && one.target === node);
  if (!job) return undefined;
  const { lastSync, volumes } = replicationState(store, job.id);
  if (lastSync === 0 || !volids.every((volid) => volumes.includes(withoutBase(volid)))) return undefined;
  return Math.max(0, Date.now() - lastSync * 1000);
}
