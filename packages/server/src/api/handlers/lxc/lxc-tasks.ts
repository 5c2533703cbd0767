/** Container tasks. The daemon runs the checks, and a worker does the work. */

import { ParameterError, textOf } from '@ryokan/api/errors.ts';
import {
  lxcCreate,
  lxcDestroy,
  lxcReboot,
  lxcResize,
  lxcResume,
  lxcShutdown,
  lxcStart,
  lxcStop,
  lxcSuspend,
} from '@ryokan/api/methods/lxc/lxc.ts';
import { requireSshKeys } from '@ryokan/api/schema/ssh-keys.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { forgetGuest } from '../../../access/acl.ts';
import { addToPool } from '../../../access/pools.ts';
import { claimGuest } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../guests/core/services.ts';
import { assertNotRunningElsewhere } from '../../../guests/core/start-without-quorum.ts';
import { changeOf } from '../../../guests/lxc/config-change.ts';
import { lxcDriver } from '../../../guests/lxc/driver.ts';
import {
  assertContainerTemplate,
  createContainer,
  storagesOf,
} from '../../../guests/lxc/lifecycle/create.ts';
import { assertContainerRemovable, destroyContainer } from '../../../guests/lxc/lifecycle/destroy.ts';
import {
  assertContainerResumable,
  assertContainerSuspendable,
  resumeContainer,
  suspendContainer,
} from '../../../guests/lxc/lifecycle/freeze.ts';
import {
  assertContainerUnlocked,
  containerLock,
  requireRunningContainer,
  shutdownContainer,
  stopContainer,
} from '../../../guests/lxc/lifecycle/power.ts';
import { assertContainerStartable, startContainer } from '../../../guests/lxc/lifecycle/start.ts';
import { resizeTarget, resizeVolume } from '../../../guests/lxc/volumes/resize.ts';
import { assertNotHaManaged, manageNewGuest, purgeResource } from '../../../ha/documents.ts';
import { mayStopTask } from '../../../status/task-access.ts';
import { authorizeVolumeRead } from '../../../storage/volume-access.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { RateLimit } from '../../../util/rate-limit.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';
import { authorizeLxcCreate } from '../../policy/lxc-permissions.ts';
import { authorizePoolUse } from '../../policy/pool-access.ts';
import { authorizeSkiplock, authorizeTagChange } from '../../policy/qemu-permissions.ts';
import { authorizeVmidUse } from '../../policy/vmid-access.ts';
import { checkContainerRestore, runContainerRestore } from './restore.ts';

export function lxcTaskHandlers(table: HandlerTable, services: Services): void {
  lifecycleHandlers(table, services);
  powerHandlers(table, services);
}

function lifecycleHandlers(table: HandlerTable, services: Services): void {
  const { store, settings } = services;
  table.onTask(lxcCreate, {
    async check(params, call) {
      const { vmid, ostemplate, pool, storage, restore, force } = params;
      const change = changeOf(params);
      if (params['ha-managed']) call.authorize('/', ['Sys.Console']);
      keysOf(params);
      if (restore) return checkContainerRestore(services, params, change, call);
      if (force)
        throw new ParameterError({
          force: msg('lxc.forceWithoutRestore')`only a backup can replace a container`,
        });
      authorizeLxcCreate(call, params, change);
      authorizeTagChange(services, call, undefined, change.set.tags);
      for (const storageId of storagesOf(change, storage)) {
        call.authorize(`/storage/${storageId}`, ['Datastore.AllocateSpace']);
        services.storage.assertContentAllowed(storageId, 'rootdir');
      }
      authorizeVolumeRead(call, { storage: parseVolumeId(ostemplate).storage, content: 'vztmpl' });
      await assertContainerTemplate(services, ostemplate);
      authorizePoolUse(services, call, pool);
      await authorizeVmidUse(services, call, vmid);
      await claimGuest(store, 'lxc', settings.node, vmid, call.user);
      return [{ name: 'guest.remove-claim', args: { vmid } }];
    },
    async run(params, task) {
      const { vmid, ostemplate, storage, password, pool } = params;
      const sshKeys = keysOf(params);
      if (params.restore) await runContainerRestore(services, params, task);
      else {
        const archive = await services.storage.path(ostemplate);
        const change = changeOf(params);
        const ignoresErrors = params['ignore-unpack-errors'];
        const pace = createThrottle(services, params.bwlimit, storagesOf(change, storage), task);
        const options = { change, archive, storage, password, sshKeys, ignoresErrors, pace };
        await containerLock(services, vmid, task, () => createContainer(services, vmid, options, task));
      }
      if (pool !== undefined) await addToPool(store, pool, vmid, task.user);
      task.keep();
      if (params['ha-managed'])
        await manageNewGuest(store, `ct:${params.vmid}`, params.start === true, task.user);
      else if (params.start) await startCreated(services, vmid, task);
    },
  });
  table.onTask(lxcResize, {
    async check(params, call) {
      const { storage } = await resizeTarget(services, params.vmid, params);
      call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
    },
    run: (params, task) => resizeVolume(services, params.vmid, params, task),
  });
  table.onTask(lxcDestroy, {
    check(params) {
      assertContainerRemovable(services, params.vmid, params.force === true);
      assertNotHaManaged(store, params.vmid, params.purge === true);
    },
    async run(params, task) {
      const unreferenced = params['destroy-unreferenced-disks'] === true;
      await destroyContainer(services, params.vmid, { force: params.force === true, unreferenced }, task);
      await forgetGuest(store, params.vmid, task.user);
      if (params.purge) await purgeResource(store, params.vmid, task.user);
    },
  });
}

