/** Finds the guests of this node whose disks are missing, and what a backup can restore of them. Changes nothing. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { GuestWithMissingDisks } from '@ryokan/api/methods/backup/missing-disks.ts';
import {
  formatImageName,
  formatVolumeId,
  parseVolumeId,
  tryParseVolumeName,
} from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, asSentence, msg, withTexts } from '@ryokan/api/text.ts';
import { withPreloadedGuests } from '../../../config-store/preloaded.ts';
import type { ConfigProperties } from '../../../guests/core/config/config-file.ts';
import type { GuestDisk } from '../../../guests/core/driver.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import {
  assertGuestUnlocked,
  type GuestType,
  guestOwner,
  guestProperties,
  usedVmids,
} from '../../../guests/core/guest-store.ts';
import { attachedVolumesIn, volumeExists } from '../../../guests/core/owned-volumes.ts';
import { parseStartup, warnOfAbsentGuests } from '../../../guests/startup-order.ts';
import { lacksFileSystem } from '../../../storage/core/activation/own-file-system.ts';
import { TimeSlices } from '../../../util/time-slices.ts';
import { backupStrategies } from '../../strategies.ts';
import { findAbsentMount } from './absent-mounts.ts';
import { listBackups, type SearchContext, type UsableBackup, usableBackups } from './backups.ts';
import { matchDisks } from './match-disks.ts';

export interface RecoveryContext extends SearchContext {
  /** Undefined for all guests of this node. */
  readonly vmids: ReadonlySet<number> | undefined;
  readonly targetStorage: string | undefined;
  mayRestore(vmid: number): boolean;
}

export interface LocalGuest {
  readonly type: GuestType;
  readonly vmid: number;
  readonly properties: ConfigProperties;
}

export interface MatchedDisk extends GuestDisk {
  /** The key that the disk has in the backup. */
  readonly savedKey: string;
  readonly storage: string;
}

export interface DiskRestore {
  readonly backup: UsableBackup;
  readonly disks: readonly MatchedDisk[];
}

export interface PlannedGuest extends LocalGuest {
  /** Absent if nothing can be restored. */
  readonly restore?: DiskRestore;
  /** Why the guest will still be unable to start. */
  readonly problem?: AnyText | undefined;
  /** Plans with the next older backup. Absent if there was no backup. */
  withOlderBackup?(): Promise<PlannedGuest>;
}

export async function planRecovery(context: RecoveryContext): Promise<PlannedGuest[]> {
  const { services, signal } = context;
  const planned: PlannedGuest[] = [];
  let backups: ReturnType<typeof listBackups> | undefined;
  const guests = guestsInOrder(context);
  const isListed = guests.length > maxGuestsWithoutListing ? diskListing(services) : undefined;
  const slices = new TimeSlices();
  for (const guest of guests) {
    if (slices.isOver) await slices.next();
    signal.throwIfAborted();
    try {
      const missing = await missingDisks(services, guest, context, isListed);
      if (missing.length === 0) continue;
      assertIdle(services, guest);
      backups ??= listBackups(context);
      planned.push(await planGuest(context, guest, missing, usableBackups(context, await backups, guest)));
    } catch (error) {
      signal.throwIfAborted();
      planned.push({ ...guest, problem: textOf(error) });
    }
  }
  return planned;
}

const maxGuestsWithoutListing = 20;

/** Returns a function that lists each storage once. A disk that is not listed must still be looked up. */
function diskListing(services: GuestServices): (volid: string) => Promise<boolean> {
  const listings = new Map<string, Promise<ReadonlySet<string> | undefined>>();
  const list = (storage: string) => listedDisks(services, storage).catch(() => undefined);
  return async (volid) =>
    (await listings.getOrInsertComputed(volid.split(':')[0] ?? '', list))?.has(volid) ?? false;
}

export async function listedDisks(services: GuestServices, storage: string): Promise<Set<string>> {
  const volumes = await services.storage.list(storage, { content: 'images', withContainers: true });
  return new Set(volumes.map(({ volid }) => volid));
}

function guestsInOrder({
  services: { store, settings },
  vmids,
  mayRestore,
  warn,
}: RecoveryContext): LocalGuest[] {
  const rank = ({ properties }: LocalGuest) =>
    properties.template === '1' ? -1 : parseStartup(properties.startup).order;
  warnOfAbsentGuests({ store, settings }, vmids, { warn });
  const view = withPreloadedGuests(store);
  return [...(vmids ?? usedVmids(store))]
    .flatMap((vmid) => {
      const owner = guestOwner(view, vmid);
      if (owner?.node !== settings.node || !mayRestore(vmid)) return [];
      return { type: owner.type, vmid, properties: guestProperties(view, owner.type, owner.node, vmid) };
    })
    .sort((a, b) => rank(a) - rank(b) || a.vmid - b.vmid);
}

/**
 * Throws if a storage does not respond or is not mounted, because its disks may be intact and newer than any backup.
 * With a target storage, the disks of an unmounted storage count as missing.
 */
