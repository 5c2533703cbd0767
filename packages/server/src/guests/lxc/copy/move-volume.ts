/** Moves a container volume to another storage. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { LimitFor } from '../../core/copy/bandwidth.ts';
import type { CopyPlan } from '../../core/copy/copy-plan.ts';
import {
  type MoveRequest,
  type MoveWork,
  moveStopped,
  moveVolume,
  planVolumeMove,
  readForMove,
} from '../../core/copy/move.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { containerConfigRules } from '../config-rules.ts';
import { lxcDriver } from '../driver.ts';
import { isRunning } from '../lifecycle/process.ts';

/** Plans the copy for a volume move. Throws if the volume cannot be moved. */
export async function planContainerMove(services: GuestServices, request: MoveRequest): Promise<CopyPlan> {
  const { vmid, disk } = request;
  const guest = readForMove(services, lxcDriver, request);
  const text = guest.file.properties[disk];
  if (text === undefined)
    throw new RyokanError('not-found', msg`[lxc.noVolume] CT ${vmid} has no volume '${disk}'`);
  const volid = containerConfigRules.volumeOf(disk, text);
  if (volid === undefined) {
    throw new RyokanError(
      'unsupported',
      msg`[lxc.moveNotVolume] '${disk}' cannot be moved: it is a directory or device of the node, not a volume of a storage`,
    );
  }
  if (isRunning(services.paths, vmid) && !disk.startsWith('unused')) {
    throw new RyokanError(
      'state',
      msg`[lxc.moveRunning] volumes of a running container cannot be moved. Stop CT ${vmid} first`,
    );
  }
  return planVolumeMove(services, lxcDriver, guest, { key: disk, volid }, request);
}

export async function moveContainerVolume(
  services: GuestServices,
  request: MoveRequest,
  limitFor: LimitFor,
  task: TaskContext,
): Promise<void> {
  const plan = () => planContainerMove(services, request);
  const move: MoveWork = (copy, rateLimit) =>
    moveStopped(services, lxcDriver, request.vmid, copy, rateLimit, task);
  await moveVolume(services, lxcDriver, request, { plan, move, limitFor }, task);
}
