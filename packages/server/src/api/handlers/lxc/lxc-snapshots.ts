/** Handlers for container snapshots. */

import {
  lxcSnapshotConfig,
  lxcSnapshotDescribe,
  lxcSnapshotIndex,
  lxcSnapshotRemove,
  lxcSnapshotRollback,
  lxcSnapshots,
  lxcSnapshotTake,
} from '@ryokan/api/methods/lxc/lxc-snapshots.ts';
import { readGuest } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../guests/core/services.ts';
import { removeSnapshot } from '../../../guests/core/snapshots/removal.ts';
import { assertCanRollBack, rollbackGuest } from '../../../guests/core/snapshots/rollback.ts';
import { sectionOf, snapshotRows } from '../../../guests/core/snapshots/section.ts';
import { assertCanSnapshot } from '../../../guests/core/snapshots/snapshot.ts';
import { lxcDriver } from '../../../guests/lxc/driver.ts';
import { containerLock } from '../../../guests/lxc/lifecycle/power.ts';
import { isRunning } from '../../../guests/lxc/lifecycle/process.ts';
import { startContainer } from '../../../guests/lxc/lifecycle/start.ts';
import { takeContainerSnapshot } from '../../../guests/lxc/snapshot/snapshot.ts';
import { childrenOf } from '../../directory.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { assertSnapshotRemovable, describeSnapshot } from '../guests/guest-snapshots.ts';
import { typedValues } from './lxc.ts';

export function lxcSnapshotHandlers(table: HandlerTable, services: Services): void {
  queryHandlers(table, services);
  taskHandlers(table, services);
}

function queryHandlers(table: HandlerTable, services: Services): void {
  const read = (vmid: number) => readGuest(services.store, 'lxc', services.settings.node, vmid);
  table.on(lxcSnapshots, ({ vmid }) => {
    const { file, digest } = read(vmid);
    const rows = snapshotRows(file, { running: isRunning(services.paths, vmid), digest });
    return rows.map(({ vmstate: _never, ...row }) => row);
  });
  table.on(lxcSnapshotIndex, () => childrenOf(lxcSnapshotIndex, 'cmd'));
  table.on(lxcSnapshotConfig, ({ vmid, snapname }) => typedValues(sectionOf(read(vmid).file, snapname)));
  table.on(lxcSnapshotDescribe, (params, call) => describeSnapshot(services, 'lxc', params, call.user));
}

function taskHandlers(table: HandlerTable, services: Services): void {
  table.onTask(lxcSnapshotTake, {
    check: ({ vmid, snapname }) => assertCanSnapshot(services, lxcDriver, vmid, snapname),
    run: ({ vmid, snapname, description }, task) =>
      takeContainerSnapshot(services, vmid, { name: snapname, description }, task),
  });
  table.onTask(lxcSnapshotRemove, {
    check: (params) => assertSnapshotRemovable(services, 'lxc', params),
    run: ({ vmid, snapname, force }, task) =>
      removeSnapshot(services, lxcDriver, vmid, { name: snapname, force: force === true }, task),
  });
  table.onTask(lxcSnapshotRollback, {
    check: ({ vmid, snapname }) => assertCanRollBack(services, lxcDriver, vmid, snapname),
    async run({ vmid, snapname, start }, task) {
      await rollbackGuest(services, lxcDriver, vmid, snapname, task);
      if (!start) return;
      await containerLock(services, vmid, task, () => startContainer(services, vmid, {}, task));
    },
  });
}
