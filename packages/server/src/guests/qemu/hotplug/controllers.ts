/**
 * Removes the controllers that have lost their last device. A migration or a saved state is loaded into a VM that is
 * built from the config, and QEMU rejects the state of a controller that this VM lacks.
 */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../core/config/config-file.ts';
import { hasPermanentXhci } from '../command-line/devices/usb.ts';
import { withHardware } from '../command-line/hardware-version.ts';
import { readQemuConfig } from '../config.ts';
import type { QmpClient } from '../qmp/client.ts';
import type { HotplugContext } from './live-guest.ts';
import { deviceIds, releaseDevice } from './release.ts';

/** Matches the keys of the devices that a hotpluggable controller can have. Undefined for any other device. */
function devicesOf(id: string): RegExp | undefined {
  if (id === 'xhci') return /^usb\d+$/;
  if (id === 'scsihw0') return /^scsi\d+$/;
  const index = /^virtioscsi(\d+)$/.exec(id)?.[1];
  return index === undefined ? undefined : new RegExp(`^scsi${index}$`);
}

/** Returns the controllers among the `present` devices that are empty, and that a start would not create. */
export function spareControllers(present: ReadonlySet<string>, properties: ConfigProperties): string[] {
  const used = [...present, ...Object.keys(properties)];
  return [...present].filter((id) => {
    const devices = devicesOf(id);
    if (!devices || used.some((key) => devices.test(key)) || properties.args?.includes(`id=${id}`))
      return false;
    return id !== 'xhci' || !hasPermanentXhci(readQemuConfig(withHardware(properties)).config);
  });
}

/**
 * Removes the controller `id` if it is spare. Call this before a device is plugged into it: the guest may still answer
 * an earlier request to release the controller, which would remove the new device too.
 */
export async function removeIfSpare(qmp: QmpClient, id: string, properties: ConfigProperties): Promise<void> {
  if (spareControllers(await deviceIds(qmp), properties).includes(id)) await releaseDevice(qmp, id);
}

/** Call this after `key` has been unplugged. The guest may release the controller later, so a refusal is not an error. */
export async function removeControllerOf(live: HotplugContext, key: string, id: string): Promise<void> {
  const { [key]: _removed, ...others } = live.properties;
  await removeIfSpare(live.qmp, id, others).catch((error: unknown) => {
    if (!(error instanceof RyokanError && error.code === 'state')) throw error;
    live.context.log(
      msg`[qemu.controllerRemains] ${key} was removed, but its controller could not be removed yet: ${error.message}`,
    );
  });
}

/** Rejects with 'state' if the guest keeps a spare controller, so that the VM's state could not be loaded again. */
export async function removeSpareControllers(
  qmp: QmpClient,
  vmid: number,
  properties: ConfigProperties,
): Promise<void> {
  for (const id of spareControllers(await deviceIds(qmp), properties))
    await releaseDevice(qmp, id).catch((cause: unknown) => {
      throw new RyokanError(
        'state',
        msg`[qemu.spareController] VM ${vmid} still has the controller of a removed device, so its memory can be neither migrated nor saved: ${textOf(cause)}. A shutdown of the VM also removes the controller`,
        { cause },
      );
    });
}