/** Returns the SSH public keys for the container's root user. Throws if a key is invalid. */
function keysOf({ 'ssh-public-keys': text }: { readonly 'ssh-public-keys'?: string | undefined }) {
  return text === undefined ? undefined : requireSshKeys('ssh-public-keys', text);
}

/**
 * Starts a newly created container. Creation has already succeeded, so a failed start is only a warning, and
 * its partial changes are rolled back here.
 */
async function startCreated(services: Services, vmid: number, task: TaskContext): Promise<void> {
  try {
    await containerLock(services, vmid, task, () => startContainer(services, vmid, {}, task));
  } catch (error) {
    if (task.signal.aborted) throw error;
    task.warn(
      msg('lxc.createdNotStarted')`CT ${vmid} was created, but could not be started: ${textOf(error)}`,
    );
    await task.rollBack();
  }
}

/** Returns a throttle for the restore bandwidth limit, or undefined if there is no limit. */
function createThrottle(
  services: Services,
  bwlimit: number | undefined,
  storages: readonly string[],
  { user, signal }: TaskContext,
): ((bytes: number) => Promise<void>) | undefined {
  const rate = bandwidthLimitFor(services, user, 'restore', bwlimit)(storages);
  if (rate === undefined) return undefined;
  const limit = new RateLimit(rate);
  return (bytes) => limit.throttle(bytes, signal);
}

function powerHandlers(table: HandlerTable, services: Services): void {
  table.onTask(lxcStart, {
    async check(params, call) {
      authorizeSkiplock(call, params.skiplock);
      assertContainerStartable(services, params.vmid, params.skiplock === true);
      await assertNotRunningElsewhere(
        services,
        lxcDriver.config,
        params.vmid,
        params['without-quorum'] === true,
      );
    },
    run: ({ vmid, skiplock, debug, 'without-quorum': withoutQuorum }, task) =>
      containerLock(services, vmid, task, () =>
        startContainer(services, vmid, { skiplock, debug, withoutQuorum }, task),
      ),
  });
  table.onTask(lxcStop, {
    async check(params, call) {
      authorizeSkiplock(call, params.skiplock);
      assertContainerUnlocked(services, params.vmid, params.skiplock);
      if (params['overrule-shutdown']) await stopShutdownTasks(services, params.vmid, call);
    },
    run: (params, task) => stopContainer(services, params.vmid, task),
  });
  table.onTask(lxcShutdown, {
    check: ({ vmid }) => assertContainerUnlocked(services, vmid),
    run: (params, task) => shutdownContainer(services, params.vmid, params, task),
  });
  table.onTask(lxcReboot, {
    check({ vmid }) {
      assertContainerUnlocked(services, vmid);
      requireRunningContainer(services, vmid);
    },
    async run({ vmid, timeout }, task) {
      await shutdownContainer(services, vmid, { timeout }, task);
      await containerLock(services, vmid, task, () => startContainer(services, vmid, {}, task));
    },
  });
  table.onTask(lxcSuspend, {
    check: ({ vmid }) => assertContainerSuspendable(services, vmid),
    run: ({ vmid }, task) => suspendContainer(services, vmid, task),
  });
  table.onTask(lxcResume, {
    check: ({ vmid }) => assertContainerResumable(services, vmid),
    run: ({ vmid }, task) => resumeContainer(services, vmid, task),
  });
}

/**
 * Stops the container's running shutdown tasks, which hold its lock. Skips tasks that the caller may not
 * stop.
 */
async function stopShutdownTasks(services: Services, vmid: number, call: Call): Promise<void> {
  const { tasks } = services;
  const { rows } = tasks.list({ source: 'active', vmid, typefilter: 'vzshutdown' });
  for (const row of rows.filter((candidate) => mayStopTask(call, candidate))) await tasks.stop(row.upid);
}
