/** Resumes the image updates whose task has died, also after a power failure. */
import { messageOf } from '@ryokan/api/errors.ts';
import { lxcUpdateImage } from '@ryokan/api/methods/lxc/lxc-application.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { readRecord, removeRecord, vmidsWithRecord } from '../../../guests/image-update-record.ts';
import { every } from '../../../host/every.ts';
import { guestLockName } from '../../../tasks/locks.ts';
import type { TaskManager } from '../../../tasks/task-manager.ts';
import { isRecordCurrent } from './update.ts';

const roundIntervalMs = 5000;
const retryDelayMs = 60_000;

export function superviseImageUpdates(
  services: GuestServices & { readonly tasks: Pick<TaskManager, 'start'> },
  isShuttingDown: () => boolean,
) {
  const { paths, locks, tasks, settings, log } = services;
  const notBefore = new Map<number, number>();
  const resume = async (vmid: number) => {
    const lock = guestLockName('lxc', vmid);
    if (locks.isReserved?.(lock) || locks.holder(lock) !== undefined || isShuttingDown()) return;
    if (performance.now() < (notBefore.get(vmid) ?? 0)) return;
    notBefore.set(vmid, performance.now() + retryDelayMs);
    const record = readRecord(paths, vmid);
    if (record && !isRecordCurrent(services, record)) removeRecord(paths, vmid);
    else if (record)
      await tasks.start(lxcUpdateImage, { node: settings.node, vmid, resume: true }, 'root@pam');
  };
  const round = async () => {
    const vmids = vmidsWithRecord(paths);
    for (const vmid of notBefore.keys()) if (!vmids.includes(vmid)) notBefore.delete(vmid);
    for (const vmid of vmids)
      await resume(vmid).catch((error: unknown) =>
        log.warn({ vmid, reason: messageOf(error) }, 'an image update could not be resumed'),
      );
  };
  return every('the image updates', roundIntervalMs, round, { immediately: true, log }).stop;
}
