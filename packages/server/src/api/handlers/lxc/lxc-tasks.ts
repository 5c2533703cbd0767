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
import { restoreContainer } from '../../../backup/container/restore-container.ts';
import { withBackup } from '../../../backup/restore/source.ts';
import { claimGuest } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../guests/core/services.ts';
import { demandOnlyCopy } from '../../../guests/core/start-without-quorum.ts';
import { changeOf } from '../../../guests/lxc/config-change.ts';
import { lxcKind } from '../../../guests/lxc/kind.ts';
import { createContainer, demandTemplate, storagesOf } from '../../../guests/lxc/lifecycle/create.ts';
import { demandRemovable, destroyContainer } from '../../../guests/lxc/lifecycle/destroy.ts';
import {
  demandResumable,
  demandSuspendable,
  resumeContainer,
  suspendContainer,
} from '../../../guests/lxc/lifecycle/freeze.ts';
import {
  containerLock,
  demandFree,
  demandRunning,
  shutdownContainer,
  stopContainer,
} from '../../../guests/lxc/lifecycle/power.ts';
import { demandStartable, startContainer } from '../../../guests/lxc/lifecycle/start.ts';
import { resizeTarget, resizeVolume } from '../../../guests/lxc/volumes/resize.ts';
import { demandUnmanaged, manageNewGuest, purgeResource } from '../../../ha/documents.ts';
import { demandReadVolume } from '../../../storage/volume-access.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { RateLimit } from '../../../util/rate-limit.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { demandLxcCreate, demandNetDeviceBridge } from '../../policy/lxc-permissions.ts';
import { demandPoolUse } from '../../policy/pool-access.ts';
import { demandSkiplock, demandTags } from '../../policy/qemu-permissions.ts';
import { mayStopTask } from '../../policy/task-access.ts';
import { demandVmidFree } from '../../policy/vmid-access.ts';
import { checkRestore, restoredTo } from '../backup/restore.ts';
import { limitOf } from '../guests/guest-copy.ts';

export function lxcTaskHandlers(table: HandlerTable, services: Services): void {
  lifeHandlers(table, services);
  powerHandlers(table, services);
}

function lifeHandlers(table: HandlerTable, services: Services): void {
  const { store, settings } = services;
  table.onTask(lxcCreate, {
    async check(params, call) {
      const { vmid, ostemplate, pool, storage, restore, force } = params;
      const change = changeOf(params);
      if (params['ha-managed']) call.demand('/', ['Sys.Console']);
      keysOf(params);
      if (restore) {
        const disk = Object.keys(change.set).find((key) => /^(?:rootfs|mp\d+)$/.test(key));
        if (disk !== undefined)
          throw new ParameterError({
            [disk]: msg('backup.noOtherVolume')`volumes come from the backup; resize or add them afterwards`,
          });
        if (Object.keys(change.set).length > 0) demandLxcCreate(call, params, change);
        const wish = { vmid, archive: ostemplate, storage, pool, force };
        return checkRestore(services, 'lxc', wish, call, (properties) => demandNetDevices(call, properties));
      }
      if (force)
        throw new ParameterError({
          force: msg('lxc.forceWithoutRestore')`only a backup can replace a container`,
        });
      demandLxcCreate(call, params, change);
      demandTags(services, call, undefined, change.set.tags);
      for (const one of storagesOf(change, storage)) {
        call.demand(`/storage/${one}`, ['Datastore.AllocateSpace']);
        services.storage.demandContent(one, 'rootdir');
      }
      demandReadVolume(call, { storage: parseVolumeId(ostemplate).storage, content: 'vztmpl' });
      await demandTemplate(services, ostemplate);
      demandPoolUse(services, call, pool);
      await demandVmidFree(services, call, vmid);
      await claimGuest(store, 'lxc', settings.node, vmid, call.user);
      return [{ name: 'guest.remove-claim', args: { vmid } }];
    },
    async run(params, task) {
      const { vmid, ostemplate, storage, password, pool } = params;
      const sshKeys = keysOf(params);
      const ignoresErrors = params['ignore-unpack-errors'];
      const unpackingTo = (places: readonly string[]) => ({
        ignoresErrors,
        pace: paceOf(services, params.bwlimit, places, task),
      });
      if (params.restore) {
        const keepReplaced = params['keep-replaced'];
        const changes = changeOf(params).set;
        const unique = params.unique === true;
        const options = { storage, unique, changes, keepReplaced };
        await withBackup(services.storage, ostemplate, async (source) => {
          const unpacking = unpackingTo(await restoredTo(source, 'lxc', storage, task));
          await containerLock(services, vmid, task, () =>
            restoreContainer(services, vmid, { ...options, ...unpacking, source }, task),
          );
        });
      } else {
        const archive = await services.storage.path(ostemplate);
        const change = changeOf(params);
        const unpacking = unpackingTo(storagesOf(change, storage));
        const options = { change, archive, storage, password, sshKeys, ...unpacking };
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
      call.demand(`/storage/${storage}`, ['Datastore.AllocateSpace']);
    },
    run: (params, task) => resizeVolume(services, params.vmid, params, task),
  });
  table.onTask(lxcDestroy, {
    check(params) {
      demandRemovable(services, params.vmid, params.force === true);
      demandUnmanaged(store, params.vmid, params.purge === true);
    },
    async run(params, task) {
      const unreferenced = params['destroy-unreferenced-disks'] === true;
      await destroyContainer(services, params.vmid, { force: params.force === true, unreferenced }, task);
      await forgetGuest(store, params.vmid, task.user);
      if (params.purge) await purgeResource(store, params.vmid, task.user);
    },
  });
}

/** Checks that the caller may use the bridges of a restored container. */
export function demandNetDevices(call: Call, properties: Readonly<Record<string, string>>): void {
  for (const [key, text] of Object.entries(properties))
    if (/^net\d+$/.test(key)) demandNetDeviceBridge(call, key, text);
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
    await task.takeBack();
  }
}

