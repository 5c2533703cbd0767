/**
 * Handlers for the version, cluster resources and tasks, the next free VMID, datacenter options and live
 * events.
 */

import { ParameterError } from '@ryokan/api/errors.ts';
import {
  backupInfoIndex,
  clusterEvents,
  clusterIndex,
  clusterLog,
  clusterNextid,
  clusterOptionsGet,
  clusterOptionsSet,
  clusterResources,
  clusterStatus,
  clusterTasks,
  nodePeerUpdates,
  rootIndex,
  version,
} from '@ryokan/api/methods/cluster/cluster.ts';
import { optionResult } from '@ryokan/api/methods/cluster/cluster-option-results.ts';
import { maskSecrets, withStoredSecrets } from '@ryokan/api/secrets/secrets.ts';
import { msg } from '@ryokan/api/text.ts';
import { clusterId } from '../../../cluster/cluster-id.ts';
import { datacenterOptionsPath } from '../../../config-store/documents/datacenter-options.ts';
import {
  changeOptions,
  type Options,
  readOptions,
} from '../../../config-store/documents/options-document.ts';
import { leftoverJobReason } from '../../../config-store/documents/replication-config.ts';
import { usedBeforeReason } from '../../../config-store/documents/used-guest-ids.ts';
import { knownTags } from '../../../guests/core/config/tag-rules.ts';
import { guestOwner } from '../../../guests/core/guest-store.ts';
import { leftoverVolumes } from '../../../guests/core/leftover-volumes.ts';
import { unusedVmid } from '../../../guests/core/next-vmid.ts';
import { nodeAddress } from '../../../host/node-settings.ts';
import { apiVersion } from '../../../host/version.ts';
import { NodeFeed } from '../../../status/node-feed.ts';
import { maySeeTask, taskRow, visibleTasks } from '../../../status/task-access.ts';
import type { TaskRow } from '../../../tasks/tasks.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { childrenOf } from '../../directory.ts';
import { StreamReply } from '../../dispatcher.ts';
import { type HandlerTable, SerializedReply } from '../../handler-table.ts';

/**
 * Options that any logged-in user may read, because the UI needs them. Other options can be sensitive. For
 * example, a proxy URL may contain a password.
 */
const publicOptions: ReadonlySet<string> = new Set([
  'console',
  'keyboard',
  'language',
  'next-id',
  'tag-style',
  'token-policy',
  'user-tag-access',
]);
/** Converts the stored strings to the types that clients expect. */
const typed = (options: Options) =>
  Object.fromEntries(Object.entries(options).map(([key, value]) => [key, optionResult(key, value)]));

