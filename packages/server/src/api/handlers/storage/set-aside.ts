/** Handlers that list set-aside volumes and leftovers, and recover the volumes. Both are removed like any other volume. */
import { setAsideList, setAsideRecover } from '@ryokan/api/methods/storage/set-aside.ts';
import { withTexts } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { assertRecoverable, listKeptVolumes, recoverVolume } from '../../../guests/recover-volume.ts';
import type { Services } from '../../../node/services.ts';
import { volumeIdOf } from '../../../storage/core/volume-requests.ts';
import { listKeptLeftovers } from '../../../storage/deletion/kept-leftovers.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function setAsideHandlers(table: HandlerTable, services: Services): void {
  table.on(setAsideList, async ({ storage }) => {
    const leftovers = (await listKeptLeftovers(services, storage)).map((leftover) => ({
      ...leftover,
      format: 'leftover',
      setAside: { reason: leftover.reason, time: leftover.time, guest: undefined, trash: undefined },
    }));
    const kept = [...(await listKeptVolumes(services, storage)), ...leftovers];
    return kept.map(({ volid, format, size, used, vmid, setAside }) => {
      const { reason, time, guest, trash } = setAside;
      return {
        volid,
        format,
        size,
        used,
        ...withTexts({ reason }),
        ...(time === undefined ? {} : { time }),
        ...(trash && { trash: trash.id, expires: trash.expires }),
        ...(vmid === undefined ? {} : { vmid }),
        ...(guest ? { 'guest-type': guest.type } : {}),
        ...(guest?.name === undefined ? {} : { 'guest-name': guest.name }),
        ...(guest?.uid === undefined ? {} : { 'guest-uid': guest.uid }),
      };
    });
  });
  table.onTask(setAsideRecover, {
    async check(params, call) {
      call.authorize(`/vms/${params.vmid}`, ['VM.Config.Disk']);
      await assertRecoverable(services, volumeIdOf(params).volid, params.vmid);
    },
    plan: ({ volume, vmid }) => void skipInDryRun(`adds '${volume}' to guest ${vmid} as an unused disk`),
    run: (params, task) => recoverVolume(services, volumeIdOf(params).volid, params.vmid, task),
  });
}
