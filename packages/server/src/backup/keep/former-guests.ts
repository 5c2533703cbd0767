/** Names the guest in a backup whose VMID is unused or belongs to another guest now. */

import { isVmBackup, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { withPreloadedGuests } from '../../config-store/preloaded.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestLabel, guestOwner } from '../../guests/core/guest-store.ts';
import { uidTime } from '../../guests/core/identity.ts';
import { guestName } from '../../guests/guest-name.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';
import { TimeSlices } from '../../util/time-slices.ts';
import { withBackup } from '../core/source.ts';
import { strategyFor } from '../strategies.ts';
import { versionOf } from './backup-facts.ts';
import { BackupOwners, type OwnedBackup } from './backup-owner.ts';

type Services = Pick<GuestServices, 'store' | 'storage'>;

/** A backup's time is moved ahead of that of the previous backup, so it can be a little later than the truth. */
const timeMarginMs = 60_000;

/**
 * Returns the name of the former guest for each backup that has one. Reading a config starts a program, so the backups
 * from after the creation of the present guest count as its own.
 */
export async function formerGuests(
  services: Services,
  backups: readonly OwnedBackup[],
  signal: AbortSignal,
): Promise<Map<string, AnyText>> {
  const owners = new BackupOwners(services, signal);
  const vmids = new Set(backups.flatMap(({ vmid }) => vmid ?? []));
  const store = withPreloadedGuests(services.store);
  const createdMs = new Map(
    await new TimeSlices(signal).map(vmids, (vmid) => [vmid, uidTime(store, vmid) || Infinity] as const),
  );
  const older = backups.filter(
    ({ vmid = 0, ctime = 0 }) => ctime * 1000 <= (createdMs.get(vmid) ?? -Infinity) + timeMarginMs,
  );
  const names = new Map<string, AnyText>();
  await mapConcurrent(older.length, 4, async (index) => {
    const backup = older[index];
    if (!backup?.vmid) return;
    const isReused = guestOwner(services.store, backup.vmid) !== undefined;
    if (isReused && !(await owners.isOfOtherGuest(backup))) return;
    const name = await nameOf(services, backup, signal).catch(() => undefined);
    const label = guestLabel(isVmBackup(backup.volid) ? 'qemu' : 'lxc');
    const guest = `${label} ${backup.vmid}${name ? ` (${name})` : ''}`;
    // The guest of an unused VMID may be alive in another cluster that shares the storage.
    names.set(backup.volid, isReused ? msg`[consequence.removedGuest] removed ${guest}` : guest);
  });
  return names;
}

/** Like `nameIn`, but uses the index of backups. */
async function nameOf(services: Services, backup: OwnedBackup, signal: AbortSignal): Promise<string> {
  const { storage, name: file } = parseVolumeId(backup.volid);
  const [index, version] = [services.storage.backupIndex?.(storage), versionOf(backup)];
  const known = index?.lookup<{ name: string }>('guest name')(file, version);
  if (known) return known.name;
  const name = (await nameIn(services, backup.volid, signal)) ?? '';
  index?.record('guest name', file, version, { name });
  return name;
}

function nameIn({ storage }: Services, volid: string, signal: AbortSignal): Promise<string | undefined> {
  return withBackup(storage, volid, async (source) => {
    const { restorer } = strategyFor(source);
    const { name, hostname } = restorer.parseConfig((await restorer.readConfig(source, signal)) ?? '');
    return name ?? hostname;
  });
}

/** Describes the deletion of backups for a dry run. */
export async function deletedBackups(
  services: Services,
  backups: readonly OwnedBackup[],
  signal: AbortSignal,
) {
  const former = await formerGuests(services, backups, signal);
  return backups.map(({ volid, vmid, ctime, size }) => {
    const guest = vmid === undefined ? undefined : (former.get(volid) ?? guestName(services.store, vmid));
    const name = guest === undefined ? volid : msg`[consequence.backupOf] backup of ${guest}`;
    return { action: 'delete', kind: 'backup', id: volid, name, vmid, ctime, size } as const;
  });
}
