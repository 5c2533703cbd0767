/** What the history of a VMID's claim says about its guest. */
import type { ConfigStore } from '../../../config-store/store.ts';
import { claimPath } from '../guest-store.ts';

/** Maximum number of changes of a VMID's claim that are searched for its creation. */
const maxClaimChanges = 100;

/**
 * Returns the earliest time in ms since which the VMID is known to have been in use without a break. The
 * latest change of the claim is not that time, because starts and migrations rewrite the claim.
 */
export async function claimedSince(store: ConfigStore, vmid: number): Promise<number | undefined> {
  const changes = await store.history(claimPath(vmid), maxClaimChanges);
  const removal = changes.findIndex(({ text }) => text === null);
  return (removal < 0 ? changes : changes.slice(0, removal)).at(-1)?.time;
}

/** Returns the node that a guest was on at that time, or undefined if the history does not go back that far. */
export async function guestNodeAt(
  store: ConfigStore,
  vmid: number,
  timeMs: number,
): Promise<string | undefined> {
  const changes = await store.history(claimPath(vmid), maxClaimChanges);
  return changes
    .find(({ time }) => time <= timeMs)
    ?.text?.trim()
    .split(' ')[1];
}
