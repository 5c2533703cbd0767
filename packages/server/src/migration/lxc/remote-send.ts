/** Moves a running container to another cluster: shuts it down, sends its volumes and starts it there. */
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { LockedGuest } from '../../guests/guest.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { sendVolumes } from '../remote/send-volumes.ts';
import type { RemoteTransfer } from '../remote/strategy.ts';
import { settleContainerUndo } from '../undo-names.ts';

export async function prepareRestartTransfer(
  _services: GuestServices,
  guest: LockedGuest,
  task: TaskContext,
): Promise<RemoteTransfer> {
  task.undo(settleContainerUndo, { vmid: guest.vmid, running: 1, volids: '' });
  return {
    async placeVolumes(sending, file) {
      await guest.shutdown({ timeout: sending.options.restartWithin, forceStop: true });
      return sendVolumes(sending, file);
    },
    restoreRunState: ({ tunnel }) => tunnel.run('start'),
  };
}
