/** Creates a container from a backup: the part of the create method that handles `restore`. */

import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { lxcCreate } from '@ryokan/api/methods/lxc/lxc.ts';
import { msg } from '@ryokan/api/text.ts';
import { type RestoreRequest, restoreGuest } from '../../../backup/restore/restore-guest.ts';
import type { ConfigChange } from '../../../guests/core/config/config-change.ts';
import { changeOf } from '../../../guests/lxc/config-change.ts';
import { authorizeLxcCreate } from '../../../guests/lxc/permissions.ts';
import type { Services } from '../../../node/services.ts';
import type { UndoRecord } from '../../../tasks/node-db.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { Call } from '../../handler-table.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';
import { checkRestore } from '../../policy/restore-access.ts';

type RestoreParams = ParamsOf<typeof lxcCreate>;

export function checkContainerRestore(
  services: Services,
  params: RestoreParams,
  change: ConfigChange,
  call: Call,
): Promise<UndoRecord[]> {
  const disk = Object.keys(change.set).find((key) => /^(?:rootfs|mp\d+)$/.test(key));
  if (disk !== undefined)
    throw new ParameterError({
      [disk]: msg('backup.noOtherVolume')`volumes come from the backup; resize or add them afterwards`,
    });
  if (Object.keys(change.set).length > 0) authorizeLxcCreate(call, params, change);
  const { vmid, ostemplate: archive, storage, pool, force } = params;
  return checkRestore(services, 'lxc', { vmid, archive, storage, pool, force }, call);
}

export function runContainerRestore(
  services: Services,
  params: RestoreParams,
  task: TaskContext,
): Promise<void> {
  const request: RestoreRequest = {
    type: 'lxc',
    vmid: params.vmid,
    archive: params.ostemplate,
    storage: params.storage,
    unique: params.unique === true,
    changes: changeOf(params).set,
    keepReplaced: params['keep-replaced'],
    ignoresErrors: params['ignore-unpack-errors'],
    limitFor: bandwidthLimitFor(services, task.user, 'restore', params.bwlimit),
  };
  return restoreGuest(services, request, task);
}
