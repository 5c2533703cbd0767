/** Handlers that find and install the updates of guests. */

import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { execPrivileges } from '@ryokan/api/methods/guests/guest-exec.ts';
import {
  type GuestUpdates,
  guestUpdateAccept,
  guestUpdateCheck,
  guestUpdateInstall,
  guestUpdateList,
  guestUpdateLog,
  guestUpdatesCheck,
  guestUpdatesRun,
} from '@ryokan/api/methods/guests/guest-updates.ts';
import { msg } from '@ryokan/api/text.ts';
import { selectionOf } from '../../../backup/core/job-selection.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { checkGuest, kindOf } from '../../../guest-updates/check.ts';
import { updateGuest } from '../../../guest-updates/guest.ts';
import { updateRow } from '../../../guest-updates/overview.ts';
import { readLogScript } from '../../../guest-updates/packages/scripts.ts';
import { runShell } from '../../../guest-updates/packages/step.ts';
import { authorizeUpdate, mayUpdate } from '../../../guest-updates/permissions.ts';
import { UpdateRun } from '../../../guest-updates/run.ts';
import { nowSeconds, readState, readStates, saveState, stateOfGuest } from '../../../guest-updates/state.ts';
import { requireGuestOwner } from '../../../guests/core/guest-store.ts';
import { loadLocalGuest } from '../../../guests/guest.ts';
import type { Services } from '../../../node/services.ts';
import { listSnapshotGuests, snapshotGuests } from '../../../snapshot-jobs/jobs.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { registryClient } from '../../policy/url-policy.ts';
import { callOf, withSteps } from './launch.ts';

function authorizeLocal(services: Services, call: Call, vmid: number): void {
  authorizeUpdate(services.store, call, vmid);
  loadLocalGuest(services, requireGuestOwner(services.store, vmid).type, vmid);
}

export function guestUpdateTaskHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  const permitted = (caller: Call) =>
    snapshotGuests(store)
      .filter(selectionOf({ all: true }))
      .flatMap((guest) => (mayUpdate(caller, guest) ? guest.vmid : []));
  const authorize = (vms: readonly number[] | undefined, call: Call) => {
    for (const vmid of vms ?? []) authorizeUpdate(store, call, vmid);
    if (!vms && permitted(call).length === 0) call.authorize('/vms', execPrivileges.lxc);
  };
  const selected = (vms: readonly number[] | undefined, task: TaskContext) => ({
    vmids: vms ? [...new Set(vms)] : permitted(callOf(services, task)),
    isListed: vms !== undefined,
  });
  table.onTask(guestUpdatesCheck, {
    check: ({ vms }, call) => authorize(vms, call),
    plan: () => void skipInDryRun('refreshes the package lists in the guests'),
    run: ({ vms }, task) => new UpdateRun(services, selected(vms, task), task).check(),
  });
  table.onTask(guestUpdatesRun, {
    check({ vms, all = false }, call) {
      authorize(vms, call);
      if (all === (vms !== undefined))
        throw new ParameterError({ vms: msg`[patch.guestsOrAll] specify either guests or 'all'` });
    },
    plan: () => void skipInDryRun('takes a snapshot of each guest, and installs its updates'),
    run: ({ vms, all: _all, ...options }, task) =>
      new UpdateRun(services, { ...options, ...selected(vms, task) }, task).update(),
  });
  table.onTask(guestUpdateCheck, {
    check: ({ vmid }, call) => authorizeLocal(services, call, vmid),
    plan: ({ vmid }) => void skipInDryRun(`refreshes the package lists in guest ${vmid}`),
    run: ({ vmid, images = true }, task) =>
      checkGuest(services, vmid, images ? registryClient(services, task) : undefined, task),
  });
  table.onTask(guestUpdateInstall, {
    check: ({ vmid }, call) => authorizeLocal(services, call, vmid),
    plan: ({ vmid }) => void skipInDryRun(`takes a snapshot of guest ${vmid}, and installs its updates`),
    run({ vmid, images = true, reboot = false, wait, timeout }, task) {
      const request = {
        vmid,
        includesImages: images,
        mayReboot: reboot,
        maySnapshot: callOf(services, task).can(`/vms/${vmid}`, ['VM.Snapshot']),
        waitSeconds: wait,
        silenceSeconds: timeout,
      };
      return updateGuest(services, request, withSteps(table, services, task));
    },
  });
}

export function guestUpdateHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store } = services;
  table.on(guestUpdateList, (_params, call) => listUpdates(services, call));
  table.on(guestUpdateLog, async ({ vmid }, call) => {
    authorizeLocal(services, call, vmid);
    const { stdout } = await runShell({ services, vmid, task: call }, readLogScript);
    return { text: stdout.slice(-65_536) };
  });
  table.on(guestUpdateAccept, async ({ vmid }, call) => {
    authorizeLocal(services, call, vmid);
    const { last } = readState(store, vmid);
    if (last?.result === 'running' && isTaskRunning(services, last.upid))
      throw new RyokanError(
        'locked',
        msg`[patch.stillUpdating] the update of guest ${vmid} has not ended yet`,
      );
    if (last && last.result !== 'ok') await saveState(store, vmid, { last: undefined });
    return null;
  });
}

function isTaskRunning({ tasks, peers }: DaemonServices, upid: string): boolean {
  const task = tasks.get(upid) ?? peers.tasks().find((other) => other.upid === upid);
  return task !== undefined && task.endtime === undefined;
}

async function listUpdates(services: DaemonServices, call: Call): Promise<GuestUpdates[]> {
  const { store, resources } = services;
  const isVisible = (vmid: number) => call.can(`/vms/${vmid}`, ['VM.Audit']);
  const guests = await listSnapshotGuests(store, isVisible, call.signal);
  const states = readStates(store);
  const now = nowSeconds();
  return guests.map((guest) => {
    const { vmid, type, node, file } = guest;
    const { name, status, uptime, uid } = resources.get(`${type}/${vmid}`) ?? {};
    const live = {
      kind: kindOf(file.properties),
      status,
      uptime,
      canRollBackTo: (snapshot: string) =>
        snapshot in file.snapshots && call.can(`/vms/${vmid}`, ['VM.Snapshot', 'VM.Snapshot.Rollback'], true),
      isTaskRunning: (upid: string) => isTaskRunning(services, upid),
    };
    return {
      vmid,
      ...(name && { name }),
      node,
      type,
      ...updateRow(stateOfGuest(states.get(vmid), uid), live, now),
      permitted: mayUpdate(call, guest) ? 1 : 0,
    };
  });
}
