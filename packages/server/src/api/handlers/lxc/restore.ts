/** Creates a container from a backup. The create method uses this module when `restore` is set. */

import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { lxcCreate } from '@ryokan/api/methods/lxc/lxc.ts';
import { msg } from '@ryokan/api/text.ts';
import { restoreMemberships } from '../../../backup/restore/memberships.ts';
import { assertValidRemoveFirst } from '../../../backup/restore/remove-first.ts';
import { reportReplacedDisks } from '../../../backup/restore/replacement-plan.ts';
import { restoreGuest } from '../../../backup/restore/restore-guest.ts';
import type { RestoreRequest } from '../../../backup/restore/restore-request.ts';
import type { ConfigChange } from '../../../guests/core/config/config-file.ts';
import { authorizeTagChange } from '../../../guests/core/permissions.ts';
import { changeOf } from '../../../guests/lxc/config-change.ts';
import { authorizeLxcCreate } from '../../../guests/lxc/permissions.ts';
import {
  formatVolume,
  newVolumeRequest,
  parseVolume,
  volumeKind,
} from '../../../guests/lxc/volumes/volume-value.ts';
import type { Services } from '../../../node/services.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { UndoRecord } from '../../../tasks/undo.ts';
import type { Call } from '../../handler-table.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';
import { checkRestore } from '../../policy/restore-access.ts';

type RestoreParams = ParamsOf<typeof lxcCreate>;

export async function checkContainerRestore(
  services: Services,
  params: RestoreParams,
  call: Call,
): Promise<UndoRecord[]> {
  assertValidRemoveFirst(params);
  const change = overridesOf(params);
  if (Object.keys(change.set).length > 0) authorizeLxcCreate(services, call, params, change);
  authorizeTagChange(services, call, undefined, change.set.tags);
  const { vmid, ostemplate: archive, storage, pool, force } = params;
  const undos = await checkRestore(
    services,
    'lxc',
    { vmid, archive, storage, pool, force, changes: change.set },
    call,
  );
  await reportReplacedDisks(services, { type: 'lxc', archive }, params, call.signal);
  return undos;
}

/** Returns the options that override the backup's config. */
function overridesOf(params: RestoreParams): ConfigChange {
  const change = changeOf(params);
  const set = Object.entries(change.set).map(([key, text]) => [
    key,
    /^(?:rootfs|mp\d+)$/.test(key) ? requireNewVolume(key, text, params.storage) : text,
  ]);
  return { ...change, set: Object.fromEntries(set) };
}

/**
 * Adds the storage to a size-only value. Throws for an existing volume, because a failed restore could not revert what
 * it had unpacked there. Nothing is unpacked into a mount point with a directory or device of the node.
 */
function requireNewVolume(key: string, text: string, storage = 'local'): string {
  const given = parseVolume(key, text);
  const value = /^\d+(\.\d+)?$/.test(given.volume)
    ? { ...given, volume: `${storage}:${given.volume}` }
    : given;
  if (newVolumeRequest(value) || (key !== 'rootfs' && volumeKind(value) !== 'volume'))
    return formatVolume(key, value);
  throw new ParameterError({
    [key]: msg`[backup.newVolumeOnly] a restore only writes to new volumes. Specify STORAGE:SIZE, with the size in GiB`,
  });
}

export async function runContainerRestore(
  services: Services,
  params: RestoreParams,
  task: TaskContext,
): Promise<void> {
  const request: RestoreRequest = {
    type: 'lxc',
    vmid: params.vmid,
    archive: params.ostemplate,
    storage: params.storage,
    unique: params.unique,
    changes: overridesOf(params).set,
    removesFirst: params['remove-first'],
    keepReplaced: params['keep-replaced'],
    allowsIdentityMismatch: params['allow-identity-mismatch'],
    ignoresErrors: params['ignore-unpack-errors'],
    limitFor: bandwidthLimitFor(services, task.user, 'restore', params.bwlimit),
  };
  await restoreGuest(services, request, task);
  await restoreMemberships(services, params, task);
}
