/** Handlers for VM snapshots. */

import {
  qemuSnapshotConfig,
  qemuSnapshotCreate,
  qemuSnapshotIndex,
  qemuSnapshotRemove,
  qemuSnapshotRollback,
  qemuSnapshots,
  qemuSnapshotUpdateConfig,
} from '@ryokan/api/methods/qemu/qemu-snapshots.ts';
import { readGuest } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../guests/core/services.ts';
import { removeSnapshot } from '../../../guests/core/snapshots/removal.ts';
import { assertCanRollBack, rollbackGuest } from '../../../guests/core/snapshots/rollback.ts';
import { sectionOf, snapshotRows } from '../../../guests/core/snapshots/section.ts';
import { assertCanSnapshot } from '../../../guests/core/snapshots/snapshot.ts';
import { shownValue } from '../../../guests/qemu/config-change.ts';
import { qemuDriver } from '../../../guests/qemu/driver.ts';
import { withVmLock } from '../../../guests/qemu/lifecycle/power.ts';
import { isRunning } from '../../../guests/qemu/lifecycle/process.ts';
import { startVm } from '../../../guests/qemu/lifecycle/start.ts';
import { savedStateOf } from '../../../guests/qemu/saved-state/load.ts';
import { takeVmSnapshot } from '../../../guests/qemu/snapshot/snapshot.ts';
import { childrenOf } from '../../directory.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { assertSnapshotRemovable, describeSnapshot } from '../guests/guest-snapshots.ts';

export function qemuSnapshotHandlers(table: HandlerTable, services: Services): void {
  queryHandlers(table, services);
  taskHandlers(table, services);
}

function queryHandlers(table: HandlerTable, services: Services): void {
  const read = (vmid: number) => readGuest(services.store, 'qemu', services.settings.node, vmid);
  table.on(qemuSnapshots, ({ vmid }) => {
    const { file, digest } = read(vmid);
    return snapshotRows(file, { running: isRunning(services.paths, vmid), digest });
  });
  table.on(qemuSnapshotIndex, () => childrenOf(qemuSnapshotIndex, 'cmd'));
  table.on(qemuSnapshotConfig, ({ vmid, snapname }) => {
    const section = sectionOf(read(vmid).file, snapname);
    return Object.fromEntries(Object.entries(section).map(([key, text]) => [key, shownValue(key, text)]));
  });
  table.on(qemuSnapshotUpdateConfig, (params, call) => describeSnapshot(services, 'qemu', params, call.user));
}

function taskHandlers(table: HandlerTable, services: Services): void {
  table.onTask(qemuSnapshotCreate, {
    check: ({ vmid, snapname }) => assertCanSnapshot(services, qemuDriver, vmid, snapname),
    run: ({ vmid, snapname, description, vmstate }, task) =>
      takeVmSnapshot(services, vmid, { name: snapname, description, vmstate }, task),
  });
  table.onTask(qemuSnapshotRemove, {
    check: (params) => assertSnapshotRemovable(services, 'qemu', params),
    run: ({ vmid, snapname, force }, task) =>
      removeSnapshot(services, qemuDriver, vmid, { name: snapname, force: force === true }, task),
  });
  table.onTask(qemuSnapshotRollback, {
    check: ({ vmid, snapname }) => assertCanRollBack(services, qemuDriver, vmid, snapname),
    async run({ vmid, snapname, start }, task) {
      await rollbackGuest(services, qemuDriver, vmid, snapname, task);
      const { file } = readGuest(services.store, 'qemu', services.settings.node, vmid);
      // If the snapshot includes memory state, always resume the VM from that state.
      const state = savedStateOf(sectionOf(file, snapname));
      if (!start && !state) return;
      await withVmLock(services, vmid, task, () => startVm(services, vmid, { state }, task));
    },
  });
}
