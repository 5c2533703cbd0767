/** Changes to replication jobs that users request. See jobs.ts for the stored format. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Membership } from '../cluster/membership.ts';
import { replicationCfg } from '../config-store/documents/replication-config.ts';
import { changeSections, type Section, withValues } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { type ReplicationJob, replicationJobs, requireReplicationJob } from './jobs.ts';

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
  if (!owner) throw new ParameterError({ id: msg('replication.noGuest')`Guest ${vmid} does not exist` });
  if (!membership.members?.nodes[target])
    throw new ParameterError({ target: msg('cluster.noSuchNode')`no such node '${target}'` });
  if (owner.node === target)
    throw new ParameterError({ target: msg('replication.sameNode')`The guest is on this node already` });
  await changeSections(store, replicationCfg, { author }, (sections) => {
    if (sections.some((section) => section.id === id))
      throw new RyokanError('exists', msg('replication.exists')`replication job '${id}' already exists`);
    const others = replicationJobs(store).filter((job) => job.vmid === vmid);
    if (others.some((job) => job.target === target))
      throw new RyokanError(
        'exists',
        msg('replication.targetTaken')`Guest ${vmid} already has a replication job to node '${target}'`,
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
  requireReplicationJob(store, id);
  const without = Object.fromEntries(removed.map((key) => [key, undefined]));
  await changeSections(store, replicationCfg, { author, digest }, (sections) =>
    sections.map((section) =>
      section.id === id ? withOptions(withValues(section, without), options) : section,
    ),
  );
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
