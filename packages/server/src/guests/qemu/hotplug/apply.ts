/**
 * Applies pending changes to a running VM one key at a time. Each change takes effect in QEMU before the
 * config file is updated. A change that fails or cannot be hotplugged stays pending as if it had not been
 * attempted.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { driveAddress, qemuNetKeys, qemuUsbKeys } from '@ryokan/api/schema/qemu-config.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestConfigFile } from '../../core/config/config-file.ts';
import {
  failed,
  type HotplugOutcome,
  type HotplugProblems,
  type PendingReason,
  problemsOf,
  staysPending,
} from '../../core/config/hotplug-result.ts';
import { recordPendingReasons } from '../../core/config/pending-reasons.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { readGuest, type StoredGuest, writeGuest } from '../../core/guest-store.ts';
import { removeDroppedVolumes } from '../../core/owned-volumes.ts';
import { applyPending, droppedVolumes, referencesVolume } from '../config-change.ts';
import { withQmp } from '../lifecycle/power.ts';
import type { QmpClient } from '../qmp/client.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { changeCpuCount, changeCpuLimits } from './cpu.ts';
import { changeDrive } from './drive.ts';
import { createHotplugContext, type HotplugChange, type HotplugContext } from './live-guest.ts';
import { changeBalloon, changeMemory } from './memory.ts';
import { changeNetDevice } from './network.ts';
import { changeAgent, changeHotplug } from './options.ts';
import { changeTablet, changeUsb } from './usb.ts';

type Applier = (live: HotplugContext, change: HotplugChange) => Promise<HotplugOutcome> | HotplugOutcome;

const byKey: Readonly<Record<string, Applier>> = {
  agent: changeAgent,
  balloon: changeBalloon,
  hotplug: changeHotplug,
  memory: changeMemory,
  vcpus: changeCpuCount,
  cpulimit: changeCpuLimits,
  cpuunits: changeCpuLimits,
  affinity: changeCpuLimits,
  tablet: changeTablet,
};

/** Returns the function that hotplugs a key, or undefined if changing the key requires a restart. */
function applierOf(key: string): Applier | undefined {
  if (Object.hasOwn(byKey, key)) return byKey[key];
  if (driveAddress(key)) return changeDrive;
  if ((qemuNetKeys as readonly string[]).includes(key)) return changeNetDevice;
  return (qemuUsbKeys as readonly string[]).includes(key) ? changeUsb : undefined;
}

/**
 * Applies the pending changes among `keys` to a running VM. The caller must hold the guest lock. If QEMU or
 * the guest refuses a change, the key stays pending and the problem is returned instead of thrown.
 */
export async function hotplugPendingChanges(
  services: GuestServices,
  vmid: number,
  keys: readonly string[],
  author: string,
  context: ChangeContext,
): Promise<HotplugProblems> {
  const { file } = readGuest(services.store, 'qemu', services.settings.node, vmid);
  const due = orderedPendingKeys(file, keys);
  if (due.length === 0) return {};
  const waiting: Record<string, PendingReason> = {};
  const applyAll = async (qmp: QmpClient) => {
    for (const key of due) {
      const outcome = await applyKey(services, vmid, key, author, qmp, context);
      if (outcome !== 'done') waiting[key] = outcome;
    }
  };
  try {
    await withQmp(services, vmid, applyAll);
  } catch (error) {
    for (const key of due) waiting[key] ??= failed(error);
  }
  const now = readGuest(services.store, 'qemu', services.settings.node, vmid).file;
  await recordPendingReasons(qemuRunPaths(services.paths, vmid).waiting, now, due, waiting);
  return problemsOf(waiting);
}

/**
 * Returns the pending keys that can be hotplugged. `hotplug` comes first, because it decides about the others.
 * Removals follow, so that they free resources for additions.
 */
function orderedPendingKeys(file: GuestConfigFile, keys: readonly string[]): string[] {
  const { properties, delete: removed } = file.pending;
  const due = [...new Set(keys)].filter((key) => applierOf(key) !== undefined);
  const ordered = [...due.filter((key) => key in removed), ...due.filter((key) => key in properties)];
  return ordered.sort((a, b) => Number(b === 'hotplug') - Number(a === 'hotplug'));
}

/**
 * Applies one key and stores the resulting state in the config. Does not reject if QEMU or the guest refuses
 * the change.
 */
async function applyKey(
  services: GuestServices,
  vmid: number,
  key: string,
  author: string,
  qmp: QmpClient,
  context: ChangeContext,
): Promise<HotplugOutcome> {
  const { file } = readGuest(services.store, 'qemu', services.settings.node, vmid);
  const change = { key, before: file.properties[key], after: file.pending.properties[key] };
  let outcome: HotplugOutcome;
  try {
    if (driveAddress(key)) await services.beforeAttach?.(vmid);
    const live = await createHotplugContext(services, vmid, file.properties, qmp, context);
    outcome = (await applierOf(key)?.(live, change)) ?? staysPending('');
  } catch (error) {
    outcome = failed(error);
  }
  if (outcome === 'done') {
    await commitChange(services, vmid, author, context, (stored) => applyPending(stored, key, vmid));
    context.log(msg`[guest.changeApplied] ${key}: applied to the running guest`);
    return outcome;
  }
  const { reason, reached } = outcome;
  if (reached !== undefined)
    await commitChange(services, vmid, author, context, (stored) => withValue(stored, key, reached));
  if (!outcome.failed)
    context.log(msg`[guest.changeWaits] ${key}: applies after a restart of the guest: ${reason}`);
  return outcome;
}

function withValue(file: GuestConfigFile, key: string, value: string): GuestConfigFile {
  return { ...file, properties: { ...file.properties, [key]: value } };
}

/**
 * Maximum attempts to write the config. Other writers, such as a snapshot that sets the `lock` key, can cause
 * conflicts.
 */
const maxWriteAttempts = 10;

/**
 * Stores the state that is now in effect. Then deletes the volumes of unplugged disks that were marked for
 * deletion.
 */
async function commitChange(
  services: GuestServices,
  vmid: number,
  author: string,
  context: ChangeContext,
  change: (file: GuestConfigFile) => GuestConfigFile,
): Promise<void> {
  const { store, settings } = services;
  for (let attempt = 1; ; attempt++) {
    const before = readGuest(store, 'qemu', settings.node, vmid);
    const file = change(before.file);
    try {
      await writeGuest(store, before, file, author);
    } catch (error) {
      if (attempt < maxWriteAttempts && error instanceof RyokanError && error.code === 'conflict') continue;
      throw error;
    }
    context.keep?.();
    return removeDropped(services, vmid, before, file, context);
  }
}

async function removeDropped(
  services: GuestServices,
  vmid: number,
  before: StoredGuest,
  file: GuestConfigFile,
  context: ChangeContext,
): Promise<void> {
  const dropped = droppedVolumes(before.file.properties, file.properties);
  const gone = dropped.filter((volid) => !referencesVolume(file, volid));
  await removeDroppedVolumes(services, vmid, gone, context);
}
