/** Gives a guest its own identity back when the restore of another guest's backup over it is undone. */
import { updateBackupState } from '../../backup/core/guest-state.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import {
  identityOf,
  isSameGuest,
  vmidWithUid,
  withNewIdentity,
  withUid,
} from '../../guests/core/identity.ts';
import type { TrashRecord } from '../../storage/trash/entries.ts';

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

/** The last backup and boot test of the guest that leaves say nothing about the one that returns. */
export async function forgetBackupRecords(store: ConfigStore, vmid: number): Promise<void> {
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
