/**
 * Stores replication jobs in `replication.cfg`, in `local: VMID-NUMBER` sections as in Proxmox VE. Each job's
 * progress is stored in `replication-state/VMID-NUMBER.json`. It is shared with all nodes because another
 * node may have to start the guest from the replica.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { nextEvent, parseCalendarEvent } from '@ryokan/api/schema/calendar-event.ts';
import { replicationFields } from '@ryokan/api/schema/cluster-options.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text, type TextsByProperty } from '@ryokan/api/text.ts';
import { clusterTime } from '../cluster/cluster-time.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { datacenterOption } from '../config-store/documents/datacenter-options.ts';
import {
  type JobSection,
  replicationCfg,
  replicationJobSections,
} from '../config-store/documents/replication-config.ts';
import {
  changeSections,
  formatSections,
  parseSections,
  type Section,
  sectionValue,
  withValues,
} from '../config-store/documents/section-document.ts';
import { type ConfigStore, ConflictError } from '../config-store/store.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { epochOf } from '../guests/core/ha-start.ts';
import { currentIdentity } from '../guests/core/identity.ts';

export interface ReplicationJob {
  readonly id: string;
  readonly vmid: number;
  readonly target: string;
  /**
   * Node that the guest is on. After a failover, this node becomes the job's target.
   */
  readonly source: string | undefined;
  readonly schedule: string;
  /** Rate limit in MB/s. */
  readonly rate: number | undefined;
  readonly isDisabled: boolean;
  readonly skipsFreeze?: true;
  /** Set if the job is marked for removal. `full` also removes the replica, and `local` keeps it. */
  readonly removal: 'local' | 'full' | undefined;
  readonly comment: string | undefined;
}

export interface ReplicationState {
  /** Point in time of the replica, in seconds since the epoch. 0 if there is no replica. */
  readonly lastSync: number;
  /** Start time of the last run, in seconds since the epoch. */
  readonly lastTry: number;
  /** Duration of the last run in seconds. */
  readonly duration: number;
  /** Number of consecutive failed runs. */
  readonly failures: number;
  readonly error?: string;
  /** Translatable form of the error, for clients. */
  readonly texts?: TextsByProperty;
  /** Task ID of the last run. */
  readonly upid?: string;
  /** IDs of the volumes on the target, without the base prefix of linked clones. */
  readonly volumes: readonly string[];
  /**
   * Node that owned the guest before a failover or migration. That node still has older copies of the
   * guest's volumes.
   */
  readonly formerNode?: string;
  /**
   * Last modification time of a stopped guest's files. If it has not changed, there is nothing to replicate.
   */
  readonly unchanged?: string;
  /** ID of the replica's point in time. A VM counts as unchanged only if the target still reports this ID. */
  readonly moment?: string;
  /** Number of runs that have begun a full snapshot stream since the last run that sent only increments. */
  readonly fullStreams?: number;
  /** The uid of the guest that the replica belongs to. */
  readonly uid?: string | undefined;
  /** Since when a job without a replica has waited for a run to start, in seconds since the epoch. */
  readonly waitingSince?: number | undefined;
  /** True if the last failure was a run that could not start. The job then runs as soon as it can. */
  readonly wasSkipped?: boolean;
  /** True if the guest's node was shut down in order, and the replica lacks the last writes before that. */
  readonly lacksFinalRun?: boolean;
  /** The guest's epoch at the last successful run, if the guest was stopped then. */
  readonly stoppedEpoch?: number;
  /** True if the guest was rolled back to a snapshot after the last successful run. */
  readonly wasRolledBack?: boolean;
  /** The members of `volumes` that the guest has lost since. A volume with such a name is a different disk. */
  readonly removedVolumes?: readonly string[];
}

/** Returns true if the job has never had data on its target, so that no volume there can be its own. */
export const isFirstRun = ({ volumes, formerNode }: ReplicationState): boolean =>
  volumes.length === 0 && formerNode === undefined;

export const noState: ReplicationState = { lastSync: 0, lastTry: 0, duration: 0, failures: 0, volumes: [] };

const defaultSchedule = '*/15';
export const maxClockDifferenceMs = 60_000;
/** Backoff before retrying a failed run, by number of consecutive failures. */
const retryDelaysMinutes = [5, 10, 15, 30];

export function replicationJobs(store: Pick<ConfigStore, 'get'>): ReplicationJob[] {
  return replicationJobSections(store).map(jobOf);
}

function jobOf({ section, vmid, target }: JobSection): ReplicationJob {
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
    ...(isOn('skip-freeze-fs') ? { skipsFreeze: true as const } : {}),
    removal: removal === 'full' || removal === 'local' ? removal : undefined,
  };
}

export function requireReplicationJob(store: Pick<ConfigStore, 'get'>, id: string): ReplicationJob {
  const job = replicationJobs(store).find((candidate) => candidate.id === id);
  if (!job) throw new RyokanError('not-found', msg`[replication.noJob] no such replication job '${id}'`);
  return job;
}

