/** Resumes the image updates and stack changes whose task has died, also after a power failure. */

import { stackApply } from '@ryokan/api/methods/guests/stacks.ts';
import { lxcUpdateImage } from '@ryokan/api/methods/lxc/lxc-application.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import {
  readRecord,
  readStackRecord,
  removeRecord,
  vmidsWithRecord,
} from '../../guests/image-update-record.ts';
import { guestLockName } from '../../tasks/locks.ts';
import type { PendingWork, Resumable } from '../../tasks/resume.ts';
import type { TaskManager } from '../../tasks/task-manager.ts';
import { isRecordCurrent } from './steps.ts';

export function interruptedUpdates(
  services: GuestServices & { readonly tasks: Pick<TaskManager, 'start'> },
): Resumable<PendingWork & { readonly vmid: number }> {
  const { paths, locks, tasks, settings } = services;
  return {
    name: 'the resumption of image updates',
    immediately: true,
    backoff: { firstMs: 60_000, maxMs: 60_000 },
    pending: () =>
      vmidsWithRecord(paths).map((vmid) => {
        const lock = guestLockName(guestOwner(services.store, vmid)?.type ?? 'lxc', vmid);
        return {
          id: `guest ${vmid}`,
          vmid,
          isBusy: locks.isReserved?.(lock) || locks.holder(lock) !== undefined,
        };
      }),
    async resume({ vmid }) {
      const record = readRecord(paths, vmid) ?? readStackRecord(paths, vmid);
      const method = record && 'step' in record ? stackApply : lxcUpdateImage;
      if (record && !isRecordCurrent(services, record)) removeRecord(paths, vmid);
      else if (record) await tasks.start(method, { node: settings.node, vmid, resume: true }, 'root@pam');
    },
  };
}
