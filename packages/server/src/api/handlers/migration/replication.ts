/** Handlers for replication jobs and their tasks. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  nodeReplication,
  nodeReplicationIndex,
  nodeReplicationLog,
  nodeReplicationRun,
  nodeReplicationStatus,
  replicaPrepareTarget,
  replicaRemove,
  replicaTargetEndpoint,
  replicationCreate,
  replicationDelete,
  replicationList,
  replicationRead,
  replicationUpdate,
} from '@ryokan/api/methods/migration/replication.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import {
  changeSections,
  type Section,
  sectionsDigest,
  withValues,
} from '../../../config-store/documents/section-document.ts';
import { guestOwner } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../guests/core/services.ts';
import {
  deleteReplicationJob,
  nextSync,
  type ReplicationJob,
  replicationCfg,
  replicationJobs,
  replicationState,
  requireReplicationJob,
} from '../../../replication/jobs.ts';
import { receiveTrees } from '../../../replication/lxc/receive.ts';
import { runReplication } from '../../../replication/run.ts';
import { type ReplicaOffer, receiveReplica } from '../../../replication/target/receive.ts';
import { removeReplica, removeReplicaMetadata } from '../../../replication/target/replica.ts';
import { replicaEndpointName } from '../../../replication/target/source-connection.ts';
import { readTargetEndpoint } from '../../../transfer/endpoint-file.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { childrenOf } from '../../directory.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

const guestOf = (id: string): number => Number(id.split('-')[0]);
const authorizeReplication = (call: Call, id: string): void =>
  call.authorize(`/vms/${guestOf(id)}`, ['VM.Replicate']);

/** Registers the task handlers, which both the daemon and the workers need. */
export function replicationTaskHandlers(table: HandlerTable, services: Services): void {
  table.onTask(nodeReplicationRun, {
    check({ id }, call) {
      authorizeReplication(call, id);
      requireReplicationJob(services.store, id);
    },
    run: ({ id }, task) => runReplication(services, id, task),
  });
  table.onTask(replicaPrepareTarget, {
    check: () => {},
    run({ id, offer }, task) {
      const arriving = JSON.parse(offer) as ReplicaOffer;
      return (arriving.isContainer ? receiveTrees : receiveReplica)(services, id, arriving, task);
    },
  });
}

export function replicationHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store, paths, tasks } = services;
  const visible = (call: Call) =>
    replicationJobs(store).filter(({ vmid }) => call.can(`/vms/${vmid}`, ['VM.Audit']));
  table.on(replicationList, (_params, call) => visible(call).map((job) => statusRow(services, job)));
  table.on(replicationRead, ({ id }, call) => {
    call.authorize(`/vms/${guestOf(id)}`, ['VM.Audit']);
    return { ...jobRow(requireReplicationJob(store, id)), digest: sectionsDigest(store, replicationCfg) };
  });
  jobChangeHandlers(table, services);
  table.on(nodeReplication, ({ node, guest }, call) =>
    visible(call)
      .filter(({ vmid }) => guestOwner(store, vmid)?.node === node && (guest === undefined || vmid === guest))
      .map((job) => statusRow(services, job)),
  );
  table.on(nodeReplicationIndex, () => childrenOf(nodeReplicationIndex, 'name'));
  table.on(nodeReplicationStatus, ({ id }, call) => {
    call.authorize(`/vms/${guestOf(id)}`, ['VM.Audit']);
    return statusRow(services, requireReplicationJob(store, id));
  });
  table.on(nodeReplicationLog, async ({ id, start = 0, limit = 50 }, call) => {
    call.authorize(`/vms/${guestOf(id)}`, ['VM.Audit']);
    requireReplicationJob(store, id);
    const { upid } = replicationState(store, id);
    if (upid === undefined) return [];
    const { lines } = await tasks.log(upid, start, limit);
    return lines.map((t, index) => ({ n: start + index + 1, t }));
  });
  table.on(replicaTargetEndpoint, ({ id }) => {
    const { host, port = 0, key = '' } = readTargetEndpoint(paths, replicaEndpointName(id)) ?? {};
    return host === undefined ? null : { host, port, key };
  });
  table.on(replicaRemove, async ({ id, keep }) => {
    await (keep ? removeReplicaMetadata(paths, id) : removeReplica(services, id));
    return null;
  });
}

function jobChangeHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store } = services;
  table.on(replicationCreate, async ({ id, type = 'local', target, ...options }, call) => {
    authorizeReplication(call, id);
    const owner = guestOwner(store, guestOf(id));
    if (!owner)
      throw new ParameterError({ id: msg('replication.noGuest')`Guest ${guestOf(id)} does not exist` });
    if (!services.membership.members?.nodes[target])
      throw new ParameterError({ target: msg('cluster.noSuchNode')`no such node '${target}'` });
    if (owner.node === target)
      throw new ParameterError({ target: msg('replication.sameNode')`The guest is on this node already` });
    await changeSections(store, replicationCfg, { author: call.user }, (sections) => {
      if (sections.some((section) => section.id === id))
        throw new RyokanError('exists', msg('replication.exists')`replication job '${id}' already exists`);
      const others = replicationJobs(store).filter(({ vmid }) => vmid === guestOf(id));
      if (others.some((job) => job.target === target))
        throw new RyokanError(
          'exists',
          msg(
            'replication.targetTaken',
          )`Guest ${guestOf(id)} already has a replication job to node '${target}'`,
        );
      const values = { ...options, target, source: owner.node };
      return [...sections, withOptions({ type, id, lines: [] }, values)];
    });
    return null;
  });
  table.on(replicationUpdate, async ({ id, delete: removed = '', digest, ...options }, call) => {
    authorizeReplication(call, id);
    requireReplicationJob(store, id);
    const without = Object.fromEntries(splitList(removed).map((key) => [key, undefined]));
    await changeSections(store, replicationCfg, { author: call.user, digest }, (sections) =>
      sections.map((section) =>
        section.id === id ? withOptions(withValues(section, without), options) : section,
      ),
    );
    return null;
  });
  table.on(replicationDelete, async ({ id, keep, force }, call) => {
    authorizeReplication(call, id);
    requireReplicationJob(store, id);
    if (force) await deleteReplicationJob(store, id, call.user);
    else
      await changeSections(store, replicationCfg, { author: call.user }, (sections) =>
        sections.map((section) =>
          section.id === id ? withOptions(section, { remove_job: keep ? 'local' : 'full' }) : section,
        ),
      );
    return null;
  });
}

function withOptions(section: Section, options: Readonly<Record<string, unknown>>): Section {
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  const textOf = (value: unknown) => (typeof value === 'boolean' ? (value ? '1' : '0') : String(value));
  return withValues(section, Object.fromEntries(given.map(([key, value]) => [key, [textOf(value)]])));
}

function jobRow(job: ReplicationJob): ResultOf<typeof replicationRead> {
  const { id, vmid, target, source, schedule, rate, isDisabled, removal, comment } = job;
  return {
    id,
    type: 'local' as const,
    guest: vmid,
    jobnum: Number(id.split('-')[1]),
    target,
    schedule,
    ...(source === undefined ? {} : { source }),
    ...(rate === undefined ? {} : { rate }),
    ...(isDisabled ? { disable: 1 as const } : {}),
    ...(removal === undefined ? {} : { remove_job: removal }),
    ...(comment === undefined ? {} : { comment }),
  };
}

function statusRow(
  { store, tasks }: DaemonServices,
  job: ReplicationJob,
): ResultOf<typeof nodeReplicationStatus> {
  const state = replicationState(store, job.id);
  const { lastSync, lastTry, duration, failures, error, texts } = state;
  const next = nextSync(job, state);
  const { rows } = tasks.list({ source: 'active', typefilter: 'replicate' });
  const active = rows.find((row) => row.id === job.id);
  return {
    ...jobRow(job),
    vmtype: guestOwner(store, job.vmid)?.type ?? 'qemu',
    last_sync: lastSync,
    last_try: lastTry,
    duration,
    fail_count: failures,
    ...(next === undefined ? {} : { next_sync: Math.floor(next / 1000) }),
    ...(error === undefined ? {} : { error }),
    ...(texts ? { texts } : {}),
    ...(active ? { pid: active.pid } : {}),
  };
}
