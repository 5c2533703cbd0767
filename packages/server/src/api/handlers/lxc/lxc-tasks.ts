/**
 * Container tasks. The daemon runs the checks, and a worker does the work. See handlers/guests/ for the tasks
 * that both guest types share.
 */

import { stat } from 'node:fs/promises';
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { lxcCreate, lxcResize, lxcResume, lxcSuspend } from '@ryokan/api/methods/lxc/lxc.ts';
import { requireSshKeys } from '@ryokan/api/schema/ssh-keys.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { addToPool } from '../../../access/pools.ts';
import { unmaskChange } from '../../../guests/core/config/config-change.ts';
import { guestLock } from '../../../guests/core/guest-lock.ts';
import { claimGuest } from '../../../guests/core/guest-store.ts';
import { authorizeTagChange } from '../../../guests/core/permissions.ts';
import { withLockedGuest } from '../../../guests/guest.ts';
import { changeOf } from '../../../guests/lxc/config-change.ts';
import {
  assertContainerTemplate,
  createContainer,
  storagesOf,
} from '../../../guests/lxc/lifecycle/create.ts';
import {
  assertContainerResumable,
  assertContainerSuspendable,
  resumeContainer,
  suspendContainer,
} from '../../../guests/lxc/lifecycle/freeze.ts';
import { authorizeLxcCreate } from '../../../guests/lxc/permissions.ts';
import { resizeTarget, resizeVolume } from '../../../guests/lxc/volumes/resize.ts';
import { manageNewGuest } from '../../../ha/documents.ts';
import { startThroughHa } from '../../../ha/request-outcome.ts';
import type { Services } from '../../../node/services.ts';
import { authorizeVolumeRead } from '../../../storage/core/volume-access.ts';
import { authorizePrivateImage } from '../../../storage/sources/oci/private-images.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { RateLimit } from '../../../util/rate-limit.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';
import { authorizePoolUse } from '../../policy/pool-access.ts';
import { authorizeVmidUse } from '../../policy/vmid-access.ts';
import { checkContainerRestore, runContainerRestore } from './restore.ts';

export function lxcTaskHandlers(table: HandlerTable, services: Services): void {
  lifecycleHandlers(table, services);
  suspendHandlers(table, services);
}

function lifecycleHandlers(table: HandlerTable, services: Services): void {
  const { store, settings } = services;
  table.onTask(lxcCreate, {
    async check(params, call) {
      const { vmid, ostemplate, pool, storage, restore, force } = params;
      const change = unmaskChange(changeOf(params));
      if (params['ha-managed']) call.authorize('/', ['Sys.Console']);
      keysOf(params);
      if (restore) return checkContainerRestore(services, params, call);
      if (force)
        throw new ParameterError({
          force: msg`[lxc.forceWithoutRestore] only a backup can replace a container`,
        });
      authorizeLxcCreate(services, call, params, change);
      authorizeTagChange(services, call, undefined, change.set.tags);
      for (const storageId of storagesOf(change, storage)) {
        call.authorize(`/storage/${storageId}`, ['Datastore.AllocateSpace']);
        services.storage.assertContentAllowed(storageId, 'rootdir');
      }
      await authorizeTemplate(services, call, ostemplate);
      authorizePoolUse(services, call, pool);
      await authorizeVmidUse(services, call, vmid);
      await claimGuest(store, 'lxc', settings.node, vmid, call.user, 'create', pool);
      return [{ name: 'guest.remove-claim', args: { vmid } }];
    },
    async run(params, task) {
      const { vmid, ostemplate, storage, password, pool } = params;
      const sshKeys = keysOf(params);
      if (params.restore && (password !== undefined || sshKeys !== undefined))
        task.log(
          msg`[lxc.restoreKeepsLogin] the password and the SSH keys are not set: a restore keeps those of the backup`,
        );
      if (params.restore) await runContainerRestore(services, params, task);
      else {
        const archive = ostemplate.startsWith('/') ? ostemplate : await services.storage.path(ostemplate);
        const change = changeOf(params);
        const ignoresErrors = params['ignore-unpack-errors'];
        const pace = createThrottle(services, params.bwlimit, storagesOf(change, storage), task);
        const options = { change, archive, storage, password, sshKeys, ignoresErrors, pace };
        await guestLock(services, 'lxc', vmid, task, () => createContainer(services, vmid, options, task));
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
}

/** Throws unless the template exists and the caller may read it. */
export async function authorizeTemplate(services: Services, call: Call, ostemplate: string): Promise<void> {
  if (!ostemplate.startsWith('/')) {
    authorizeVolumeRead(call, { storage: parseVolumeId(ostemplate).storage, content: 'vztmpl' });
    await assertContainerTemplate(services, ostemplate);
    return authorizePrivateImage(services, call, ostemplate);
  }
  if (!call.isRoot)
    throw new RyokanError(
      'forbidden',
      msg`[lxc.templatePathNeedsRoot] only root@pam can use a template by its path. Specify a volume ID`,
    );
  if (!(await stat(ostemplate).catch(() => undefined))?.isFile())
    throw new RyokanError(
      'not-found',
      msg`[lxc.noTemplateFile] the template '${ostemplate}' is not a file on the node`,
    );
}

/** Returns the SSH public keys for the container's root user. Throws if a key is invalid. */
function keysOf({ 'ssh-public-keys': text }: { readonly 'ssh-public-keys'?: string | undefined }) {
  return text === undefined ? undefined : requireSshKeys('ssh-public-keys', text).join('\n');
}

/**
 * Starts a newly created container. Creation has already succeeded, so a failed start is only a warning. This
 * function rolls back whatever the failed start has changed.
 */
async function startCreated(services: Services, vmid: number, task: TaskContext): Promise<void> {
  try {
    if (await startThroughHa(services.store, vmid, task)) return;
    await withLockedGuest(services, { type: 'lxc', vmid }, task, (guest) => guest.start());
  } catch (error) {
    if (task.signal.aborted) throw error;
    task.warn(
      msg`[lxc.createdNotStarted] CT ${vmid} was created, but could not be started: ${textOf(error)}`,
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

function suspendHandlers(table: HandlerTable, services: Services): void {
  table.onTask(lxcSuspend, {
    check: ({ vmid }) => assertContainerSuspendable(services, vmid),
    run: ({ vmid }, task) => suspendContainer(services, vmid, task),
  });
  table.onTask(lxcResume, {
    check: ({ vmid }) => assertContainerResumable(services, vmid),
    run: ({ vmid }, task) => resumeContainer(services, vmid, task),
  });
}
