/** Creates a VM from a backup. The create method uses this module when `archive` is set. */

import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { qemuCreate } from '@ryokan/api/methods/qemu/qemu.ts';
import { msg } from '@ryokan/api/text.ts';
import { restoreMemberships } from '../../../backup/restore/memberships.ts';
import { assertValidRemoveFirst } from '../../../backup/restore/remove-first.ts';
import { reportReplacedDisks } from '../../../backup/restore/replacement-plan.ts';
import { restoreGuest } from '../../../backup/restore/restore-guest.ts';
import type { RestoreRequest } from '../../../backup/restore/restore-request.ts';
import {
  assertLiveRestorable,
  canResumeLiveRestore,
  restoreLive,
} from '../../../backup/restore/vm/live-restore.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import type { ConfigChange } from '../../../guests/core/config/config-file.ts';
import { authorizeTagChange } from '../../../guests/core/permissions.ts';
import { isVolumeKey, parseVmConfigChange } from '../../../guests/qemu/config-change.ts';
import { authorizeVmCreate } from '../../../guests/qemu/permissions.ts';
import { requestHaStart } from '../../../ha/request-outcome.ts';
import type { Services } from '../../../node/services.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { UndoRecord } from '../../../tasks/undo.ts';
import type { Call } from '../../handler-table.ts';
import { authorizeBackupRead } from '../../policy/backup-access.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';
import { authorizePoolUse } from '../../policy/pool-access.ts';
import { checkRestore } from '../../policy/restore-access.ts';

type RestoreParams = ParamsOf<typeof qemuCreate> & { readonly archive: string };

export async function checkVmRestore(
  services: Services,
  params: RestoreParams,
  change: ConfigChange,
  call: Call,
): Promise<UndoRecord[]> {
  assertValidRemoveFirst(params);
  authorizeRestoreOverrides(services, call, params, change);
  if (params['live-restore'] && canResumeLiveRestore(services, params.vmid, params.archive)) {
    call.authorize(`/vms/${params.vmid}`, ['VM.Allocate', 'VM.Backup'], true);
    authorizePoolUse(services, call, params.pool);
    await authorizeBackupRead(services, params.archive, call);
    skipInDryRun(`resumes the live restore of '${params.archive}'`);
    return [];
  }
  if (params['live-restore']) assertLiveRestorable(params.archive);
  const undos = await checkRestore(services, 'qemu', params, call);
  await reportReplacedDisks(services, { type: 'qemu', archive: params.archive }, params, call.signal);
  return undos;
}

export async function runVmRestore(
  services: Services,
  params: RestoreParams,
  task: TaskContext,
): Promise<void> {
  const request: RestoreRequest = {
    type: 'qemu',
    vmid: params.vmid,
    archive: params.archive,
    storage: params.storage,
    unique: params.unique,
    changes: parseVmConfigChange(params).set,
    removesFirst: params['remove-first'],
    keepReplaced: params['keep-replaced'],
    allowsIdentityMismatch: params['allow-identity-mismatch'],
    limitFor: bandwidthLimitFor(services, task.user, 'restore', params.bwlimit),
  };
  // Only this task can start the VM, because it serves the backup.
  const beforeStart: Services['beforeStart'] = async (...args) => {
    await services.beforeStart(...args);
    await requestHaStart(services.store, params.vmid, task);
  };
  if (params['live-restore']) await restoreLive({ ...services, beforeStart }, request, params.pool, task);
  else await restoreGuest(services, request, task);
  await restoreMemberships(services, params, task);
}

/**
 * Checks options that override the backup's config. They need the same privileges as in a new VM. Disks
 * cannot be overridden.
 */
function authorizeRestoreOverrides(
  services: Services,
  call: Call,
  params: { readonly vmid: number; readonly pool?: string },
  change: ConfigChange,
): void {
  const disk = Object.keys(change.set).find(isVolumeKey);
  if (disk !== undefined)
    throw new ParameterError({
      [disk]: msg`[backup.noOtherDisk] disks come from the backup; add others afterwards`,
    });
  if (Object.keys(change.set).length === 0) return;
  authorizeVmCreate(services, call, params, change);
  authorizeTagChange(services, call, undefined, change.set.tags);
}
