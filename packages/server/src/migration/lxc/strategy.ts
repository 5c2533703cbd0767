/** Containers are migrated by copying their files. A running container is restarted on the target. */

import { lxcMigrate } from '@ryokan/api/methods/migration/lxc-migration.ts';
import { usedVolumes } from '../../placement/lxc/volumes.ts';
import type { MigrationStrategy } from '../strategy.ts';
import { settleContainerUndo } from '../undo-names.ts';
import { mountedSharedVolumes } from './mounted-volumes.ts';
import { boundMounts, needsReplicationSeed, planContainerMigration } from './plan.ts';
import { receiveContainer } from './receive.ts';
import { prepareRestartTransfer } from './remote-send.ts';
import { sendContainer } from './send.ts';

export const containerMigration: MigrationStrategy = {
  volumesIn: usedVolumes,
  needsReplicationSeed,
  plan: planContainerMigration,
  send: sendContainer,
  receive: receiveContainer,
  startTask: ({ tasks, settings }, vmid, target, user) =>
    tasks.start(lxcMigrate, { node: settings.node, vmid, target }, user),
  alwaysNeedsTask: false,
  mountedSharedVolumes,
  remote: {
    boundDevices: () => [],
    hostPaths: (file) => boundMounts(file).map(({ key }) => key),
    undoForStopped: (vmid) => [settleContainerUndo, { vmid, running: 0 }],
    prepareRunning: prepareRestartTransfer,
  },
};
