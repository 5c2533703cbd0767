/** Decides the identity of a guest that returns from the trash, or whose replacement by another guest is undone. */
import { renewIdentity } from '../../backup/container/restore-container.ts';
import { updateBackupState } from '../../backup/core/guest-state.ts';
import { endExclusions } from '../../backup/core/job-lists.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import {
  identityOf,
  isSameGuest,
  vmidWithUid,
  withNewIdentity,
  withUid,
} from '../../guests/core/identity.ts';
import type { TrashRecord } from '../../storage/trash/entries.ts';
import type { TaskContext } from '../../tasks/task.ts';

/** Returns `saved` with a uid that no other guest has, or undefined if it is a state of the present guest. */
export function returningGuest(
  store: ConfigStore,
  { kind }: TrashRecord,
  present: ConfigProperties,
  saved: ConfigProperties,
): ConfigProperties | undefined {
  const identity = identityOf(saved);
  if (kind !== 'restore' || isSameGuest(identityOf(present), identity)) return undefined;
  const hasTwin = identity.uid !== undefined && vmidWithUid(store, identity.uid) !== undefined;
  return hasTwin ? withNewIdentity(saved) : withUid(saved);
}

/** Gives a container its own machine ID and SSH host keys. The disks of a template must not change. */
export async function renewContainerFiles(
  services: GuestServices,
  vmid: number,
  properties: ConfigProperties,
  task: TaskContext,
): Promise<void> {
  if (properties.rootfs !== undefined && properties.template !== '1')
    await renewIdentity(services, vmid, properties, task);
}

/** The exclusions, the last backup and the boot test of the guest that leaves do not apply to the one that returns. */
export async function forgetLeavingGuest(store: ConfigStore, vmid: number, author: string): Promise<void> {
  await endExclusions(store, vmid, author);
  await updateBackupState(store, vmid, {
    backup: undefined,
    test: undefined,
    earlierTests: [],
    destinations: undefined,
  });
}

/** An entry finds its recipient by identity, so it names the one that the VMID has after the exchange. */
export function withRecipient(guest: TrashRecord['guest'], next: ConfigProperties): TrashRecord['guest'] {
  const { uid, fingerprint } = identityOf(next);
  return guest && { ...guest, uid, fingerprint };
}
