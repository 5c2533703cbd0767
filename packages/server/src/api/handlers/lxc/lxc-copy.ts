/**
 * Tasks for cloning containers and moving their volumes. The daemon runs the checks, and a worker does the
 * work.
 */

import type { ParamsOf } from '@ryokan/api/method.ts';
import { lxcClone, lxcMoveVolume, lxcTemplate } from '@ryokan/api/methods/lxc/lxc-copy.ts';
import { lxcNetKeys } from '@ryokan/api/schema/lxc-config.ts';
import { addToPool } from '../../../access/pools.ts';
import type { ClonePlan } from '../../../guests/core/copy/clone.ts';
import { reassignDisk } from '../../../guests/core/copy/reassign.ts';
import { makeTemplate } from '../../../guests/core/copy/template.ts';
import type { Services } from '../../../guests/core/services.ts';
import { cloneContainer, planContainerClone } from '../../../guests/lxc/copy/clone.ts';
import { moveContainerVolume, planContainerMove } from '../../../guests/lxc/copy/move-volume.ts';
import { lxcDriver } from '../../../guests/lxc/driver.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { withUndo } from '../../inline-change.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';
import { authorizeLxcNetDevice } from '../../policy/lxc-permissions.ts';
import { checkClone, checkMove, parseDiskMoveRequest, storagesOf } from '../guests/guest-copy.ts';

export function lxcCopyHandlers(table: HandlerTable, services: Services): void {
  table.onTask(lxcClone, {
    check: (params, call) =>
      checkClone(services, 'lxc', params, call, async () =>
        authorizeClone(call, await planContainerClone(services, params)),
      ),
    async run(params, task) {
      const limitFor = bandwidthLimitFor(services, task.user, 'clone', params.bwlimit);
      await cloneContainer(services, params, limitFor, task);
      task.keep();
      if (params.pool !== undefined) await addToPool(services.store, params.pool, params.newid, task.user);
    },
  });
  const moveRequestOf = ({ volume, ...params }: ParamsOf<typeof lxcMoveVolume>) =>
    parseDiskMoveRequest({ ...params, disk: volume, targetDisk: params['target-volume'] });
  table.onTask(lxcMoveVolume, {
    check: (params, call) =>
      checkMove(services, lxcDriver, moveRequestOf(params), call, (request) =>
        planContainerMove(services, request),
      ),
    async run(params, task) {
      const moveRequest = moveRequestOf(params);
      if (moveRequest.kind === 'reassign') return reassignDisk(services, lxcDriver, moveRequest, task);
      const limitFor = bandwidthLimitFor(services, task.user, 'move', params.bwlimit);
      await moveContainerVolume(services, moveRequest, limitFor, task);
    },
  });
}

/**
 * Converts a container to a template synchronously, as in the public API. No task is needed, because no data
 * is moved.
 */
export function lxcTemplateHandler(table: HandlerTable, services: DaemonServices): void {
  table.on(lxcTemplate, async ({ vmid }, call) => {
    await withUndo(services, call, (context) =>
      makeTemplate(services, lxcDriver, vmid, undefined, call.user, context),
    );
    return null;
  });
}

/**
 * Checks that the caller may allocate space for each new volume and use each bridge that the clone connects
 * to.
 */
function authorizeClone(call: Call, plan: ClonePlan): void {
  for (const storage of new Set(storagesOf(plan))) {
    call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
  }
  for (const key of lxcNetKeys) {
    const text = plan.properties[key];
    if (text !== undefined) authorizeLxcNetDevice(call, key, text);
  }
}
