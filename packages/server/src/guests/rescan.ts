/**
 * Rescans storages to bring guest configs up to date. Disk sizes are updated from the volumes. If a volume
 * belongs to a guest but is missing from the config, it is added as an unused disk. The user can then attach
 * or remove it.
 */

import { realpath } from 'node:fs/promises';
import { basename } from 'node:path';
import { textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { locationId } from '../storage/core/config/storage-config.ts';
import type { Volume } from '../storage/core/manager.ts';
import { assertDiskIdle, DiskInUseError } from '../storage/deletion/disk-activity.ts';
import { mayBelongToOtherHost } from '../storage/deletion/guest-volumes.ts';
import { rescannedVolumes } from '../storage/deletion/volume-marks.ts';
import type { TaskContext } from '../tasks/task.ts';
import { claimedSince } from './core/claims/history.ts';
import { allProperties } from './core/config/config-change.ts';
import type { ConfigProperties, GuestConfigFile } from './core/config/config-file.ts';
import { formatSize } from './core/config/disk-size.ts';
import { holdsImportClaim } from './core/config/import-claim.ts';
import { addUnused } from './core/copy/volume-switch.ts';
import type { GuestDriver } from './core/driver.ts';
import { guestLock } from './core/guest-lock.ts';
import type { GuestServices } from './core/guest-services.ts';
import {
  assertGuestUnlocked,
  guestPrefix,
  parseGuestPath,
  readGuest,
  writeGuest,
} from './core/guest-store.ts';
import { findOtherHolder, volumesOfGuest } from './core/owned-volumes.ts';
import { recordVolumeSize, reserveDiskSpace } from './core/quota/reserve.ts';

export interface RescanOptions {
  /** If absent, all guests on this node are rescanned. */
  readonly vmid?: number | undefined;
  /** Reports the changes without applying them. */
  readonly dryrun?: boolean | undefined;
  /**
   * Returns true if the caller administers the storage. Such a caller may assign a disk to a guest even if
   * the disk belonged to an earlier guest.
   */
  readonly administers?: (storage: string) => boolean;
}

export async function rescanDisks(
  driver: GuestDriver,
  services: GuestServices,
  { vmid, dryrun = false, administers = () => false }: RescanOptions,
  task: TaskContext,
): Promise<void> {
  if (vmid !== undefined) return rescanGuest(driver, services, vmid, { dryrun, administers }, task);
  const { store, settings } = services;
  for (const { path } of store.list(guestPrefix(driver.type, settings.node))) {
    task.signal.throwIfAborted();
    const guestId = parseGuestPath(path)?.vmid;
    if (guestId === undefined || holdsImportClaim(store, guestId)) continue;
    // A locked or damaged guest must not stop the rescan of the others.
    await rescanGuest(driver, services, guestId, { dryrun, administers: () => false }, task).catch(
      (error) => {
        if (task.signal.aborted) throw error;
        task.warn(msg`[guest.skipped] ${driver.label} ${guestId} was skipped: ${textOf(error)}`);
      },
    );
  }
}

/**
 * Rescans one guest while holding the guest lock. Without the lock, a volume that a task is still creating
 * could be mistaken for an orphan.
 */
function rescanGuest(
  driver: GuestDriver,
  services: GuestServices,
  vmid: number,
  { dryrun, administers }: Required<Pick<RescanOptions, 'administers'>> & { dryrun: boolean },
  task: TaskContext,
): Promise<void> {
  const { type } = driver;
  return guestLock(services, type, vmid, task, async () => {
    const guest = readGuest(services.store, type, services.settings.node, vmid);
    assertGuestUnlocked(guest.file.properties, type);
    const volumes = await volumesOfGuest(services, driver, vmid, task);
    const own = await ownVolumes(driver, services, guest.file, volumes, { vmid, administers, task });
    // Another guest's disk would be removed with this guest.
    const free = own.filter(
      ({ volid }) =>
        driver.config.referencesVolume(guest.file, volid) || !findOtherHolder(services, vmid, volid),
    );
    const distinct = await withoutAliases(driver, services, guest.file, free);
    const added = distinct.filter(
      ({ volid }) => isDisk(volid) && !driver.config.referencesVolume(guest.file, volid),
    );
    const refused = new Set(await disksOfOtherHosts(services, added, task));
    // A corrected size is a fact, but an added disk is a request, because attaching it later adds nothing.
    for (const { volid, size } of dryrun ? [] : added) {
      if (refused.has(volid)) continue;
      try {
        await reserveDiskSpace(services.store, vmid, size);
        await recordVolumeSize(services, vmid, volid);
        if (await mayBelongToOtherHost(services, volid)) await rescannedVolumes(services.store).add(volid);
      } catch (error) {
        refused.add(volid);
        task.warn(msg`[guest.rescanNotAdded] '${volid}' was not added: ${textOf(error)}`);
      }
    }
    const { file, changes } = rescanned(
      driver,
      guest.file,
      distinct.filter(({ volid }) => !refused.has(volid)),
    );
    for (const change of changes) task.log(msg`[guest.rescanned] ${driver.label} ${vmid}: ${change}`);
    if (!dryrun && changes.length > 0)
      await writeGuest(services.store, guest, file, task.user, { recordsFact: true });
  });
}

/**
 * Returns the disks that a guest with the same VMID may be using on another host. Adding them would change their owner.
 * An idle disk looks like one that the user has copied to the storage, so it only gets a note.
 */
async function disksOfOtherHosts(
  services: GuestServices,
  volumes: readonly Volume[],
  task: TaskContext,
): Promise<string[]> {
  const check = async ({ volid }: Volume) => {
    if (!(await mayBelongToOtherHost(services, volid))) return [];
    try {
      await assertDiskIdle(services.storage, volid, task);
    } catch (error) {
      task.signal.throwIfAborted();
      const reason =
        error instanceof DiskInUseError ? msg`[reclaim.inUse] It is in use by ${error.user}.` : textOf(error);
      task.warn(msg`[guest.rescanNotAdded] '${volid}' was not added: ${reason}`);
      return volid;
    }
    task.log(
      msg`[guest.rescanUnknownOrigin] '${volid}' is on a shared storage, and this node has no record of it. Make sure that it does not belong to another host before you attach or remove it`,
    );
    return [];
  };
  return (await Promise.all(volumes.map(check))).flat();
}

/**
 * Filters out disks that are older than the guest, because an earlier guest with the same VMID left them
 * behind. A storage administrator can add them by rescanning that specific guest.
 */
async function ownVolumes(
  driver: GuestDriver,
  { store }: GuestServices,
  file: GuestConfigFile,
  volumes: readonly Volume[],
  { vmid, administers, task }: { vmid: number; administers: (storage: string) => boolean; task: TaskContext },
): Promise<Volume[]> {
  const createdAt = await claimedSince(store, vmid);
  return volumes.filter((volume) => {
    const { volid, ctime } = volume;
    // `ctime` has a resolution of one second, so a volume created in the same second as the guest is treated
    // as belonging to that guest.
    const older = createdAt !== undefined && ctime !== undefined && (ctime + 1) * 1000 <= createdAt;
    if (!older || driver.config.referencesVolume(file, volid) || administers(parseVolumeId(volid).storage))
      return true;
    task.log(
      msg`[guest.olderVolume] ${driver.label} ${vmid}: '${volid}' was skipped because it is older than the guest. An administrator of its storage can add it by rescanning only this guest`,
    );
    return false;
  });
}

/**
 * Filters out volumes that the config already references under another ID. The other ID may use a second
 * storage on the same directory or Ceph pool, or omit the base prefix of a linked clone. If such a volume were listed as
 * unused, it could be deleted while in use.
 */
async function withoutAliases(
  driver: GuestDriver,
  { storage }: GuestServices,
  file: GuestConfigFile,
  volumes: readonly Volume[],
): Promise<Volume[]> {
  const locationOf = async (volid: string) => {
    const { storage: storageId, name } = parseVolumeId(volid);
    const config = storage.config(storageId);
    // An image has a path only through the storages that use krbd.
    if (config.type === 'rbd') return `${locationId(config)}/${basename(name)}`;
    const storageDriver = await storage.driver(storageId);
    if (!storageDriver.capabilities.localPath) return volid;
    // `storage.path` would activate the volume or change its owner, although it may belong to another host.
    const path = storageDriver.path(name);
    return realpath(path).catch(() => path);
  };
  const named = new Set(allProperties(file).flatMap((properties) => volumesIn(driver, properties)));
  const taken = new Set<string>();
  // If a storage is unavailable, use the ID as the location. It has no path that another volume could share.
  for (const volid of named) taken.add(await locationOf(volid).catch(() => volid));
  const remaining: Volume[] = [];
  for (const volume of volumes) {
    const where = await locationOf(volume.volid);
    if (named.has(volume.volid) || !taken.has(where)) remaining.push(volume);
    taken.add(where);
  }
  return remaining;
}

function volumesIn(driver: GuestDriver, properties: ConfigProperties): string[] {
  return Object.entries(properties)
    .filter(([key]) => driver.config.isVolumeKey(key))
    .map(([key, text]) => driver.config.volumeOf(key, text))
    .filter((volid) => volid !== undefined);
}

/**
 * Returns the config updated to match the volumes, along with a description of each change. Has no side
 * effects.
 */
export function rescanned(
  driver: GuestDriver,
  file: GuestConfigFile,
  volumes: readonly Volume[],
): { readonly file: GuestConfigFile; readonly changes: readonly AnyText[] } {
  const changes: AnyText[] = [];
  const properties: Record<string, string> = { ...file.properties };
  const named = Object.entries(file.properties).flatMap(([key, text]) => {
    const volid = driver.config.isVolumeKey(key) ? driver.config.volumeOf(key, text) : undefined;
    return volid === undefined ? [] : [{ key, text, volid, unused: driver.config.unusedKeys.includes(key) }];
  });
  const used = named.filter(({ unused }) => !unused);
  for (const { key, text, volid } of used) {
    const volume = volumes.find((candidate) => candidate.volid === volid);
    if (!volume) continue;
    const size = formatSize(volume.size);
    const sized = driver.config.withVolume(key, text, volid, size);
    if (sized === driver.config.withVolume(key, text, volid)) continue;
    properties[key] = sized;
    changes.push(msg`[guest.rescanSize] size of '${key}' is ${size}`);
  }
  for (const { key, volid, unused } of named) {
    if (!unused || !used.some((disk) => disk.volid === volid)) continue;
    delete properties[key];
    changes.push(msg`[guest.rescanInUse] '${key}' was removed: '${volid}' is in use`);
  }
  let result: GuestConfigFile = { ...file, properties };
  for (const { volid } of volumes) {
    if (!isDisk(volid) || driver.config.referencesVolume(result, volid)) continue;
    result = addUnused(driver.config, result, volid);
    changes.push(msg`[guest.rescanAdded] '${volid}' was added as an unused disk`);
  }
  return { file: result, changes };
}

/**
 * Returns false for the auxiliary volumes that the node creates for a guest, namely cloud-init images and
 * saved states.
 */
const isDisk = (volid: string): boolean =>
  !/(^|\/)vm-\d+-(?:cloudinit|state-)/.test(parseVolumeId(volid).name);
