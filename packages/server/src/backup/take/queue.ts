/**
 * Determines the order in which a run backs up its guests. Guests that are being migrated are not skipped.
 * They go last, and the run waits for the migration.
 */
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { claimPath, guestOwner, guestPath, lockOf } from '../../guests/core/guest-store.ts';
import { currentIdentity, isSameGuest, vmidWithUid } from '../../guests/core/identity.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { waitUntil } from '../../util/wait-until.ts';
import type { BackupGuest } from '../core/job-selection.ts';

type Cluster = Pick<GuestServices, 'store' | 'settings'>;

/** Polling interval for a running migration. */
const pollIntervalMs = 500;

/**
 * Yields and removes guests from `waiting`. The caller may push guests back onto it. `migrationTimeoutMs`
 * limits how long to wait for a migration to finish.
 */
export async function* dequeueGuests(
  cluster: Cluster,
  waiting: BackupGuest[],
  migrationTimeoutMs: number,
  task: Pick<TaskContext, 'log' | 'signal'>,
): AsyncGenerator<BackupGuest> {
  while (waiting.length > 0) {
    const ready = waiting.findIndex(({ vmid }) => !isMigrating(cluster, vmid));
    const [guest] = waiting.splice(Math.max(0, ready), 1);
    if (!guest) return;
    if (ready < 0) await waitForMigration(cluster, guest.vmid, migrationTimeoutMs, task);
    yield guest;
  }
}

/**
 * A selected guest can be removed while it waits, lose its VMID to a guest that the run has not selected, and return from the
 * trash under another. The returned function finds it as it is now, and returns undefined if it is gone.
 */
export function trackGuests(
  { store }: Pick<Cluster, 'store'>,
  guests: readonly BackupGuest[],
): (guest: BackupGuest) => BackupGuest | undefined {
  const claimOf = (vmid: number) => store.get(claimPath(vmid))?.revision;
  // A VMID can be claimed before its config exists, which must fail only the backup of that guest.
  const identityAt = (vmid: number) => {
    const owner = guestOwner(store, vmid);
    return owner && store.get(guestPath(owner.type, owner.node, vmid)) && currentIdentity(store, vmid);
  };
  const selected = new Map(
    guests.map(({ vmid }) => [vmid, { claim: claimOf(vmid), identity: identityAt(vmid) }]),
  );
  return (guest) => {
    const { claim, identity } = selected.get(guest.vmid) ?? {};
    // A restore over the guest can change its identity, but keeps the claim. A migration does the opposite.
    if (claimOf(guest.vmid) === claim) return guest;
    const present = identityAt(guest.vmid);
    if (present && (!identity || isSameGuest(identity, present))) return guest;
    const vmid = identity?.uid === undefined ? undefined : vmidWithUid(store, identity.uid);
    return vmid === undefined ? undefined : { ...guest, vmid };
  };
}

/** Returns whether a guest is on another node or is being migrated, so that this node cannot back it up. */
export function isMigratedOrMigrating(cluster: Cluster, vmid: number): boolean {
  const owner = guestOwner(cluster.store, vmid);
  return owner !== undefined && (owner.node !== cluster.settings.node || isMigrating(cluster, vmid));
}

const isMigrating = (cluster: Cluster, vmid: number): boolean => lockOf(cluster, vmid) === 'migrate';

async function waitForMigration(
  cluster: Cluster,
  vmid: number,
  migrationTimeoutMs: number,
  { log, signal }: Pick<TaskContext, 'log' | 'signal'>,
): Promise<void> {
  log(msg`[backup.waitsForMigration] INFO: guest ${vmid} is being migrated; its backup waits for the end`);
  await waitUntil(() => !isMigrating(cluster, vmid), {
    intervalMs: pollIntervalMs,
    timeoutMs: migrationTimeoutMs,
    signal,
  });
}
