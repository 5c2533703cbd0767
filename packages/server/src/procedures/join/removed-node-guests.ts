/** Keeps a node that was removed from its cluster from starting guests that the cluster may have recovered. */
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Write } from '../../config-store/store.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, guestPath, usedVmids } from '../../guests/core/guest-store.ts';
import { riskOf } from '../../guests/core/start-without-quorum.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import type { TaskContext } from '../../tasks/task.ts';

/** Edits the text, because a damaged config cannot be parsed, and would start again once it is repaired. */
export const withoutOnboot = (text: string): string => text.replace(/^onboot:[ \t]*1[ \t]*$/gm, 'onboot: 0');

/**
 * Returns the writes that turn off `onboot` for each local guest that another node could run. They must be part of
 * the leave, because a node that has booted without quorum starts these guests as soon as it is standalone.
 */
export async function onbootResets(
  services: GuestServices,
  task: Pick<TaskContext, 'warn'>,
): Promise<Write[]> {
  const { store, settings } = services;
  const writes: Write[] = [];
  for (const vmid of usedVmids(store)) {
    const owner = guestOwner(store, vmid);
    const doc = owner?.node === settings.node && store.get(guestPath(owner.type, owner.node, vmid));
    if (!doc || withoutOnboot(doc.text) === doc.text) continue;
    const { config, label } = guestDrivers[owner.type];
    const risk = await riskOf(services, config, vmid).catch(textOf);
    if (!risk) continue;
    writes.push({ path: doc.path, text: withoutOnboot(doc.text) });
    task.warn(
      msg`[cluster.onbootReset] ${label} ${vmid} no longer starts at boot, because the former cluster may have recovered it: ${risk}. Make sure that it does not run there before you start it or set onboot again`,
    );
  }
  return writes;
}