export function clusterHandlers(table: HandlerTable, services: DaemonServices): void {
  const { events, resources, settings, store, tasks } = services;
  table.on(version, () => ({ ...apiVersion, console: 'html5' }));
  table.on(rootIndex, () => childrenOf(rootIndex, 'subdir'));
  table.on(clusterIndex, () => childrenOf(clusterIndex, 'name'));
  table.on(clusterResources, ({ type }, call) => {
    const { body, cacheKey } = resources.serializeFor(call, type);
    return new SerializedReply(body, cacheKey);
  });
  table.on(clusterTasks, (_params, call) => {
    const { rows } = tasks.list({
      source: 'all',
      limit: maxClusterTasks,
      ...visibleTasks(call, settings.node),
    });
    const others = services.peers.tasks().filter((row) => maySeeTask(call, row));
    if (others.length === 0) return rows.map(taskRow);
    return [...rows, ...others].sort(byState).slice(0, maxClusterTasks).map(taskRow);
  });
  logHandlers(table, services);
  table.on(clusterNextid, async ({ vmid }) => {
    if (vmid !== undefined) {
      const owner = guestOwner(store, vmid);
      if (owner)
        throw new ParameterError({
          vmid: msg`[guest.vmidTaken] ${owner.type === 'qemu' ? 'VM' : 'CT'} ${vmid} already exists`,
        });
      const reason = leftoverJobReason(store, vmid) ?? usedBeforeReason(store, vmid);
      if (reason) throw new ParameterError({ vmid: reason });
      if ((await leftoverVolumes(services.storage, vmid)).length > 0)
        throw new ParameterError({
          vmid: msg`[approval.vmidTaken] VMID ${vmid} is not free: an earlier guest has left disks under it`,
        });
      return String(vmid);
    }
    return String(await unusedVmid(services));
  });
  const feed = new NodeFeed({
    node: settings.node,
    events,
    resources,
    recentTasks: (limit) => tasks.list({ source: 'all', limit }).rows,
  });
  table.on(nodePeerUpdates, () => new StreamReply(feed.stream()) as never);
  table.on(clusterStatus, () => statusRows(services));
  const optionFields = clusterOptionsSet.params.properties;
  table.on(clusterOptionsGet, (_params, call) => {
    const { options, digest } = readOptions(store, datacenterOptionsPath);
    const tags = { 'allowed-tags': knownTags(store) };
    const shown = maskSecrets(optionFields, options, () => call.can('/', ['Sys.Modify']));
    if (call.can('/', ['Sys.Audit'])) return { ...typed(shown), ...tags, digest };
    return {
      ...typed(Object.fromEntries(Object.entries(options).filter(([key]) => publicOptions.has(key)))),
      ...tags,
    };
  });
  table.on(clusterOptionsSet, async ({ delete: removed, digest, ...changes }, call) => {
    const set = withStoredSecrets(optionFields, changes, readOptions(store, datacenterOptionsPath).options);
    await changeOptions(store, datacenterOptionsPath, { set, delete: removed, digest }, call.user);
    return null;
  });
  table.on(clusterEvents, ({ task }, call) => {
    const { user, session, remote } = call;
    const follow = (onLines: (data: unknown) => void) =>
      task === undefined ? undefined : services.peers.followLog(task, { user, session, remote }, onLines);
    return new StreamReply(events.stream(call, task, follow)) as never;
  });
}

/** Maximum number of rows that /cluster/tasks returns. */
const maxClusterTasks = 50;

/** Sorts running tasks first, then by start time with the newest first. */
const byState = (a: TaskRow, b: TaskRow): number =>
  Number(b.endtime === undefined) - Number(a.endtime === undefined) || b.starttime - a.starttime;

async function statusRows({ settings, membership, peers, quorum, store }: DaemonServices) {
  const row = (name: string, ip: string, nodeid: number) => ({
    id: `node/${name}`,
    type: 'node' as const,
    name,
    ip,
    level: '',
    nodeid,
    local: name === settings.node ? 1 : 0,
    online: peers.isOnline(name) ? 1 : 0,
  });
  const { members } = membership;
  const isQuorate = !members || (await quorum.hasQuorum());
  const id = await clusterId(store, isQuorate);
  const identity = id === undefined ? {} : { 'cluster-id': id };
  if (!members) return [{ ...row(settings.node, nodeAddress(settings), 0), ...identity }];
  const nodes = Object.entries(members.nodes);
  const cluster = {
    id: 'cluster',
    type: 'cluster' as const,
    name: members.name,
    version: members.version,
    nodes: nodes.length,
    quorate: isQuorate ? 1 : 0,
    ...identity,
  };
  return [cluster, ...nodes.map(([name, { address, id }]) => row(name, address, id))];
}

function logHandlers(table: HandlerTable, services: DaemonServices): void {
  const { settings } = services;
  table.on(clusterLog, ({ max = 50 }, call) => {
    const lines = services.clusterLog.lines(max, call.can('/', ['Sys.Syslog']) ? undefined : call.user);
    return lines.map((line) => ({
      ...line,
      id: `${line.uid}:${settings.node}`,
      pid: String(line.pid),
      node: settings.node,
    }));
  });
  table.on(backupInfoIndex, () => childrenOf(backupInfoIndex, 'subdir'));
}
