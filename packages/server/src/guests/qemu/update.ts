/** Updates the config of a VM. */

import { join } from 'node:path';
import { digestMismatch, messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { qemuNetKeys } from '@ryokan/api/schema/qemu-config.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../config-store/dry-run.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { unmaskChange } from '../core/config/config-change.ts';
import type { ConfigChange } from '../core/config/config-file.ts';
import type { HotplugProblems } from '../core/config/hotplug-result.ts';
import { saveLabelsDuringBackup } from '../core/config/labels-during-backup.ts';
import { lockForConfigChange } from '../core/guest-lock.ts';
import type { ChangeContext, GuestServices } from '../core/guest-services.ts';
import { assertGuestUnlocked, readGuest, type StoredGuest, writeGuest } from '../core/guest-store.ts';
import { approveScript } from '../core/hookscript.ts';
import { removeDroppedVolumes } from '../core/owned-volumes.ts';
import { hasChanges, recordChanges } from './cloud-init/changes.ts';
import { cloudInitKey } from './cloud-init/drive.ts';
import { regenerateCloudInit } from './cloud-init/regenerate.ts';
import { pinMachine } from './command-line/machine-pin.ts';
import { applyPending, droppedVolumes, isVolumeKey, mergeChange, referencesVolume } from './config-change.ts';
import { assertDistinctVolumes, planVolumes, prepareDrive } from './disks.ts';
import {
  formatDrive,
  isCdrom,
  newVolumeRequest,
  parseDrive,
  refersToVolume,
  salvageDrive,
} from './drive-value.ts';
import { enrollAsRequested, withoutEnrollRequest } from './firmware/enroll-keys.ts';
import { assertSecureBootPossible } from './firmware/secure-boot.ts';
import { guestAccount } from './guest-account.ts';
import { hashGuestPassword } from './guest-password.ts';
import { hotplugPendingChanges } from './hotplug/apply.ts';
import { hotplugFeatures } from './hotplug-features.ts';
import { assertTemplateOwnsDisks, withMac } from './lifecycle/create.ts';
import { isRunning } from './lifecycle/process.ts';
import { qemuVersion } from './qemu-facts.ts';

export interface UpdateOptions {
  readonly change: ConfigChange;
  /** If set, the update is rejected unless the config has this digest. */
  readonly digest?: string | undefined;
  readonly skiplock?: boolean | undefined;
  readonly author: string;
}

/**
 * Applies a config change. Creates new volumes, merges and stores the config, and removes the volumes that
 * the caller asked to delete.
 *
 * For a running VM, hardware changes are first written to [PENDING] and then hotplugged where possible. The
 * rest stay pending until the next start. Returns the hotplug failures by key. Those changes also stay
 * pending.
 */
export async function updateVm(
  services: GuestServices,
  vmid: number,
  options: UpdateOptions,
  context: ChangeContext,
): Promise<HotplugProblems> {
  const { store } = services;
  if (await saveLabelsDuringBackup(services, 'qemu', vmid, options)) return {};
  return lockForConfigChange(services, { type: 'qemu', vmid }, options.change, isVolumeKey, async () => {
    const guest = requireChangeableVm(services, vmid, options);
    const running = isRunning(services.paths, vmid);
    const given = unmaskChange(options.change, guest.file).set;
    const set = await prepareValues(services, vmid, given, guest.file.properties, context);
    const file = recordChanges(
      guest.file,
      mergeChange(guest.file, { ...options.change, set }, running, vmid),
    );
    assertDistinctVolumes(applyPending(file).properties);
    const unenrolled = withoutEnrollRequest(guest.file, file);
    await writeGuest(store, guest, unenrolled ?? file, options.author);
    const dropped = droppedVolumes(guest.file.properties, file.properties);
    await removeDroppedVolumes(services, vmid, dropped, context);
    if (unenrolled) await enrollAsRequested(services, vmid, options.author, context);
    if (!running) return {};
    context.keep?.();
    const keys = [...options.change.delete, ...Object.keys(set)];
    const problems = await hotplugPendingChanges(services, vmid, keys, options.author, context);
    return { ...problems, ...(await hotplugCloudInit(services, vmid, context)) };
  });
}

/** Dry-run counterpart of `updateVm`. New volumes are reported by size and are not created. */
export async function planUpdate(
  services: GuestServices,
  vmid: number,
  options: UpdateOptions,
  bypassesTrash = false,
): Promise<void> {
  if (await saveLabelsDuringBackup(services, 'qemu', vmid, options)) return;
  const guest = requireChangeableVm(services, vmid, options);
  planVolumes(options.change.set);
  const running = isRunning(services.paths, vmid);
  const change = unmaskChange(options.change, guest.file);
  const file = recordChanges(guest.file, mergeChange(guest.file, change, running, vmid));
  await writeGuest(services.store, guest, file, options.author);
  const dropped = droppedVolumes(guest.file.properties, file.properties);
  const silent = { log() {}, warn() {}, undo() {}, bypassesTrash };
  await removeDroppedVolumes(
    services,
    vmid,
    dropped.filter((volid) => !referencesVolume(file, volid)),
    silent,
  );
  if (running)
    skipInDryRun('changes the running guest as far as it takes it; the rest waits for its next start');
}

/** Reads the VM's config, and throws if the change is not allowed right now. */
function requireChangeableVm(services: GuestServices, vmid: number, options: UpdateOptions): StoredGuest {
  const guest = readGuest(services.store, 'qemu', services.settings.node, vmid);
  if (options.digest !== undefined && options.digest !== guest.digest) throw digestMismatch();
  if (!options.skiplock && options.change.set.lock === undefined) assertGuestUnlocked(guest.file.properties);
  assertDisksUnprotected(guest.file.properties, options.change);
  const before = applyPending(guest.file).properties;
  const kept = Object.entries(before).filter(([key]) => !options.change.delete.includes(key));
  const after = { ...Object.fromEntries(kept), ...options.change.set };
  assertSecureBootPossible(before, after);
  assertTemplateOwnsDisks(vmid, before, after);
  return guest;
}

/** Regenerates the cloud-init image of a running VM immediately if `hotplug` includes `cloudinit`. */
async function hotplugCloudInit(
  services: GuestServices,
  vmid: number,
  context: ChangeContext,
): Promise<HotplugProblems> {
  const { file } = readGuest(services.store, 'qemu', services.settings.node, vmid);
  const key = cloudInitKey(file.properties);
  if (key === undefined || !hasChanges(file)) return {};
  if (!hotplugFeatures(file.properties.hotplug).has('cloudinit')) return {};
  try {
    await regenerateCloudInit(services, vmid, guestAccount(), context);
    return {};
  } catch (error) {
    return { [key]: messageOf(error) };
  }
}

async function prepareValues(
  services: GuestServices,
  vmid: number,
  given: Readonly<Record<string, string>>,
  present: Readonly<Record<string, string>>,
  context: ChangeContext,
): Promise<Record<string, string>> {
  const version = await qemuVersion(join(services.paths.run, 'qemu-version'));
  const values: Record<string, string> = { ...pinMachine(given, present, version) };
  if (given.hookscript !== undefined) await approveScript(services, given.hookscript);
  await hashGuestPassword(values, given.ostype ?? present.ostype);
  for (const [key, text] of Object.entries(given)) {
    if ((qemuNetKeys as readonly string[]).includes(key))
      values[key] = keepMac(services.store, text, present[key]);
    else if (isVolumeKey(key))
      values[key] = await prepareDrive(
        services,
        vmid,
        key,
        withExistingSize(key, text, present[key]),
        context,
      );
  }
  return values;
}

/**
 * Keeps a device's existing MAC address if the new value, such as `virtio,bridge=vmbr1`, does not specify
 * one.
 */
function keepMac(store: ConfigStore, text: string, before: string | undefined): string {
  if (/([0-9a-f]{2}:){5}[0-9a-f]{2}/i.test(text) || before === undefined) return withMac(text, store);
  const mac = /([0-9a-f]{2}:){5}[0-9a-f]{2}/i.exec(before)?.[0];
  return withMac(mac ? `${text},macaddr=${mac}` : text, store);
}

/**
 * Carries over the stored `size` if the new value refers to the same volume and only changes options. A value
 * such as `local:32` replaces the disk and is returned unchanged.
 */
function withExistingSize(key: string, text: string, before: string | undefined): string {
  const drive = parseDrive(key, text);
  if (before === undefined || newVolumeRequest(drive)) return text;
  const old = salvageDrive(key, before);
  return drive.file === old?.file && drive.size === undefined && old.size !== undefined
    ? formatDrive(key, { ...drive, size: old.size })
    : text;
}

function assertDisksUnprotected(properties: Readonly<Record<string, string>>, change: ConfigChange): void {
  if (properties.protection !== '1') return;
  const disk = change.delete.find(
    (key) => isVolumeKey(key) && properties[key] !== undefined && ownsVolume(key, properties[key]),
  );
  if (disk) {
    throw new RyokanError(
      'state',
      msg`[qemu.protectedDisk] can't remove disk '${disk}' - protection mode enabled: switch the protection option off first`,
    );
  }
}

function ownsVolume(key: string, text: string | undefined): boolean {
  const drive = salvageDrive(key, text ?? '');
  return drive !== undefined && refersToVolume(drive) && !isCdrom(drive);
}
