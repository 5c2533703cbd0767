/** Removes the settings of guests that leave with their node. A new guest with the same VMID would inherit them. */
import { forgetGuest } from '../../access/acl.ts';
import { batchSize, guestsOfNode, guestsThatStay } from '../../cluster/member-changes.ts';
import { readMembers } from '../../cluster/members-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { purgeResource } from '../../ha/documents.ts';
import type { VolumeUserServices } from '../../storage/deletion/volume-users.ts';
import { endSeparation, separationWrites } from './separated-volumes.ts';

const author = 'leave';

/**
 * Sets aside the shared volumes of the node's guests, runs `removeNode`, and then removes the settings of those
 * guests. Replication jobs stay, because their target nodes end them once they have set the replicas aside.
 */
export async function removeWithGuests(
  services: VolumeUserServices,
  node: string,
  removeNode: () => Promise<unknown>,
): Promise<void> {
  const { store } = services;
  const staying = guestsThatStay(store, node);
  const vmids = guestsOfNode(store, node).filter((vmid) => !staying.includes(vmid));
  const records = separationWrites(services, ({ vmid }) => vmids.includes(vmid));
  try {
    for (let at = 0; at < records.length; at += batchSize)
      await store.commit([], records.slice(at, at + batchSize), { author });
    await removeNode();
  } finally {
    // A removal that has timed out continues in the background.
    const isLeaving = readMembers(store)?.nodes[node]?.leaving === 'left';
    if (!isLeaving) await endSeparation(services, node);
    for (const vmid of vmids) {
      const owner = guestOwner(store, vmid)?.node;
      if (owner === undefined || (owner === node && isLeaving)) await forgetSettings(store, vmid);
    }
  }
}

async function forgetSettings(store: ConfigStore, vmid: number): Promise<void> {
  await purgeResource(store, vmid, author);
  await forgetGuest(store, vmid, author);
}
