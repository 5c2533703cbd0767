/**
 * Snapshot handlers for VMs and containers. A snapshot's config is returned by the handler for the guest's
 * config instead.
 */

import {
  lxcSnapshotDescribe,
  lxcSnapshotIndex,
  lxcSnapshotRemove,
  lxcSnapshotRollback,
  lxcSnapshots,
  lxcSnapshotTake,
} from '@ryokan/api/methods/lxc/lxc-snapshots.ts';
import {
  qemuSnapshotCreate,
  qemuSnapshotIndex,
  qemuSnapshotRemove,
  qemuSnapshotRollback,
  qemuSnapshots,
  qemuSnapshotUpdateConfig,
} from '@ryokan/api/methods/qemu/qemu-snapshots.ts';
import { reportConsequences } from '../../../config-store/dry-run.ts';
import type { GuestDriver } from '../../../guests/core/driver.ts';
import { assertGuestUnlocked, readGuest } from '../../../guests/core/guest-store.ts';
import { holdRunningShare } from '../../../guests/core/quota/restart.ts';
import { expiryMark } from '../../../guests/core/snapshots/marks.ts';
import { removeSnapshot } from '../../../guests/core/snapshots/removal.ts';
import { assertCanRollBack, planRollback, rollbackGuest } from '../../../guests/core/snapshots/rollback.ts';
import { sectionOf, snapshotRows } from '../../../guests/core/snapshots/section.ts';
import {
  assertCanSnapshot,
  describeSnapshot,
  takeSnapshot,
} from '../../../guests/core/snapshots/snapshot.ts';
import { guestDrivers } from '../../../guests/drivers.ts';
import { withLockedGuest } from '../../../guests/guest.ts';
import { restoreDroppedForwards } from '../../../guests/stack/dropped-forwards.ts';
import { requestHaStart, startThroughHa } from '../../../ha/request-outcome.ts';
import type { Services } from '../../../node/services.ts';
import { deletedSnapshot } from '../../consequences/snapshots.ts';
import { childrenOf } from '../../directory.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { authorizeRestoredMounts } from '../../policy/host-mounts.ts';

const methods = {
  qemu: {
    list: qemuSnapshots,
    index: qemuSnapshotIndex,
    describe: qemuSnapshotUpdateConfig,
    take: qemuSnapshotCreate,
    remove: qemuSnapshotRemove,
    rollback: qemuSnapshotRollback,
  },
  lxc: {
    list: lxcSnapshots,
    index: lxcSnapshotIndex,
    describe: lxcSnapshotDescribe,
    take: lxcSnapshotTake,
    remove: lxcSnapshotRemove,
    rollback: lxcSnapshotRollback,
  },
} as const;

export function snapshotHandlers(table: HandlerTable, services: Services): void {
  for (const driver of Object.values(guestDrivers)) handlersOf(table, services, driver);
}

function handlersOf(table: HandlerTable, services: Services, driver: GuestDriver): void {
  const { type, lifecycle, snapshots } = driver;
  const { list, index, describe, take, remove, rollback } = methods[type];
  const read = (vmid: number) => readGuest(services.store, type, services.settings.node, vmid);
  table.on(list, ({ vmid }) => {
    const { file, digest } = read(vmid);
    const rows = snapshotRows(file, { running: lifecycle.isRunning(services.paths, vmid), digest });
    if (snapshots.supportsMemory) return rows;
    return rows.map(({ vmstate: _vmstate, ...row }) => {
      const excluded = Object.keys(snapshots.excludedPaths?.(file.snapshots[row.name] ?? {}) ?? {}).join();
      return excluded === '' ? row : { ...row, excluded };
    });
  });
  table.on(index, () => childrenOf(index, 'cmd'));
  table.on(describe, async ({ vmid, snapname, description, expire }, call) => {
    const mark = expire === undefined ? undefined : expiryMark(expire);
    await describeSnapshot(services, driver, vmid, { name: snapname, description, mark }, call.user);
    return null;
  });
  table.onTask(take, {
    check({ vmid, snapname, expire }) {
      expiryMark(expire);
      return assertCanSnapshot(services, driver, vmid, snapname);
    },
    run: ({ vmid, snapname, expire, ...options }, task) =>
      takeSnapshot(services, driver, vmid, { ...options, name: snapname, mark: expiryMark(expire) }, task),
  });
  table.onTask(remove, {
    check({ vmid, snapname }) {
      const { file } = read(vmid);
      assertGuestUnlocked(file.properties, type);
      sectionOf(file, snapname);
    },
    plan({ vmid, snapname }) {
      reportConsequences([deletedSnapshot(services.store, vmid, read(vmid).file, snapname)]);
    },
    run: ({ vmid, snapname, force }, task) =>
      removeSnapshot(services, driver, vmid, { name: snapname, force: force === true }, task),
  });
  table.onTask(rollback, {
    async check({ vmid, snapname }, call) {
      await assertCanRollBack(services, driver, vmid, snapname);
      authorizeRestoredMounts(call.user, driver, read(vmid).file, snapname);
    },
    plan: (params) => planRollback(services, driver, params.vmid, params.snapname, params),
    async run(params, task) {
      const { vmid, snapname, start } = params;
      const syncTime = 'sync-time-on-resume' in params ? params['sync-time-on-resume'] === true : undefined;
      const section = () => sectionOf(read(vmid).file, snapname);
      // If the snapshot includes memory, always resume the guest from it. A start by HA would boot it instead.
      const hasMemory = snapshots.supportsMemory && section().vmstate !== undefined;
      const starts = hasMemory || start;
      if (starts)
        holdRunningShare(services, vmid, { wasRunning: driver.lifecycle.isRunning(services.paths, vmid) });
      await rollbackGuest(services, driver, vmid, snapname, task, params);
      await restoreDroppedForwards(services, vmid, snapname, task);
      if (!starts) return;
      if (!hasMemory && (await startThroughHa(services.store, vmid, task))) return;
      await withLockedGuest(services, { type, vmid }, task, async (guest) => {
        await requestHaStart(services.store, vmid, task);
        await guest.start({ fromSnapshot: section(), syncTime });
      });
    },
  });
}
