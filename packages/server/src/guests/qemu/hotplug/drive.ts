/** Hotplugs, unplugs and updates the disks and CD-ROM drives of a running VM. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type HotplugOutcome, staysPending, withRollback } from '../../core/config/hotplug-result.ts';
import { differingFields } from '../../core/config/same-value.ts';
import type { CommandLineContext } from '../command-line/context.ts';
import { addDrive, controllerOf, hasSingleControllers, iothreadId } from '../command-line/devices/drives.ts';
import { type ConfiguredDrive, configuredDrives } from '../command-line/drive-options.ts';
import type { QemuHost } from '../command-line/host-input.ts';
import { setLimits } from '../command-line/throttle-group.ts';
import { fieldsOf } from '../config.ts';
import { addDiskKey } from '../disk-key.ts';
import { parseDrive } from '../drive-value.ts';
import { resolveVolume } from '../lifecycle/start-host.ts';
import type { QmpClient } from '../qmp/client.ts';
import { changeMedium } from './cdrom.ts';
import { removeControllerOf, removeIfSpare } from './controllers.ts';
import { releaseVolume } from './drive-nodes.ts';
import type { HotplugChange, HotplugContext } from './live-guest.ts';
import { HotplugPlan } from './plan.ts';
import { deviceIds, releaseDevice } from './release.ts';

/**
 * Drive options that have no effect on a running VM. They are used by backup and replication or are
 * informational.
 */
const ignoredOptions: ReadonlySet<string> = new Set(['backup', 'replicate', 'shared', 'size']);
/** Default values of unset drive options. See guests/qemu/command-line/devices/block.ts. */
const optionDefaults = { detect_zeroes: true, discard: 'ignore' };
const limit = /^(?:m?bps|iops)(?:_|$)/;

export async function changeDrive(live: HotplugContext, change: HotplugChange): Promise<HotplugOutcome> {
  const { key, before, after } = change;
  if (before === undefined) return after === undefined ? 'done' : plugDrive(live, key, after);
  if (after === undefined) return unplugDrive(live, key, before);
  const [old, wanted] = [describedDrive(live, key, before), describedDrive(live, key, after)];
  const different = differingOptions(key, before, after);
  if (old.drive.cdrom && wanted.drive.cdrom) {
    if (different.some((option) => option !== 'file'))
      return staysPending(
        msg`[qemu.cdromOptions] options of a CD/DVD drive cannot be changed while the guest is running`,
      );
    return different.length === 0 ? 'done' : changeMedium(live, wanted.drive, after);
  }
  if (different.includes('file') || old.drive.cdrom !== wanted.drive.cdrom) return replaceDrive(live, change);
  const fixed = different.filter((option) => !limit.test(option));
  if (fixed.length > 0)
    return staysPending(
      msg`[qemu.driveOptionsFixed] ${fixed.join(', ')} cannot be changed while the guest is running`,
    );
  if (different.length > 0) await setLimits(live.qmp, key, wanted.drive.options);
  return 'done';
}

/** Returns the names of the options that differ between two drive values and affect a running VM. */
function differingOptions(key: string, before: string, after: string): string[] {
  const fields = fieldsOf(key);
  if (!fields) return [];
  const different = differingFields(fields, parseDrive(key, before), parseDrive(key, after), optionDefaults);
  return different.filter((option) => !ignoredOptions.has(option));
}

interface DescribedDrive {
  readonly guest: CommandLineContext;
  readonly drive: ConfiguredDrive;
}

function describedDrive(
  live: HotplugContext,
  key: string,
  text: string,
  resources?: Partial<QemuHost>,
): DescribedDrive {
  const guest = live.describe({ key, value: text }, resources);
  const drive = configuredDrives(guest.config).find((candidate) => candidate.key === key);
  if (!drive)
    throw new RyokanError('parameter', msg`[qemu.notDrive] '${key}: ${text}' is not a valid drive`, {
      context: { key },
    });
  return { guest, drive };
}

/** Returns the reason why a drive cannot be hotplugged or unplugged, or undefined if it can. */
function hotplugBlockingReason(live: HotplugContext, { guest, drive }: DescribedDrive): AnyText | undefined {
  if (!live.features.has('disk'))
    return msg`[qemu.hotplugNoDisk] the option 'hotplug' of this guest does not include 'disk'`;
  if (drive.bus === 'ide' || drive.bus === 'sata') {
    return msg`[qemu.busNotPluggable] ${drive.bus === 'ide' ? 'IDE' : 'SATA'} drives cannot be hotplugged; use virtio, or scsi with VirtIO SCSI`;
  }
  const controller = guest.config.scsihw ?? 'lsi';
  if (drive.bus === 'scsi' && !/^virtio-scsi-/.test(controller)) {
    return msg`[qemu.controllerNotPluggable] the SCSI controller '${controller}' does not support hotplugging; VirtIO SCSI does`;
  }
  return undefined;
}

