/** Handlers for guest and node metrics over time, as data points or graphs. */

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { guestUsage, nodeGuestUsage } from '@ryokan/api/methods/guests/guest-usage.ts';
import {
  clusterTrends,
  lxcRrd,
  lxcRrddata,
  nodeGuestMetrics,
  nodeRrd,
  nodeRrddata,
  qemuRrd,
  qemuRrddata,
  storageRrd,
  storageRrddata,
} from '@ryokan/api/methods/node/metrics.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { guestOwner, readGuest } from '../../../guests/core/guest-store.ts';
import { drawGraph } from '../../../metrics/graph.ts';
import { type GuestPoints, type HistoryQuery, mergePoints } from '../../../metrics/guest-history.ts';
import { frames } from '../../../metrics/series.ts';
import { trendOf } from '../../../metrics/trend.ts';
import { rankGuests, type UsageByNode } from '../../../status/guest-ranking.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { type Call, type HandlerTable, PictureReply } from '../../handler-table.ts';

type GuestQuery = Pick<ParamsOf<typeof nodeGuestMetrics>, 'timeframe' | 'cf'>;

/** A graph is drawn without the points of a node that is this slow. */
const peerTimeoutMs = 2000;

/** Maximum number of data sources in one graph. More lines would be hard to tell apart. */
const maxSources = 6;

export function metricsHandlers(table: HandlerTable, services: DaemonServices): void {
  const { guests, paths, sampler, settings, store } = services;

  const nodePoints = ({ timeframe, cf }: HistoryQuery) => sampler.nodeSeries.read(timeframe, cf === 'MAX');
  const guestPoints = async (kind: 'qemu' | 'lxc', vmid: number, query: GuestQuery) => {
    // As in Proxmox VE, either path serves both guest types. ProxLB reads containers through the path of VMs.
    readGuest(store, guestOwner(store, vmid)?.type ?? kind, settings.node, vmid);
    const { cpus = 1, maxmem = 0, maxdisk = 0 } = guests.get(vmid) ?? {};
    return mergePoints(vmid, await recordedInCluster(services, [vmid], query))
      .slice(-frames[query.timeframe].points)
      .map((point) => ({ ...point, cpu: (point.cpu ?? 0) / cpus, maxcpu: cpus, maxmem, maxdisk }));
  };
  const visible = (vmids: string, call: Call) =>
    [...new Set(splitList(vmids).map(Number))].filter(
      (vmid) => guests.get(vmid) && call.can(`/vms/${vmid}`, ['VM.Audit']),
    );
  const draw = async (
    name: string,
    { timeframe, ds }: HistoryQuery & { readonly ds: string },
    points: readonly Readonly<Record<string, number>>[],
  ) => {
    const sources = [...new Set(splitList(ds))];
    if (sources.length === 0)
      throw new ParameterError({
        ds: msg`[metrics.noSource] specify at least one data source, such as cpu`,
      });
    if (sources.length > maxSources)
      throw new ParameterError({
        ds: msg`[metrics.tooManySources] a graph can show at most ${maxSources} data sources`,
      });
    const folder = join(paths.run, 'graphs');
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    // Reuse one file per object and time frame, so that repeated requests do not accumulate files.
    const file = join(folder, `${name}-${timeframe}.png`);
    const png = await drawGraph({ points, timeframe, sources, file, scratch: folder });
    return new PictureReply(png, file);
  };

  table.on(qemuRrddata, (params) => guestPoints('qemu', params.vmid, params));
  table.on(lxcRrddata, (params) => guestPoints('lxc', params.vmid, params));
  table.on(nodeRrddata, (params) => nodePoints(params));
  table.on(nodeGuestMetrics, (params, call) => recordedHere(services, visible(params.vmids, call), params));
  table.on(clusterTrends, async ({ vmids }, call) => {
    const wanted = visible(vmids, call);
    const recorded = await recordedInCluster(services, wanted, { timeframe: 'hour' });
    const now = Math.floor(Date.now() / 1000);
    return wanted.map((vmid) => {
      const { cpus = 1, maxmem = 0 } = guests.get(vmid) ?? {};
      const points = mergePoints(vmid, recorded);
      return { vmid, cpu: trendOf(points, 'cpu', cpus, now), mem: trendOf(points, 'mem', maxmem, now) };
    });
  });
  table.on(nodeGuestUsage, (_params, call) =>
    services.guestUsage.read((vmid) => call.can(`/vms/${vmid}`, ['VM.Audit'])),
  );
  table.on(guestUsage, async (params, call) => {
    const reports = await usageInCluster(services);
    return rankGuests(services.resources.listFor(call, 'vm'), reports, params);
  });
  table.on(qemuRrd, async (params) =>
    draw(`qemu-${params.vmid}`, params, await guestPoints('qemu', params.vmid, params)),
  );
  table.on(lxcRrd, async (params) =>
    draw(`lxc-${params.vmid}`, params, await guestPoints('lxc', params.vmid, params)),
  );
  const storagePoints = (name: string, { timeframe, cf }: HistoryQuery) => {
    services.storage.config(name);
    return sampler.storage(name).read(timeframe, cf === 'MAX');
  };
  table.on(storageRrddata, (params) => storagePoints(params.storage, params));
  table.on(storageRrd, (params) =>
    draw(`storage-${params.storage}`, params, storagePoints(params.storage, params)),
  );
  table.on(nodeRrd, (params) => draw('node', params, nodePoints(params)));
}

const recordedHere = (
  { sampler }: DaemonServices,
  vmids: readonly number[],
  { timeframe, cf }: HistoryQuery,
): GuestPoints[] =>
  vmids.map((vmid) => ({ vmid, points: sampler.series(vmid).read(timeframe, cf === 'MAX') }));

/** Returns this node's points first. The caller has checked the permissions for the guests. */
async function recordedInCluster(
  services: DaemonServices,
  vmids: readonly number[],
  query: GuestQuery,
): Promise<GuestPoints[]> {
  const { membership, peers, settings } = services;
  const nodes = Object.keys(membership.members?.nodes ?? {});
  const others = nodes.filter((node) => vmids.length > 0 && node !== settings.node && peers.isOnline(node));
  const params = { vmids: vmids.join(','), timeframe: query.timeframe, cf: query.cf ?? 'AVERAGE' };
  const client = clusterClient(services, { signal: AbortSignal.timeout(peerTimeoutMs) });
  const responses = await Promise.all(
    others.map((node) => client.getOnce(node, nodeGuestMetrics, { ...params, node }).catch(() => [])),
  );
  return [...recordedHere(services, vmids, query), ...responses.flat()];
}

/** Omits the nodes that are offline, too slow, or respond with an error. */
async function usageInCluster(services: DaemonServices): Promise<UsageByNode> {
  const { membership, peers, settings } = services;
  const nodes = Object.keys(membership.members?.nodes ?? {});
  const client = clusterClient(services, { signal: AbortSignal.timeout(peerTimeoutMs) });
  const requests = nodes
    .filter((node) => node !== settings.node && peers.isOnline(node))
    .map(async (node) => [node, await client.getOnce(node, nodeGuestUsage, { node })] as const);
  const [own, others] = await Promise.all([
    services.guestUsage.read(() => true),
    Promise.allSettled(requests),
  ]);
  return new Map([
    [settings.node, own],
    ...others.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : [])),
  ]);
}