/** Returns a throttle for the restore bandwidth limit, or undefined if there is no limit. */
function paceOf(
  services: Services,
  bwlimit: number | undefined,
  storages: readonly string[],
  { user, signal }: TaskContext,
): ((bytes: number) => Promise<void>) | undefined {
  const rate = limitOf(services, user, 'restore', bwlimit)(storages);
  if (rate === undefined) return undefined;
  const limit = new RateLimit(rate);
  return (bytes) => limit.pass(bytes, signal);
}

function powerHandlers(table: HandlerTable, services: Services): void {
  table.onTask(lxcStart, {
    async check(params, call) {
      demandSkiplock(call, params.skiplock);
      demandStartable(services, params.vmid, params.skiplock === true);
      await demandOnlyCopy(services, lxcKind, params.vmid, params['without-quorum'] === true);
    },
    run: ({ vmid, skiplock, debug, 'without-quorum': withoutQuorum }, task) =>
      containerLock(services, vmid, task, () =>
        startContainer(services, vmid, { skiplock, debug, withoutQuorum }, task),
      ),
  });
  table.onTask(lxcStop, {
    async check(params, call) {
      demandSkiplock(call, params.skiplock);
      demandFree(services, params.vmid, params.skiplock);
      if (params['overrule-shutdown']) await endShutdowns(services, params.vmid, call);
    },
    run: (params, task) => stopContainer(services, params.vmid, task),
  });
  table.onTask(lxcShutdown, {
    check: ({ vmid }) => demandFree(services, vmid),
    run: (params, task) => shutdownContainer(services, params.vmid, params, task),
  });
  table.onTask(lxcReboot, {
    check({ vmid }) {
      demandFree(services, vmid);
      demandRunning(services, vmid);
    },
    async run({ vmid, timeout }, task) {
      await shutdownContainer(services, vmid, { timeout }, task);
      await containerLock(services, vmid, task, () => startContainer(services, vmid, {}, task));
    },
  });
  table.onTask(lxcSuspend, {
    check: ({ vmid }) => demandSuspendable(services, vmid),
    run: ({ vmid }, task) => suspendContainer(services, vmid, task),
  });
  table.onTask(lxcResume, {
    check: ({ vmid }) => demandResumable(services, vmid),
    run: ({ vmid }, task) => resumeContainer(services, vmid, task),
  });
}

/**
 * Stops the container's running shutdown tasks, which hold its lock. Skips tasks that the caller may not
 * stop.
 */
async function endShutdowns(services: Services, vmid: number, call: Call): Promise<void> {
  const { tasks } = services;
  const { rows } = tasks.list({ source: 'active', vmid, typefilter: 'vzshutdown' });
  for (const row of rows.filter((one) => mayStopTask(call, one))) await tasks.stop(row.upid);
}
