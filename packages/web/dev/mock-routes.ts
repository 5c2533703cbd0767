/** Dispatches mock server requests by method and path. */

import { accessRoutes } from './mock-access.ts';
import { agentRoutes } from './mock-agent.ts';
import { backupRoutes } from './mock-backups.ts';
import { cephRoutes } from './mock-ceph.ts';
import { certificateRoutes } from './mock-certificates.ts';
import { clusterRoutes } from './mock-cluster.ts';
import { containerRoutes } from './mock-containers.ts';
import type { MockData } from './mock-data.ts';
import { deviceRoutes } from './mock-devices.ts';
import { guestRoutes, powerJobRoutes } from './mock-guests.ts';
import { haRoutes } from './mock-ha.ts';
import { healthRoutes } from './mock-health.ts';
import { logRoutes, trashRoutes } from './mock-logs.ts';
import { metricRoutes } from './mock-metrics.ts';
import { nodeRoutes } from './mock-nodes.ts';
import { notificationRoutes } from './mock-notifications.ts';
import { dryRunReply, fail, type Params, type Reply } from './mock-reply.ts';
import { sdnRoutes } from './mock-sdn.ts';
import { snapshotRoutes } from './mock-snapshots.ts';
import { storageRoutes } from './mock-storage.ts';
import { systemRoutes } from './mock-system.ts';
import { guestUpdateRoutes, updateRoutes } from './mock-updates.ts';

const routes = [
  ...accessRoutes,
  ...nodeRoutes,
  ...backupRoutes,
  ...metricRoutes,
  ...sdnRoutes,
  ...cephRoutes,
  ...certificateRoutes,
  ...notificationRoutes,
  ...clusterRoutes,
  ...haRoutes,
  ...logRoutes,
  ...trashRoutes,
  ...updateRoutes,
  ...healthRoutes,
  ...storageRoutes,
  ...systemRoutes,
  ...guestRoutes,
  ...containerRoutes,
  ...snapshotRoutes,
  ...powerJobRoutes,
  ...guestUpdateRoutes,
  ...deviceRoutes,
  ...agentRoutes,
];

export function handleMockRequest(data: MockData, verb: string, path: string, params: Params): Reply {
  if (params['dry-run'] === '1') return dryRunReply(data, verb, path);
  for (const [pattern, handler] of routes) {
    const match = new RegExp(`^${pattern}$`).exec(`${verb} ${path}`);
    if (match) return handler(data, match, params);
  }
  return fail(501, `Method '${verb} ${path}' not implemented`);
}