export const statePath = (id: string): string => catalog.replicationState.path(id);

export function replicationState(store: Pick<ConfigStore, 'get'>, id: string): ReplicationState {
  return { ...noState, ...catalog.replicationState.as<Partial<ReplicationState>>().read(store, id) };
}

/** A loop over all jobs skips such a job. The health check of the config files reports it. */
export function hasDamagedState(store: Pick<ConfigStore, 'get'>, id: string): boolean {
  return catalog.replicationState.inspect(store.get(statePath(id))?.text ?? '{}').damage !== undefined;
}

/** Maximum number of attempts for a transaction that conflicts with concurrent changes. */
export const maxAttempts = 20;

/**
 * Swaps a job's source and target after the guest has moved to the target node. `copy` describes the replica
 * that remains on the former source. The guest's other jobs get their new source in the same transaction, so that a
 * second failover never finds the jobs half updated.
 *
 * If `copy` is omitted and the job is already reversed, nothing is changed. The former source may have
 * recorded its replica in the meantime, and that record must be kept.
 */
export async function reverseJob(
  store: ConfigStore,
  job: ReplicationJob,
  copy?: Pick<ReplicationState, 'lastSync' | 'lastTry' | 'volumes' | 'uid'>,
): Promise<void> {
  const { id, vmid, target } = job;
  for (let attempt = 1; ; attempt++) {
    const document = store.get(replicationCfg);
    const sections = parseSections(document?.text ?? '');
    const isNotReversed = sections.some(
      (section) => section.id === id && sectionValue(section, 'target') === target,
    );
    if (!copy && !isNotReversed) return;
    const others = replicationJobs(store).filter((other) => other.vmid === vmid && other.id !== id);
    const source = copy ? job.source : freeFormerNode(job, others);
    const reversed = (section: Section) => {
      if (section.id === id)
        return withValues(
          section,
          source === undefined
            ? { disable: ['1'], source: undefined }
            : { target: [source], source: [target] },
        );
      const isSibling = others.some((other) => other.id === section.id && other.target !== target);
      return isSibling ? withValues(section, { source: [target] }) : section;
    };
    const text = formatSections(sections.map(reversed), document?.text);
    const { duration, upid } = replicationState(store, id);
    const former = source === undefined ? {} : { formerNode: source };
    const state = { ...noState, duration, upid, ...former, ...copy };
    const writes = [
      { path: replicationCfg, text },
      { path: statePath(id), text: `${JSON.stringify(state)}\n` },
    ];
    try {
      const conditions = [{ path: replicationCfg, revision: document?.revision ?? 0 }];
      await store.commit(conditions, writes, { author: 'replication' });
      return;
    } catch (error) {
      if (!(error instanceof ConflictError) || attempt >= maxAttempts) throw error;
    }
  }
}

/**
 * Returns the node that a reversed job replicates to. If another job has that node as its target, an earlier move was
 * recorded in only one of the two jobs, and the other job's source is the node that is left without a job.
 */
function freeFormerNode(
  { source, target }: ReplicationJob,
  others: readonly ReplicationJob[],
): string | undefined {
  const jobTo = (node: string | undefined) => others.find((other) => other.target === node && !other.removal);
  const rival = jobTo(source);
  if (!rival) return source;
  return rival.source === target || jobTo(rival.source) ? undefined : rival.source;
}

/**
 * Marks the guest's replication jobs for removal after the user has destroyed the guest. Each target node
 * removes its replica when it sees the mark. A node that is offline does so later.
 */
export async function requestReplicaRemoval(store: ConfigStore, vmid: number, author: string): Promise<void> {
  const ids = replicationJobs(store).flatMap((job) => (job.vmid === vmid && !job.removal ? job.id : []));
  if (ids.length === 0) return;
  await changeSections(store, replicationCfg, { author }, (sections) =>
    sections.map((section) =>
      ids.includes(section.id) ? withValues(section, { remove_job: ['full'] }) : section,
    ),
  );
}

/** Deletes a job and its state. */
export async function deleteReplicationJob(store: ConfigStore, id: string, author: string): Promise<void> {
  await changeSections(store, replicationCfg, { author }, (sections) =>
    sections.filter((section) => section.id !== id),
  );
  await store.commit([], [{ path: statePath(id), text: null }], { author });
}

/** Deletes a job that is marked for removal. Does nothing if a new job has taken its ID in the meantime. */
export async function deleteMarkedJob(store: ConfigStore, id: string, author: string): Promise<void> {
  const isReplaced = replicationJobs(store).some((job) => job.id === id && !job.removal);
  if (!isReplaced) await deleteReplicationJob(store, id, author);
}

