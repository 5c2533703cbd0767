/** Handlers for replication jobs and their tasks. */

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
import { msg, withTexts } from '@ryokan/api/text.ts';
import {
  replicationCfg,
  replicationJobSections,
} from '../../../config-store/documents/replication-config.ts';
import { sectionsDigest } from '../../../config-store/documents/section-document.ts';
import { type PlannedConsequence, reportConsequences } from '../../../config-store/dry-run.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { guestOwner } from '../../../guests/core/guest-store.ts';
import { guestName } from '../../../guests/guest-name.ts';
import type { Services } from '../../../node/services.ts';
import {
  createReplicationJob,
  markJobForRemoval,
  updateReplicationJob,
  vmidOfJob,
} from '../../../replication/job-changes.ts';
import { disabledJobProblem, overdueReason } from '../../../replication/job-state.ts';
import {
  deleteReplicationJob,
  nextSync,
  type ReplicationJob,
  replicationJobs,
  replicationState,
  requireReplicationJob,
} from '../../../replication/jobs.ts';
import type { ReplicaOffer } from '../../../replication/protocol.ts';
import { runReplication } from '../../../replication/run.ts';
import type { ReplicationSchedulerParts } from '../../../replication/scheduler.ts';
import { uncopiedDisksReason } from '../../../replication/source/volumes.ts';
import { receiveReplica } from '../../../replication/target/receive.ts';
import { endReplica } from '../../../replication/target/removal.ts';
import { replicaEndpointName } from '../../../replication/target/source-connection.ts';
import { streamAddressOf } from '../../../transfer/endpoint.ts';
import { readTargetEndpoint, removeTargetEndpoint } from '../../../transfer/endpoint-file.ts';
import { parseSecretJson } from '../../../util/text/secret-json.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { childrenOf } from '../../directory.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { rewordError } from '../../reword-error.ts';

const authorizeReplication = (call: Call, id: string): void =>
  call.authorize(`/vms/${vmidOfJob(id)}`, ['VM.Replicate']);

/** Registers the task handlers, which both the daemon and the workers need. */
export function replicationTaskHandlers(table: HandlerTable, services: Services): void {
  table.onTask(nodeReplicationRun, {
    check({ id }, call) {
      authorizeReplication(call, id);
      requireReplicationJob(services.store, id);
    },
    run: ({ id, 'failover-only': failoverOnly }, task) =>
      runReplication(services, id, task, { failoverOnly }),
  });
  table.onTask(replicaPrepareTarget, {
    // An abandoned run may still be listening. The source must wait for the endpoint of the new run.
    check: ({ id }) => removeTargetEndpoint(services.paths, replicaEndpointName(id)),
    run: ({ id, offer }, task) =>
      receiveReplica(services, id, parseSecretJson<ReplicaOffer>('offer', offer), task),
  });
}

/** Returns what the daemon needs to start replication runs on its own. */
export const replicationParts = (services: DaemonServices): ReplicationSchedulerParts => ({
  services,
  // A run to a node with a dead disk would fail, and its retry would come only minutes after that node has returned.
  isOnline: (node) => services.peers.isOnline(node) && services.ha.env.resignationOf(node) === undefined,
  hasQuorum: () => services.quorum.hadQuorum,
  async run(id, { failoverOnly = false } = {}) {
    const { tasks, settings } = services;
    const params = { node: settings.node, id, 'failover-only': failoverOnly };
    await tasks.wait(await tasks.start(nodeReplicationRun, params, 'root@pam'));
  },
});

