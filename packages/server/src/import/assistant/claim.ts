/**
 * The locked guest that holds the VMID and the partial disks of a cutover between its runs. Its notes name the entry,
 * so that a guest that has taken over the VMID is never mistaken for it.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  type ConfigProperties,
  newConfigFile,
  serializeConfigFile,
} from '../../guests/core/config/config-file.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import {
  registerGuest,
  removeGuest,
  tryReadGuest,
  updateGuestConfigFile,
} from '../../guests/core/guest-store.ts';
import { currentIdentity, isSameGuest, vmidWithUid } from '../../guests/core/identity.ts';
import { VmidAssigner } from '../../guests/core/next-vmid.ts';
import { removeVolumeIfExists, withoutForeignReferences } from '../../guests/core/owned-volumes.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import type { Job } from './job.ts';
import { isVmidFree, queuedVmids, vmidTaken } from './plan.ts';
import type { Entry } from './queue.ts';

const markerOf = ({ id }: Entry): string => `Incomplete import ${id}`;

export function readClaim(services: GuestServices, entry: Entry): ConfigProperties | undefined {
  const properties = tryReadGuest(services, entry.type, entry.vmid)?.file.properties;
  return properties?.lock === 'create' && properties.description?.trim() === markerOf(entry)
    ? properties
    : undefined;
}

/** Throws if the user has removed or unlocked the claim. */
export function requireClaim({ services, entry }: Job): ConfigProperties {
  const claim = readClaim(services, entry);
  if (!claim) throw new RyokanError('exists', vmidTaken(entry.vmid));
  return claim;
}

/** Returns the VMID of the complete guest, if it exists on any node. */
export function importedVmid({ store }: GuestServices, { identity, vmid }: Entry): number | undefined {
  if (!identity) return undefined;
  const { uid, fingerprint } = identity;
  const present = currentIdentity(store, vmid);
  if (present && isSameGuest(present, { uid, fingerprint })) return vmid;
  return uid === undefined ? undefined : vmidWithUid(store, uid);
}

export async function ensureClaim(job: Job): Promise<void> {
  const { services, entry, task, targets } = job;
  if (readClaim(services, entry)) return;
  // Without these options, a quota would charge their defaults.
  const { config } = await job.describe();
  const size = Object.entries(config).filter(([key]) => ['memory', 'sockets', 'cores'].includes(key));
  const text = serializeConfigFile(
    newConfigFile({ ...Object.fromEntries(size), lock: 'create', description: markerOf(entry) }),
  );
  const claim = async (vmid: number) => {
    await job.save({ vmid, disks: {} });
    const { store, settings } = services;
    await registerGuest(store, entry.type, settings.node, vmid, text, task.user, { pool: targets.pool });
  };
  if (await isVmidFree(services, entry.vmid)) return claim(entry.vmid);
  if (entry.hasFixedVmid) throw new RyokanError('exists', vmidTaken(entry.vmid));
  await new VmidAssigner(services).assign(claim, queuedVmids(services));
}

export const withClaimLock = <T>({ services, entry, task }: Job, work: () => Promise<T>): Promise<T> =>
  guestLock(services, entry.type, entry.vmid, task, work);

/** The caller must hold the claim's lock, as for all functions below. */
export const writeClaim = ({ services, entry, task }: Job, properties: ConfigProperties): Promise<void> =>
  updateGuestConfigFile(services, entry.vmid, task.user, () => newConfigFile(properties));

/** Deletes the partial disks that `selects` accepts. */
export async function discardDisks(job: Job, selects: (key: string) => boolean): Promise<void> {
  const { services, entry, task } = job;
  const { config } = guestDrivers[entry.type];
  for (const [key, text] of Object.entries(requireClaim(job))) {
    if (!config.isVolumeKey(key) || !selects(key)) continue;
    const { [key]: _progress, ...disks } = job.entry.disks;
    await job.save({ disks });
    const owned = config.ownedVolumes(entry.vmid, newConfigFile({ [key]: text }));
    for (const volid of withoutForeignReferences(services, entry.vmid, owned, task))
      await removeVolumeIfExists(services, volid, 'created-by-task');
    const { [key]: _value, ...rest } = requireClaim(job);
    await writeClaim(job, rest);
  }
}

export async function removeClaim(job: Job): Promise<void> {
  const { services, entry, task } = job;
  await discardDisks(job, () => true);
  await removeGuest(services.store, entry.type, services.settings.node, entry.vmid, task.user);
}
