/** The tasks that fail if another node rejects this node's certificate for a moment. */
import { clusterCreate, clusterLeave } from '@ryokan/api/methods/cluster/cluster-config.ts';
import { clusterJoin } from '@ryokan/api/methods/cluster/cluster-join.ts';
import { bulkMigrate, nodeMigrateall } from '@ryokan/api/methods/guests/bulk-action.ts';
import { lxcMigrate, lxcTargetTask } from '@ryokan/api/methods/migration/lxc-migration.ts';
import { qemuMigrate, qemuPrepareMigrationTarget } from '@ryokan/api/methods/migration/qemu-migration.ts';
import {
  lxcRemoteMigrate,
  lxcTunnel,
  qemuRemoteMigrate,
  qemuTunnel,
} from '@ryokan/api/methods/migration/remote-migration.ts';
import { nodeReplicationRun, replicaPrepareTarget } from '@ryokan/api/methods/migration/replication.ts';
import type { DaemonServices } from '../api/daemon-services.ts';

const peerTaskTypes: ReadonlySet<string | undefined> = new Set(
  [
    ...[clusterCreate, clusterJoin, clusterLeave],
    ...[bulkMigrate, nodeMigrateall, qemuMigrate, qemuPrepareMigrationTarget, lxcMigrate, lxcTargetTask],
    ...[qemuRemoteMigrate, qemuTunnel, lxcRemoteMigrate, lxcTunnel],
    ...[nodeReplicationRun, replicaPrepareTarget],
  ].map(({ task }) => task?.type),
);

export const hasPeerTask = ({ tasks }: Pick<DaemonServices, 'tasks'>): boolean =>
  tasks.list({ source: 'active', limit: 1000 }).rows.some(({ type }) => peerTaskTypes.has(type));