/** Returns the time of a job's next run in ms since the epoch, or undefined if it will never run. */
export function nextSync(job: ReplicationJob, state: ReplicationState): number | undefined {
  if (job.removal) return 0;
  if (job.isDisabled) return undefined;
  if (state.lastTry === 0) return 0;
  const last = state.lastTry * 1000;
  // The clock was set back, or that of the guest's former node was ahead. Waiting for it would let the replica age.
  if (last > Date.now() + maxClockDifferenceMs) return 0;
  if (state.failures > 0)
    return (
      last + (retryDelaysMinutes[Math.min(state.failures, retryDelaysMinutes.length) - 1] as number) * 60_000
    );
  return nextEvent(parseCalendarEvent(job.schedule), last);
}

/** Default for the maximum age of a replica that a guest may be started from. */
const defaultMaxAgeMinutes = 60;

interface WantedReplica {
  readonly vmid: number;
  readonly node: string;
  readonly volids: readonly string[];
  /** If true, the age limit is ignored. */
  readonly atAnyAge: boolean;
}

/** Returns the reason why a guest cannot be started from its replica on `node`, or undefined if it can. */
export function replicaBlockingReason(
  store: ConfigStore,
  { vmid, node, volids, atAnyAge }: WantedReplica,
): Text | undefined {
  const age = replicaAge(store, vmid, node, volids);
  if (age === undefined) return msg`[replication.noCopy] node '${node}' has no copy of its disks`;
  // The replica can disappear at any time. Until it does, the user can still recover the guest from it by hand.
  if (jobOfCopy(store, vmid, node)?.removal)
    return msg`[replication.copyBeingRemoved] its replication job to node '${node}' is being removed`;
  if (atAnyAge) return undefined;
  if (stateOfCopy(store, vmid, node)?.lacksFinalRun)
    return msg`[replication.lacksFinalRun] its copy on node '${node}' lacks the last writes before the shutdown of its node`;
  if (isCompleteSinceClusterShutdown(store, vmid, node)) return undefined;
  const text = datacenterOption(store, 'replication');
  const limit =
    (text === undefined ? undefined : parsePropertyString(replicationFields, text)['max-age']) ??
    defaultMaxAgeMinutes;
  const minutes = Math.floor(age / 60_000);
  if (limit === 0 || minutes <= limit) return undefined;
  return msg`[replication.copyTooOld] its copy on node '${node}' is ${minutes} minutes old, and the limit is ${limit} (datacenter option 'replication', max-age)`;
}

/**
 * Returns whether the replica is of the stopped guest, and the guest's node has not reported since a cluster
 * shutdown. The epoch alone is no proof, because a start while HA is disarmed does not change it.
 */
function isCompleteSinceClusterShutdown(store: ConfigStore, vmid: number, node: string): boolean {
  if (stateOfCopy(store, vmid, node)?.stoppedEpoch !== epochOf(store, vmid)) return false;
  return catalog.haAgentStatus.read(store, guestOwner(store, vmid)?.node ?? '')?.cluster_shutdown === 1;
}

/**
 * Returns the age in ms of the replica on `node`, or undefined if that node has no replica of all these
 * volumes.
 */
export function replicaAge(
  store: ConfigStore,
  vmid: number,
  node: string,
  volids: readonly string[],
): number | undefined {
  const { lastSync, volumes, removedVolumes = [] } = stateOfCopy(store, vmid, node) ?? noState;
  const isCopied = (volid: string) => volumes.includes(volid) && !removedVolumes.includes(volid);
  if (lastSync === 0 || !volids.map(withoutBase).every(isCopied)) return undefined;
  // A run succeeds only if the clocks of its two nodes agree. This node's clock may be wrong all the same.
  return Math.max(0, clusterTime(store) - lastSync * 1000);
}

/** Returns the job that copies the guest to `node`. A job that is marked for removal comes last. */
function jobOfCopy(store: ConfigStore, vmid: number, node: string): ReplicationJob | undefined {
  const jobs = replicationJobs(store).filter((job) => job.vmid === vmid && job.target === node);
  return jobs.find(({ removal }) => !removal) ?? jobs[0];
}

/** Returns the state of the job that copies the guest to `node`, unless its replica is that of an earlier guest. */
function stateOfCopy(store: ConfigStore, vmid: number, node: string): ReplicationState | undefined {
  const job = jobOfCopy(store, vmid, node);
  // HA must neither start a replica of unknown age nor fail for the other guests.
  if (!job || hasDamagedState(store, job.id)) return undefined;
  const state = replicationState(store, job.id);
  const isOfOtherGuest =
    state.uid !== undefined && areDifferentGuests(state.uid, currentIdentity(store, vmid)?.uid);
  return isOfOtherGuest ? undefined : state;
}

/** Guests and records of earlier releases have no uid, which proves nothing. */
export const areDifferentGuests = (uid: string | undefined, other: string | undefined): boolean =>
  uid !== undefined && other !== undefined && uid !== other;
