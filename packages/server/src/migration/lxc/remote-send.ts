/** Moves a running container to another cluster: shuts it down, sends its volumes and starts it there. */
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { holdRunningShare } from '../../guests/core/quota/restart.ts';
import type { LockedGuest } from '../../guests/guest.ts';
import { sendVolumes } from '../remote/send-volumes.ts';
import type { RemoteTransfer } from '../remote/strategy.ts';
import { settleContainerUndo } from '../undo-names.ts';

export async function prepareRestartTransfer(
  services: GuestServices,
  guest: LockedGuest,
): Promise<RemoteTransfer> {
  return {
    undo: [settleContainerUndo, { vmid: guest.vmid, running: 1 }],
    async placeVolumes(sending, file) {
      holdRunningShare(services, guest.vmid, { wasRunning: true });
      await guest.shutdown({ timeout: sending.options.restartWithin, forceStop: true, warnIfForced: true });
      return sendVolumes(sending, file);
    },
    restoreRunState: (_sending, handOver) => handOver('start'),
  };
}
