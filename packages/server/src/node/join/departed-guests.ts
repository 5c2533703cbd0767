/** Removes the settings of guests that leave with their node. A new guest with the same VMID would inherit them. */
import { forgetGuest } from '../../access/acl.ts';
import { guestsOfNode, guestsThatStay } from '../../cluster/member-changes.ts';
import { readMembers } from '../../cluster/members-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { purgeResource } from '../../ha/documents.ts';

const author = 'leave';

/**
 * Runs `removeNode`, and then removes the settings of the node's guests. Replication jobs stay, because their
 * target nodes end them once they have set the replicas aside.
 */
export async function removeWithGuests(
  store: ConfigStore,
  node: string,
  removeNode: () => Promise<unknown>,
): Promise<void> {
  const staying = guestsThatStay(store, node);
  const vmids = guestsOfNode(store, node).filter((vmid) => !staying.includes(vmid));
  try {
    await removeNode();
  } finally {
    // A removal that has timed out continues in the background.
    const isLeaving = readMembers(store)?.nodes[node]?.leaving === 'left';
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
