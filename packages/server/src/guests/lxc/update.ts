/** Updates a container's config. */

import { digestMismatch, RyokanError } from '@ryokan/api/errors.ts';
import { lxcNetKeys } from '@ryokan/api/schema/lxc-config.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../config-store/dry-run.ts';
import { unmaskChange } from '../core/config/config-change.ts';
import type { ConfigChange } from '../core/config/config-file.ts';
import type { HotplugProblems } from '../core/config/hotplug-result.ts';
import { saveLabelsDuringBackup } from '../core/config/labels-during-backup.ts';
import { lockForConfigChange } from '../core/guest-lock.ts';
import type { ChangeContext, GuestServices } from '../core/guest-services.ts';
import { assertGuestUnlocked, readGuest, writeGuest } from '../core/guest-store.ts';
import { approveScript } from '../core/hookscript.ts';
import { removeDroppedVolumes } from '../core/owned-volumes.ts';
import {
  assertVariablesSupported,
  editsVariables,
  type VariableEdits,
  withVariableEdits,
} from './application/variables.ts';
import { requireLxcConfig } from './config.ts';
import { applyPending, droppedVolumes, isVolumeKey, mergeChange, volumeOf } from './config-change.ts';
import { applyToRunning } from './hotplug/apply.ts';
import { idRanges, isUnprivileged } from './ids.ts';
import { isRunning } from './lifecycle/process.ts';
import { completeNetDevice } from './net-device.ts';
import { newVolumeRequest, parseVolume } from './volumes/volume-value.ts';
import { prepareVolume } from './volumes/volumes.ts';

export interface UpdateOptions {
  readonly change: ConfigChange;
  readonly variables?: VariableEdits;
  /** Expected config digest. The update is rejected if it does not match. */
  readonly digest?: string | undefined;
  readonly author: string;
}

/**
 * Applies a config change: allocates new volumes, merges and stores the config, and removes the volumes that
 * the caller asked to delete. Resolves to the hotplug errors by key. Those changes stay pending until the
 * next start.
 */
export async function updateContainer(
  services: GuestServices,
  vmid: number,
  options: UpdateOptions,
  context: ChangeContext,
): Promise<HotplugProblems> {
  if (await savedBesideBackup(services, vmid, options)) return {};
  return lockForConfigChange(services, { type: 'lxc', vmid }, options.change, isVolumeKey, () =>
    applyUpdate(services, vmid, options, context),
  );
}

/** Dry-run variant of `updateContainer`. Volume creation and removal are only reported. */
export async function planContainerUpdate(
  services: GuestServices,
  vmid: number,
  options: UpdateOptions,
): Promise<HotplugProblems> {
  if (await savedBesideBackup(services, vmid, options)) return {};
  const quiet = { log() {}, warn() {}, undo() {}, signal: new AbortController().signal };
  return applyUpdate(services, vmid, options, quiet);
}

const savedBesideBackup = async (services: GuestServices, vmid: number, options: UpdateOptions) =>
  !editsVariables(options.variables ?? {}) && saveLabelsDuringBackup(services, 'lxc', vmid, options);

async function applyUpdate(
  services: GuestServices,
  vmid: number,
  options: UpdateOptions,
  context: ChangeContext,
): Promise<HotplugProblems> {
  const { store, settings } = services;
  const guest = readGuest(store, 'lxc', settings.node, vmid);
  if (options.digest !== undefined && options.digest !== guest.digest) throw digestMismatch();
  assertGuestUnlocked(guest.file.properties, 'lxc');
  const { properties } = guest.file;
  const change = withVariableEdits(options.change, options.variables ?? {}, guest.file);
  assertChangeAllowed(properties, change);
  assertVariablesSupported(store, change.set.env);
  const running = isRunning(services.paths, vmid);
  const set = await prepareValues(services, vmid, unmaskChange(change, guest.file).set, properties, context);
  const file = mergeChange(guest.file, { ...change, set }, running, vmid);
  assertDistinctVolumes(applyPending(file).properties);
  await writeGuest(store, guest, file, options.author);
  const dropped = droppedVolumes(properties, file.properties);
  await removeDroppedVolumes(services, vmid, dropped, context);
  if (!running) return {};
  if (skipInDryRun('changes the running container as far as it takes it; the rest waits for its next start'))
    return {};
  context.keep?.();
  const keys = [...change.delete, ...Object.keys(set)];
  return applyToRunning(services, vmid, keys, options.author, context);
}

function assertChangeAllowed(current: Readonly<Record<string, string>>, change: ConfigChange): void {
  if (change.delete.includes('rootfs')) {
    throw new RyokanError(
      'parameter',
      msg`[lxc.deleteRootfs] the root file system ('rootfs') of a container cannot be removed`,
    );
  }
  const unprivileged = change.set.unprivileged ?? (change.delete.includes('unprivileged') ? '0' : undefined);
  if (unprivileged !== undefined && unprivileged !== (isUnprivileged(current) ? '1' : '0')) {
    throw new RyokanError(
      'parameter',
      msg`[lxc.unprivilegedFixed] unprivileged cannot be changed: the files of the container would belong to other users`,
      { context: { key: 'unprivileged' } },
    );
  }
  const disk = change.delete.find((key) => isVolumeKey(key) && current[key] !== undefined);
  if (current.protection === '1' && disk) {
    throw new RyokanError(
      'state',
      msg`[lxc.diskProtected] can't remove disk '${disk}' - protection mode enabled. Turn off the option 'protection' first`,
    );
  }
}

/**
 * Throws if two keys reference the same volume. The disk would be mounted twice, and removing one key would
 * delete the other's volume.
 */
function assertDistinctVolumes(properties: Readonly<Record<string, string>>): void {
  const seen = new Map<string, string>();
  for (const [key, text] of Object.entries(properties)) {
    if (!isVolumeKey(key) || key.startsWith('unused')) continue;
    const volid = volumeOf(key, text);
    if (volid === undefined) continue;
    const other = seen.get(volid);
    if (other)
      throw new RyokanError(
        'parameter',
        msg`[lxc.volumeTwice] ${key} and ${other} refer to the same volume '${volid}'`,
      );
    seen.set(volid, key);
  }
}

async function prepareValues(
  services: GuestServices,
  vmid: number,
  requested: Readonly<Record<string, string>>,
  current: Readonly<Record<string, string>>,
  context: ChangeContext,
): Promise<Record<string, string>> {
  const values: Record<string, string> = { ...requested };
  if (requested.hookscript !== undefined) await approveScript(services, requested.hookscript);
  const ids = idRanges(
    requireLxcConfig({ unprivileged: current.unprivileged ?? '0', ...lxcLines(current) }, vmid),
  );
  for (const [key, text] of Object.entries(requested)) {
    if ((lxcNetKeys as readonly string[]).includes(key))
      values[key] = completeNetDevice(key, text, services.store, current[key]);
    else if (isVolumeKey(key)) {
      if (key === 'rootfs' && newVolumeRequest(parseVolume(key, text))) {
        throw new RyokanError(
          'parameter',
          msg`[lxc.newRootfs] rootfs: a new volume would be empty. Create another container instead`,
        );
      }
      values[key] = await prepareVolume({ services, vmid, ids }, key, text, context);
    }
  }
  return values;
}

const lxcLines = ({ lxc }: Readonly<Record<string, string>>): Record<string, string> =>
  lxc === undefined ? {} : { lxc };
