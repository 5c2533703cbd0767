/** Handlers for moving container volumes and for converting containers to templates. */

import type { ParamsOf } from '@ryokan/api/method.ts';
import { lxcMoveVolume, lxcTemplate } from '@ryokan/api/methods/lxc/lxc-copy.ts';
import { checkMove, parseDiskMoveRequest } from '../../../guests/core/copy/move-request.ts';
import { reassignDisk } from '../../../guests/core/copy/reassign.ts';
import { makeTemplate } from '../../../guests/core/copy/template.ts';
import { moveContainerVolume, planContainerMove } from '../../../guests/lxc/copy/move-volume.ts';
import { lxcDriver } from '../../../guests/lxc/driver.ts';
import type { Services } from '../../../node/services.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { withUndo } from '../../inline-change.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';

export function lxcCopyHandlers(table: HandlerTable, services: Services): void {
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