export function replicationHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store, paths, tasks } = services;
  const visible = (call: Call) =>
    replicationJobs(store).filter(({ vmid }) => call.can(`/vms/${vmid}`, ['VM.Audit']));
  table.on(replicationList, (_params, call) => visible(call).map((job) => statusRow(services, job)));
  table.on(replicationRead, ({ id }, call) => {
    call.authorize(`/vms/${vmidOfJob(id)}`, ['VM.Audit']);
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
    call.authorize(`/vms/${vmidOfJob(id)}`, ['VM.Audit']);
    return statusRow(services, requireReplicationJob(store, id));
  });
  table.on(nodeReplicationLog, async ({ id, start = 0, limit = 50 }, call) => {
    call.authorize(`/vms/${vmidOfJob(id)}`, ['VM.Audit']);
    requireReplicationJob(store, id);
    const { upid } = replicationState(store, id);
    if (upid === undefined) return [];
    const { lines } = await tasks.log(upid, start, limit);
    return lines.map((t, index) => ({ n: start + index + 1, t }));
  });
  table.on(replicaTargetEndpoint, ({ id }) => {
    const endpoint = readTargetEndpoint(paths, replicaEndpointName(id));
    return endpoint ? streamAddressOf(endpoint) : null;
  });
  table.on(replicaRemove, async ({ id, keep }) => {
    const isRemoved = await endReplica(services, id, { keep: keep === true });
    return isRemoved || keep ? null : { kept: true };
  });
}

function jobChangeHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store } = services;
  table.on(replicationCreate, async ({ id, type = 'local', target, ...options }, call) => {
    authorizeReplication(call, id);
    await createReplicationJob(services, { id, type, target }, options, call.user);
    return null;
  });
  const assertJobExists = (id: string) =>
    rewordError(
      ['not-found'],
      () => msg`[job.missing] no such job '${id}'`,
      () => requireReplicationJob(store, id),
    );
  table.on(replicationUpdate, async ({ id, delete: removed = '', digest, ...options }, call) => {
    authorizeReplication(call, id);
    await assertJobExists(id);
    await updateReplicationJob(store, id, { options, removed: splitList(removed), digest }, call.user);
    return null;
  });
  table.on(replicationDelete, async ({ id, keep, force }, call) => {
    authorizeReplication(call, id);
    await assertJobExists(id);
    if (!force && !keep) reportConsequences(replicaOf(store, id));
    if (force) await deleteReplicationJob(store, id, call.user);
    else await markJobForRemoval(store, id, keep ? 'local' : 'full', call.user);
    return null;
  });
}

function replicaOf(store: ConfigStore, id: string): PlannedConsequence[] {
  return replicationJobSections(store)
    .filter((job) => job.section.id === id)
    .map(({ vmid, target }) => {
      const name = msg`[consequence.replica] the replica of ${guestName(store, vmid)} on node '${target}'`;
      return { action: 'delete', kind: 'volume', id, vmid, name };
    });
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
    ...(job.skipsFreeze ? { 'skip-freeze-fs': 1 as const } : {}),
    ...(removal === undefined ? {} : { remove_job: removal }),
    ...(comment === undefined ? {} : { comment }),
  };
}

function statusRow(
  { store, storage, tasks, peers, settings }: DaemonServices,
  job: ReplicationJob,
): ResultOf<typeof nodeReplicationStatus> {
  const state = replicationState(store, job.id);
  const { lastSync, lastTry, duration, failures, error, texts } = state;
  const next = nextSync(job, state);
  const { rows } = tasks.list({ source: 'active', typefilter: 'replicate' });
  const active = rows.find((row) => row.id === job.id);
  const vmtype = guestOwner(store, job.vmid)?.type;
  const problem = active
    ? undefined
    : (overdueReason(store, job, (node) => node === settings.node || peers.isOnline(node)) ??
      disabledJobProblem(store, job) ??
      uncopiedDisksReason({ store, storage }, job));
  return {
    ...jobRow(job),
    ...(vmtype === undefined ? {} : { vmtype }),
    last_sync: lastSync,
    last_try: lastTry,
    duration,
    fail_count: failures,
    ...(next === undefined ? {} : { next_sync: Math.floor(next / 1000) }),
    ...(error === undefined ? {} : { error }),
    ...(texts ? { texts } : {}),
    ...(problem && error === undefined ? withTexts({ error: problem }) : {}),
    ...(active ? { pid: active.pid } : {}),
  };
}
