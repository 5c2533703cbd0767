/** Snapshot handler logic shared by VMs and containers. */
import type { GuestType } from '../../../guests/core/guest-store.ts';
import { assertGuestUnlocked, readGuest, updateGuestConfigFile } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../guests/core/services.ts';
import { sectionOf, withSection } from '../../../guests/core/snapshots/section.ts';

interface SnapshotParams {
  readonly vmid: number;
  readonly snapname: string;
}

/** Updates the description of a snapshot. An empty string removes it. */
export async function describeSnapshot(
  { store, settings }: Services,
  type: GuestType,
  { vmid, snapname, description }: SnapshotParams & { readonly description?: string | undefined },
  author: string,
): Promise<null> {
  const { file } = readGuest(store, type, settings.node, vmid);
  sectionOf(file, snapname);
  if (description === undefined) return null;
  assertGuestUnlocked(file.properties, type);
  const change = { description: description === '' ? undefined : description };
  await updateGuestConfigFile({ store, settings }, vmid, author, (now) => withSection(now, snapname, change));
  return null;
}

/** Throws if the snapshot cannot be removed. Runs before the task is created. */
export function assertSnapshotRemovable(
  { store, settings }: Services,
  type: GuestType,
  { vmid, snapname }: SnapshotParams,
): void {
  const { file } = readGuest(store, type, settings.node, vmid);
  assertGuestUnlocked(file.properties, type);
  sectionOf(file, snapname);
}
