/** Handlers for the servers to which the nodes send metrics. */

import type { ResultOf } from '@ryokan/api/method.ts';
import {
  metricServerCreate,
  metricServerDelete,
  metricServerGet,
  metricServerList,
  metricServerStatus,
  metricServerUpdate,
  metricsIndex,
} from '@ryokan/api/methods/cluster/metric-servers.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { withTexts } from '@ryokan/api/text.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { sectionsDigest } from '../../../config-store/documents/section-document.ts';
import {
  credentialOf,
  isDisabled,
  metricServers,
  publicOptions,
  requireMetricServer,
  statusCfg,
} from '../../../metrics/exporters/config.ts';
import {
  createMetricServer,
  removeMetricServer,
  updateMetricServer,
} from '../../../metrics/exporters/edit.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { childrenOf } from '../../directory.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { urlReach } from '../../policy/url-policy.ts';

type StatusRows = ResultOf<typeof metricServerStatus>;

const peerTimeoutMs = 3000;

export function metricServerHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store, settings, membership } = services;
  const authorOf = ({ user }: Call) => ({ author: user, reach: urlReach(services, user) });

  table.on(metricsIndex, () => childrenOf(metricsIndex, 'name'));
  table.on(metricServerList, () =>
    metricServers(store)
      .sort((a, b) => a.id.localeCompare(b.id))
      .map((section) => {
        const { server = '', port } = publicOptions(section);
        return {
          id: section.id,
          type: section.type,
          server: String(server),
          port: Number(port) || 0,
          disable: isDisabled(section) ? (1 as const) : (0 as const),
          ...(credentialOf(store, section) === undefined ? {} : { credentials: 1 as const }),
        };
      }),
  );
  table.on(metricServerGet, ({ id }) => {
    const section = requireMetricServer(store, id);
    return { ...publicOptions(section), type: section.type, digest: sectionsDigest(store, statusCfg) };
  });
  table.on(metricServerCreate, async ({ id, type, ...values }, call) => {
    await createMetricServer(store, id, type, { values, ...authorOf(call) });
    return null;
  });
  table.on(metricServerUpdate, async ({ id, delete: removed = '', digest, ...values }, call) => {
    await updateMetricServer(store, id, { values, removed: splitList(removed), digest, ...authorOf(call) });
    return null;
  });
  table.on(metricServerDelete, async ({ id }, call) => {
    await removeMetricServer(store, id, call.user);
    return null;
  });
  table.on(metricServerStatus, async (params) => {
    const members = params['local-only'] ? [] : Object.keys(membership.members?.nodes ?? {});
    const nodes = [...new Set([settings.node, ...members])].sort();
    const rows = await Promise.all(
      nodes.map((node) => (node === settings.node ? localStatus(services) : peerStatus(services, node))),
    );
    return rows.flat();
  });
}

const enabledIds = ({ store }: DaemonServices): string[] =>
  metricServers(store)
    .filter((section) => !isDisabled(section))
    .map(({ id }) => id);

function localStatus(services: DaemonServices): StatusRows {
  const { node } = services.settings;
  const deliveries = new Map(services.metricSender.deliveries());
  return enabledIds(services).map((id) => {
    const { failure, lastSuccess, bufferedBytes = 0, droppedBytes = 0 } = deliveries.get(id) ?? {};
    return {
      id,
      node,
      state: failure ? 'failing' : lastSuccess === undefined ? 'waiting' : 'ok',
      buffered: bufferedBytes,
      dropped: droppedBytes,
      ...(lastSuccess === undefined ? {} : { 'last-success': lastSuccess }),
      ...(failure ? { 'failing-since': failure.since, ...withTexts({ error: failure.reason }) } : {}),
    };
  });
}

/** A node whose query fails is reported like one that is offline. */
async function peerStatus(services: DaemonServices, node: string): Promise<StatusRows> {
  const unknown = enabledIds(services).map((id) => ({ id, node, state: 'unknown' as const }));
  if (unknown.length === 0 || !services.peers.isOnline(node)) return unknown;
  return clusterClient(services, { signal: AbortSignal.timeout(peerTimeoutMs) })
    .getOnce(node, metricServerStatus, { 'local-only': true })
    .catch(() => unknown);
}
