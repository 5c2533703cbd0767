/** Handlers for standby jobs, their updates and failovers. */
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  standbyFailback,
  standbyFailover,
  standbyForget,
  standbyGuests,
  standbyJob,
  standbyJobCreate,
  standbyJobDelete,
  standbyJobs,
  standbyJobUpdate,
  standbyPoints,
  standbyRun,
  standbySwitch,
  standbyUnlock,
} from '@ryokan/api/methods/backup/standby.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { hasStandbyMark } from '../../../guests/core/config/standby-mark.ts';
import { requireGuestOwner } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../node/services.ts';
import { decodePairingCode } from '../../../sites/pairing-code.ts';
import { describeJob, describePoint } from '../../../standby/describe.ts';
import { runFailback } from '../../../standby/failback.ts';
import { unlockGuest } from '../../../standby/failover.ts';
import { requireLocalJob, requireStandbyJob, standbyJobsOf } from '../../../standby/job.ts';
import {
  changeStandbyJob,
  createStandbyJob,
  forgetGuest,
  removeStandbyJob,
} from '../../../standby/job-changes.ts';
import { requireGuests, selectGuests } from '../../../standby/selection.ts';
import { requirePairedSite, runFailover, runSwitch } from '../../../standby/takeover.ts';
import { Update, withJobLock } from '../../../standby/update.ts';
import { type Call, type HandlerTable, Reply } from '../../handler-table.ts';
import { authorizeGuests } from '../../policy/guest-list.ts';

export function standbyHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  table.on(standbyJobs, () => standbyJobsOf(store).map((job) => describeJob(services, job)));
  table.on(standbyJob, ({ id }) => describeJob(services, requireStandbyJob(store, id)));
  table.on(standbyGuests, ({ id }) => describeJob(services, requireStandbyJob(store, id)).guests);
  table.on(standbyPoints, ({ id, vmid }) =>
    selectGuests(store, requireStandbyJob(store, id), String(vmid)).flatMap(({ points }) =>
      points.map(describePoint),
    ),
  );
  table.on(standbyJobCreate, (params, call) => createStandbyJob(services, params, call).then(() => null));
  table.on(standbyJobUpdate, (params, call) => changeStandbyJob(services, params, call).then(() => null));
  table.on(standbyJobDelete, async ({ id }, call) => {
    const warnings: AnyText[] = [];
    await removeStandbyJob(services, id, call.user, { log() {}, warn: (text) => void warnings.push(text) });
    return warnings.length > 0 ? new Reply(null, withTexts({ warnings })) : null;
  });
  table.on(standbyForget, ({ id, vmid }, call) =>
    forgetGuest(services, id, vmid, call.user).then(() => null),
  );
  taskHandlers(table, services);
}

function taskHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  const jobOf = (id: string) => requireLocalJob(services, id);
  /** An update before the takeover may add guests, so a request that names none then needs the privilege on all. */
  const authorizeTakeover = (call: Call, id: string, guests: string | undefined, isUpdated: boolean) => {
    if (isUpdated && !guests) call.authorize('/vms', ['VM.PowerMgmt']);
    const vmids = (isUpdated ? selectGuests : requireGuests)(store, jobOf(id), guests).map(
      ({ vmid }) => vmid,
    );
    if (vmids.length > 0) authorizeGuests(call, vmids, 'VM.PowerMgmt');
  };
  table.onTask(standbyRun, {
    check: ({ id, guests }) => void selectGuests(store, jobOf(id), guests),
    run: ({ id, guests }, task) =>
      withJobLock(services, jobOf(id), task, () => {
        const job = jobOf(id);
        const only = guests ? new Set(selectGuests(store, job, guests).map(({ key }) => key)) : undefined;
        return new Update(services, job, task).run(only);
      }),
  });
  table.onTask(standbyFailover, {
    check: ({ id, guests, update = false }, call) => authorizeTakeover(call, id, guests, update),
    run: (params, task) => runFailover(services, jobOf(params.id), params, task),
  });
  table.onTask(standbySwitch, {
    check({ id, guests }, call) {
      authorizeTakeover(call, id, guests, true);
      requirePairedSite(services, jobOf(id));
    },
    run: (params, task) => runSwitch(services, jobOf(params.id), params, task),
  });
  table.onTask(standbyFailback, {
    check(params, call) {
      call.authorize('/vms', ['VM.PowerMgmt']);
      if (params['pairing-code'] !== undefined) decodePairingCode(params['pairing-code']);
      if (params.points !== undefined) services.storage.assertContentAllowed(params.points, 'backup');
    },
    run: (params, task) => runFailback(services, params, task),
  });
  table.onTask(standbyUnlock, {
    check({ vmid }, call) {
      // HA starts a guest as soon as it is unlocked.
      authorizeGuests(call, [vmid], 'VM.PowerMgmt');
      requireGuestOwner(store, vmid);
      if (!hasStandbyMark(store, vmid))
        throw new RyokanError(
          'state',
          msg`[standby.notMarked] guest ${vmid} is neither a standby nor a locked original`,
        );
    },
    run: ({ vmid }, task) => unlockGuest(services, vmid, task),
  });
}