async function plugDrive(live: HotplugContext, key: string, text: string): Promise<HotplugOutcome> {
  const { qmp } = live;
  const reason = hotplugBlockingReason(live, describedDrive(live, key, text));
  if (reason !== undefined) return staysPending(reason);
  // Clean up leftovers from an interrupted plug or unplug. According to the config, this key has no drive.
  if ((await deviceIds(qmp)).has(key)) await releaseDevice(qmp, key);
  await releaseVolume(qmp, key);
  const volume = await resolveVolume(live.services, key, text);
  if (volume?.keyId !== undefined) await addDiskKey(live.services, qmp, parseDrive(key, text).file);
  const described = describedDrive(live, key, text, volume ? { volumes: { [key]: volume } } : {});
  if (hasSingleControllers(described.guest)) await removeController(live, described);
  else if (described.drive.bus === 'scsi') await removeIfSpare(qmp, 'scsihw0', live.properties);
  const plan = new HotplugPlan();
  addDrive(described.guest, described.drive, await deviceIds(qmp), plan);
  live.context.undo('guest.unplug', { vmid: live.vmid, key });
  await plan.apply(qmp, (line) => live.context.log(line));
  return 'done';
}

async function unplugDrive(
  live: HotplugContext,
  key: string,
  text: string,
  isReplaced = false,
): Promise<HotplugOutcome> {
  const described = describedDrive(live, key, text);
  const reason = hotplugBlockingReason(live, described);
  if (reason !== undefined) return staysPending(reason);
  if (!described.drive.cdrom && described.guest.boot.has(key)) {
    return staysPending(
      msg`[qemu.isBootDisk] the guest boots from it; to remove it now, first remove '${key}' from the option 'boot'`,
    );
  }
  await removeDrive(live, described, isReplaced);
  return 'done';
}

/** Unplugs a drive and removes its backend objects, and its controller unless another drive uses that or is about to. */
async function removeDrive(
  live: HotplugContext,
  { guest, drive }: DescribedDrive,
  isReplaced = false,
): Promise<void> {
  const { qmp } = live;
  await releaseDevice(qmp, drive.key);
  const controller = controllerOf(guest, drive);
  if (controller !== undefined && (!isReplaced || hasSingleControllers(guest)))
    await removeControllerOf(live, drive.key, controller);
  // A controller that the guest has not released yet still uses the I/O thread.
  if (controller === undefined || !(await deviceIds(qmp)).has(controller))
    await removeObject(qmp, iothreadId(drive));
  await releaseVolume(qmp, drive.key);
}

/**
 * Removes a disk's dedicated controller (virtio-scsi-single). The controller is never reused for a new disk.
 * Once an unplug has been requested, the guest may release the controller at any time, which would also
 * remove the new disk.
 */
async function removeController(live: HotplugContext, { guest, drive }: DescribedDrive): Promise<void> {
  const id = controllerOf(guest, drive);
  if (drive.bus !== 'scsi' || id === undefined) return;
  await releaseDevice(live.qmp, id);
  await removeObject(live.qmp, iothreadId(drive));
}

async function removeObject(qmp: QmpClient, id: string): Promise<void> {
  const objects = await qmp.execute<{ name: string }[]>('qom-list', { path: '/objects' });
  if (objects.some((object) => object.name === id)) await qmp.execute('object-del', { id });
}

/** Replaces the volume of a drive. The guest sees the old disk unplugged and a new one plugged in. */
async function replaceDrive(
  live: HotplugContext,
  { key, before, after }: Required<HotplugChange>,
): Promise<HotplugOutcome> {
  const [old, wanted] = [before ?? '', after ?? ''];
  const reason = hotplugBlockingReason(live, describedDrive(live, key, wanted));
  if (reason !== undefined) return staysPending(reason);
  const gone = await unplugDrive(live, key, old, true);
  if (gone !== 'done') return gone;
  return withRollback(
    () => plugDrive(live, key, wanted),
    () => plugDrive(live, key, old),
  );
}

/** Removes a drive that is not in the config. Used to undo a hotplug. */
export async function dropDrive(live: HotplugContext, key: string, text: string): Promise<void> {
  await removeDrive(live, describedDrive(live, key, text));
}
