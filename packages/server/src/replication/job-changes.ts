/** Changes to replication jobs that users request. See jobs.ts for the stored format. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Membership } from '../cluster/membership.ts';
import { replicationCfg } from '../config-store/documents/replication-config.ts';
import { changeSections, type Section, withValues } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { guestOwner, salvageGuest } from '../guests/core/guest-store.ts';
import { identityOf } from '../guests/core/identity.ts';
import {
  deleteMarkedJob,
  type ReplicationJob,
  replicationJobs,
  replicationState,
  requireReplicationJob,
} from './jobs.ts';
import { templateText } from './source/volumes.ts';

/** Values by their key in `replication.cfg`. Undefined values are ignored. */
type JobOptions = Readonly<Record<string, unknown>>;

export const vmidOfJob = (id: string): number => Number(id.split('-')[0]);

/** Rejects with 'exists' if the ID is taken, or if the guest already has a job with this target. */
export async function createReplicationJob(
  { store, membership }: { readonly store: ConfigStore; readonly membership: Membership },
  { id, type, target }: { readonly id: string; readonly type: string; readonly target: string },
  options: JobOptions,
  author: string,
): Promise<void> {
  const vmid = vmidOfJob(id);
  const owner = guestOwner(store, vmid);
  if (!owner) throw new ParameterError({ id: msg`[replication.noGuest] guest ${vmid} does not exist` });
  if (!membership.members?.nodes[target])
    throw new ParameterError({ target: msg`[cluster.noSuchNode] no such node '${target}'` });
  if (owner.node === target)
    throw new ParameterError({ target: msg`[replication.sameNode] the guest is on this node already` });
  const { properties } = salvageGuest(store, owner.type, owner.node, vmid).file;
  if (properties.template === '1') throw new ParameterError({ id: templateText(vmid) });
  // The job of a destroyed guest stays until its target is online. Without it, that node sets the replica aside.
  // A migration's temporary job is marked for removal too, and must stay.
  const isOfEarlierGuest = (job: ReplicationJob) =>
    job.removal === 'full' &&
    properties.lock !== 'migrate' &&
    replicationState(store, job.id).uid !== identityOf(properties).uid;
  for (const job of replicationJobs(store))
    if (job.vmid === vmid && (job.id === id || job.target === target) && isOfEarlierGuest(job))
      await deleteMarkedJob(store, job.id, author);
  await changeSections(store, replicationCfg, { author }, (sections) => {
    if (sections.some((section) => section.id === id))
      throw new RyokanError('exists', msg`[replication.exists] replication job '${id}' already exists`);
    const others = replicationJobs(store).filter((job) => job.vmid === vmid);
    if (others.some((job) => job.target === target))
      throw new RyokanError(
        'exists',
        msg`[replication.targetTaken] guest ${vmid} already has a replication job to node '${target}'`,
      );
    const values = { ...options, target, source: owner.node };
    return [...sections, withOptions({ type, id, lines: [] }, values)];
  });
}

interface JobChange {
  readonly options: JobOptions;
  /** Keys to delete. */
  readonly removed: readonly string[];
  /** If set, the change is rejected unless `replication.cfg` still has this digest. */
  readonly digest: string | undefined;
}

export async function updateReplicationJob(
  store: ConfigStore,
  id: string,
  { options, removed, digest }: JobChange,
  author: string,
): Promise<void> {
  assertValidChange(store, requireReplicationJob(store, id), options, removed);
  const without = Object.fromEntries(removed.map((key) => [key, undefined]));
  await changeSections(store, replicationCfg, { author, digest }, (sections) =>
    sections.map((section) =>
      section.id === id ? withOptions(withValues(section, without), options) : section,
    ),
  );
}

/** The other keys say where the job's replica is, so deleting them would lose track of it. */
const deletableKeys = ['schedule', 'rate', 'disable', 'skip-freeze-fs', 'comment', 'remove_job'];

function assertValidChange(
  store: ConfigStore,
  job: ReplicationJob,
  options: JobOptions,
  removed: readonly string[],
): void {
  const refused = removed.find((key) => !deletableKeys.includes(key));
  if (refused !== undefined)
    throw new ParameterError({
      delete: msg`[replication.notDeletable] option '${refused}' cannot be deleted. These options can: ${deletableKeys.join(', ')}`,
    });
  const { source } = options;
  // The guest is on the target until the job has been reversed after a failover.
  const isTrue = source === guestOwner(store, job.vmid)?.node && source !== job.target;
  if (source !== undefined && source !== job.source && !isTrue)
    throw new ParameterError({
      source: msg`[replication.wrongSource] the source must be the node of guest ${job.vmid}. Omit this option, because it is set automatically`,
    });
}

/** Marks a job so that its next run removes it. */
export async function markJobForRemoval(
  store: ConfigStore,
  id: string,
  removal: NonNullable<ReplicationJob['removal']>,
  author: string,
): Promise<void> {
  await changeSections(store, replicationCfg, { author }, (sections) =>
    sections.map((section) => (section.id === id ? withOptions(section, { remove_job: removal }) : section)),
  );
}

function withOptions(section: Section, options: JobOptions): Section {
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  const textOf = (value: unknown) => (typeof value === 'boolean' ? (value ? '1' : '0') : String(value));
  return withValues(section, Object.fromEntries(given.map(([key, value]) => [key, [textOf(value)]])));
}