export async function missingDisks(
  services: GuestServices,
  { type, properties }: LocalGuest,
  { targetStorage, warn }: Pick<RecoveryContext, 'targetStorage' | 'warn'>,
  isListed?: (volid: string) => Promise<boolean>,
): Promise<GuestDisk[]> {
  const missing: GuestDisk[] = [];
  for (const disk of attachedVolumesIn(properties, backupStrategies[type].driver.config)) {
    let offline: AnyText | undefined;
    const exists =
      (await isListed?.(disk.volid)) ||
      (await volumeExists(services, disk.volid).catch((cause: unknown) => {
        if (lacksFileSystem(cause)) {
          offline = asSentence(textOf(cause));
          return false;
        }
        throw new RyokanError(
          'state',
          msg`[diskRecovery.diskUnknown] it is unknown whether '${disk.volid}' exists. Bring its storage online, or remove the storage if it is lost. Cause: ${textOf(cause)}`,
          { cause },
        );
      }));
    const absentMount = exists
      ? undefined
      : ((await findAbsentMount(services, parseVolumeId(disk.volid).storage)) ?? offline);
    if (absentMount && targetStorage === undefined)
      throw new RyokanError(
        'state',
        msg`[diskRecovery.diskNotMounted] it is unknown whether '${disk.volid}' exists. ${absentMount} Mount it, or choose a target storage (--target-storage) if it is lost`,
      );
    if (absentMount) warn(absentMount);
    if (exists) await assertBaseExists(services, disk.volid);
    else missing.push(disk);
  }
  return missing;
}

/** A linked clone that has outlived its base cannot start, but has newer data than any backup. The user must decide. */
async function assertBaseExists(services: GuestServices, volid: string): Promise<void> {
  const { storage, name } = parseVolumeId(volid);
  const parsed = tryParseVolumeName(name);
  if (parsed?.kind !== 'image' || !parsed.base) return;
  const base = formatVolumeId(storage, formatImageName(parsed.base));
  if (await volumeExists(services, base)) return;
  throw new RyokanError(
    'state',
    msg`[diskRecovery.baseLost] the linked clone '${volid}' has lost its base '${base}'. Put a copy of that volume back, or replace the guest from a backup`,
  );
}

/** A hibernated VM qualifies, and loses its saved memory. */
export function assertIdle({ paths }: GuestServices, { type, vmid, properties }: LocalGuest): void {
  const { label, lifecycle } = backupStrategies[type].driver;
  if (properties.lock !== 'suspended') assertGuestUnlocked(properties, type);
  if (lifecycle.isRunning(paths, vmid))
    throw new RyokanError(
      'state',
      msg`[backup.replaceRunning] unable to restore ${label} ${vmid} - ${label} ${vmid} is running. Stop it first`,
    );
}

/** An older backup is never used for a disk that the newest one lacks, because the disks would not match in time. */
async function planGuest(
  context: RecoveryContext,
  guest: LocalGuest,
  missing: readonly GuestDisk[],
  backups: AsyncGenerator<UsableBackup, undefined>,
): Promise<PlannedGuest> {
  const { value: backup } = await backups.next();
  if (!backup)
    return {
      ...guest,
      problem: msg`[diskRecovery.noBackup] No storage of this node has a usable backup of the guest. Add the storage that has one.`,
    };
  const { matches, uncertain } = matchDisks(guest.type, guest.properties, backup.properties);
  const disks = missing.flatMap((disk) => {
    const saved = matches.get(disk.key);
    if (!saved) return [];
    if (uncertain.includes(disk.key))
      context.warn(
        msg`[diskRecovery.uncertainDisk] The disks of guest ${guest.vmid} have been renamed or exchanged since the backup. ${disk.key} gets the data that ${saved.key} had then. Check it after the restore.`,
      );
    return {
      ...disk,
      savedKey: saved.key,
      storage: context.targetStorage ?? parseVolumeId(saved.volid).storage,
    };
  });
  for (const { storage } of disks) await assertTarget(context, guest.type, storage);
  const keys = missing.flatMap(({ key }) => (disks.some((disk) => disk.key === key) ? [] : key)).join(', ');
  return {
    ...guest,
    ...(disks.length > 0 ? { restore: { backup, disks } } : {}),
    problem: keys
      ? msg`[diskRecovery.notInBackup] The backup does not include ${keys}. Detach or replace what is missing before you start the guest.`
      : undefined,
    withOlderBackup: () => planGuest(context, guest, missing, backups),
  };
}

async function assertTarget(
  { services, targetStorage }: RecoveryContext,
  type: GuestType,
  storage: string,
): Promise<void> {
  try {
    services.storage.assertContentAllowed(storage, backupStrategies[type].driver.volumes.content);
    const absentMount = targetStorage === undefined && (await findAbsentMount(services, storage));
    if (absentMount) throw new RyokanError('state', absentMount);
  } catch (cause) {
    throw new RyokanError(
      'state',
      msg`[diskRecovery.noTarget] the disks need another target storage (--target-storage): ${textOf(cause)}`,
      { cause },
    );
  }
}

export function describeGuest({
  vmid,
  type,
  properties,
  restore,
  problem,
}: PlannedGuest): GuestWithMissingDisks {
  const name = properties[backupStrategies[type].nameKey];
  return {
    vmid,
    type,
    ...(name === undefined ? {} : { name }),
    template: properties.template === '1' ? 1 : 0,
    disks: restore?.disks.map(({ key }) => key) ?? [],
    ...(restore && { backup: restore.backup.volid, time: restore.backup.time }),
    ...withTexts({ problem }),
  };
}
