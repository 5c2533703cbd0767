/** Formats 1 and 2 have no guest uids. Each node changes only its own guests, whose locks it can take. */
import { settleOwnership } from '../../backup/core/ownership.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import {
  guestOwner,
  guestPath,
  salvageGuest,
  updateGuestConfigFile,
  usedVmids,
} from '../../guests/core/guest-store.ts';
import { identityOf, withUid } from '../../guests/core/identity.ts';
import type { Services } from '../../node/services.ts';
import { guestLockName } from '../../tasks/locks.ts';
import type { UpgradeStep } from '../step.ts';

export const guestUids: UpgradeStep = {
  name: 'guest-uids',
  changes: 'documents',
  async run(services) {
    const { store, locks } = services;
    let isComplete = true;
    const failures: unknown[] = [];
    for (const vmid of usedVmids(store)) {
      const type = guestOwner(store, vmid)?.type;
      if (!type || !needsUid(services, vmid)) continue;
      if (locks.holder(guestLockName(type, vmid)) !== undefined) isComplete = false;
      else
        await guestLock(services, type, vmid, {}, () => addUid(services, vmid)).catch((error: unknown) =>
          failures.push(error),
        );
    }
    if (failures.length > 0) throw failures[0];
    return isComplete ? undefined : 'later';
  },
};

/** A damaged or locked config is left alone. The guest gets its uid with its next backup or replication. */
function needsUid({ store, settings: { node } }: Services, vmid: number): boolean {
  const owner = guestOwner(store, vmid);
  if (owner?.node !== node || !store.get(guestPath(owner.type, node, vmid))) return false;
  const { file, problems } = salvageGuest(store, owner.type, node, vmid);
  const { properties } = file;
  return problems.length === 0 && properties.lock === undefined && identityOf(properties).uid === undefined;
}

async function addUid(services: Services, vmid: number): Promise<void> {
  // After `restore-node`, a new uid would hide that the backups of the original node are not this guest's.
  await settleOwnership(services, vmid);
  if (!needsUid(services, vmid)) return;
  await updateGuestConfigFile(
    services,
    vmid,
    'upgrade',
    (file) => ({ ...file, properties: withUid(file.properties) }),
    { recordsFact: true },
  );
}
