/** Handlers for the system log, the access log, the system report and the timeline. Their code loads on first use. */

import {
  nodeAccessLog,
  nodeAccessLogStats,
  nodeJournal,
  nodeReport,
  nodeSyslog,
} from '@ryokan/api/methods/node/logs.ts';
import { clusterTimeline, nodeTimeline } from '@ryokan/api/methods/node/timeline.ts';
import pLimit from 'p-limit';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { apiVersion } from '../../../host/version.ts';
import type { ReportItem } from '../../../node/logs/report.ts';
import type { TimelineQuery } from '../../../node/logs/timeline-query.ts';
import { rowVisibleTo } from '../../../status/resources.ts';
import { withUndoIds } from '../../../undo/timeline.ts';
import { withTimeLimit } from '../../../util/timeout.ts';
import { isAuthorized } from '../../authorize.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { type Call, type HandlerTable, Reply } from '../../handler-table.ts';

const peerTimeoutMs = 5000;

export function logHandlers(table: HandlerTable, services: DaemonServices): void {
  const { paths, settings, store, accessLog } = services;
  // A search can keep a core busy for seconds, which the guests need more.
  const readers = pLimit(4);
  table.on(nodeJournal, async (params, { signal }) => {
    const { journalPage, systemLog } = await import('../../../node/logs/system-log.ts');
    return readers(() => journalPage(systemLog(paths, settings.node), params, signal));
  });
  table.on(nodeSyslog, async (params, { signal }) => {
    const { syslogPage, systemLog } = await import('../../../node/logs/system-log.ts');
    const { rows, total } = await readers(() => syslogPage(systemLog(paths, settings.node), params, signal));
    return new Reply(rows, { total });
  });
  table.on(nodeAccessLog, async (params, call) => {
    const { accessLogPage } = await import('../../../node/logs/access-query.ts');
    await accessLog.flush();
    return readers(() => accessLogPage(accessLog.folder, params, call));
  });
  table.on(nodeAccessLogStats, async (params, { signal }) => {
    const { accessLogStats } = await import('../../../node/logs/access-query.ts');
    await accessLog.flush();
    return readers(() => accessLogStats(accessLog.folder, params, signal));
  });
  const reports = pLimit(1);
  table.on(nodeReport, async (_params, call) => {
    const { systemReport } = await import('../../../node/logs/report.ts');
    const { cephReportItems } = await import('../../../ceph/status/report.ts');
    const ceph = call.can('/', ['Sys.Audit']) ? cephReportItems(services, call.signal) : [];
    const sources = { store, node: settings.node, reader: call, ceph, signal: call.signal };
    return reports(() => systemReport({ ...sources, ...daemonItems(services, call) }));
  });
  table.on(nodeTimeline, async ({ node: _node, limit = 100, ...filter }, call) => {
    const { nodeEntries } = await import('../../../node/logs/timeline.ts');
    return nodeEntries(services, call, { ...filter, limit });
  });
  table.on(clusterTimeline, async ({ limit = 100, ...filter }, call) => {
    const { clusterEntries } = await import('../../../node/logs/timeline.ts');
    const { readAcrossVmids } = await import('../../../undo/former-vmids.ts');
    const others = Object.keys(services.membership.members?.nodes ?? {}).filter(
      (node) => node !== settings.node,
    );
    const page = await readAcrossVmids(store, call, { ...filter, limit }, (query) => {
      const peers = new Map(others.map((node) => [node, () => readPeer(services, node, query, call)]));
      return clusterEntries(services, call, query, peers);
    });
    const entries = withUndoIds(services, call, page.entries, ({ method, params }) =>
      isAuthorized(method.permission, params, call, services.access),
    );
    return { ...page, entries };
  });
}

async function readPeer(
  services: DaemonServices,
  node: string,
  query: TimelineQuery,
  { user, signal }: Call,
) {
  if (!services.peers.isOnline(node)) throw new Error('the node is offline');
  const client = clusterClient(services, { user, signal: withTimeLimit(signal, peerTimeoutMs) });
  return client.send(node, nodeTimeline, { ...query, node });
}

function daemonItems(services: DaemonServices, call: Call): Record<'general' | 'cluster', ReportItem[]> {
  const { settings, membership, peers, quorum, tasks, resources, ha } = services;
  const rows = (items: readonly (readonly unknown[])[]) => items.map((row) => row.join('\t')).join('\n');
  const general: ReportItem[] = [
    { title: 'node', read: () => `${settings.node}, ${new Date().toString()}` },
    {
      title: 'versions',
      read: async () =>
        rows([
          [apiVersion.product, `API ${apiVersion.version}`, `Node.js ${process.versions.node}`],
          [`QEMU ${await services.qemuVersion()}`, services.accelerator().accelerator],
        ]),
    },
    {
      title: 'guests and storages',
      read: () =>
        rows(
          resources
            .own()
            .flatMap((row) => rowVisibleTo(call, row) ?? [])
            .map(({ id, status }) => [id, status]),
        ),
    },
    {
      // The messages are left out, because they can quote the output of any program.
      title: 'pvenode task list --errors',
      read: () => rows(tasks.list({ errors: true, limit: 20 }).rows.map(({ upid }) => [upid])),
    },
  ];
  const cluster: ReportItem[] = [
    {
      title: 'members',
      read: () =>
        rows([
          ...Object.entries(membership.members?.nodes ?? {}).map(([name, { address }]) => [
            name,
            address,
            peers.isOnline(name) ? 'online' : 'offline',
          ]),
          [membership.members ? `quorum: ${quorum.hadQuorum ? 'yes' : 'no'}` : 'not in a cluster'],
        ]),
    },
    { title: 'HA status', read: () => JSON.stringify(ha.env.managerStatus()?.value, null, 2) },
  ];
  return { general, cluster: call.can('/', ['Sys.Audit']) ? cluster : [] };
}
