/**
 * Hotplugs the USB devices of a running VM. Unplugging a USB device does not need the guest's cooperation.
 */

import type { QemuConfigKey } from '@ryokan/api/schema/qemu-config.ts';
import { msg } from '@ryokan/api/text.ts';
import { type HotplugOutcome, staysPending, withRollback } from '../../core/config/hotplug-result.ts';
import { hasTablet } from '../command-line/devices/display.ts';
import {
  addTablet,
  addUsbDevice,
  addXhci,
  hasSameUsbControllers,
  isRedirected,
  usesOneController,
} from '../command-line/devices/usb.ts';
import { allowQemu, takeBackClosedFiles } from '../confinement/vm-process.ts';
import { guestAccount } from '../guest-account.ts';
import { connectedDevices } from '../resources/device-watch.ts';
import { hostUsb } from '../resources/host-devices.ts';
import { removeControllerOf, removeIfSpare } from './controllers.ts';
import type { HotplugChange, HotplugContext } from './live-guest.ts';
import { HotplugPlan } from './plan.ts';
import { deviceIds, releaseDevice } from './release.ts';

const notAllowed = msg`[qemu.hotplugNoUsb] the option 'hotplug' of this guest does not include 'usb'`;

export async function changeUsb(
  live: HotplugContext,
  { key, before, after }: HotplugChange,
): Promise<HotplugOutcome> {
  if (!live.features.has('usb')) return staysPending(notAllowed);
  const present = await deviceIds(live.qmp);
  const guest = live.describe({ key, value: after });
  if (!present.has('xhci') && (guest.hardware === 1 || !usesOneController(guest))) {
    return staysPending(
      msg`[qemu.noUsbController] the guest was started without a USB controller that supports hotplugging`,
    );
  }
  if (!usesOneController(guest) && !hasSameUsbControllers(guest, live.describe({ key, value: before })))
    return staysPending(
      msg`[qemu.usbControllersChange] this changes the USB controllers, which are created when the guest starts`,
    );
  if ([before, after].some((value) => value !== undefined && isSpiceRedirect(live, key, value))) {
    return staysPending(
      msg`[qemu.spiceUsbPorts] USB redirection ports for SPICE are created when the guest starts`,
    );
  }
  if (present.has(key)) {
    await releaseDevice(live.qmp, key);
    await takeBackClosedFiles(live.services, live.vmid);
  }
  if (after === undefined) {
    await removeControllerOf(live, key, 'xhci');
    return 'done';
  }
  await removeIfSpare(live.qmp, 'xhci', live.properties);
  await withRollback(
    () => plug(live, key, after),
    async () => {
      if (before !== undefined && present.has(key)) await plug(live, key, before);
    },
  );
  return 'done';
}

const isSpiceRedirect = (live: HotplugContext, key: string, value: string): boolean =>
  isRedirected(live.describe({ key, value }), key as Parameters<typeof isRedirected>[1]);

async function plug(live: HotplugContext, key: string, value: string): Promise<void> {
  const plan = new HotplugPlan();
  const guest = live.describe({ key, value });
  if (!(await deviceIds(live.qmp)).has('xhci')) addXhci(guest, plan);
  const { config } = guest;
  const device = { [key]: config[key as QemuConfigKey] };
  const resources = hostUsb({ ...live, config: device, user: guestAccount() });
  await allowQemu(live.services.paths, live.vmid, connectedDevices(live.services, device));
  addUsbDevice(live.describe({ key, value }, resources), key as `usb${number}` & QemuConfigKey, plan);
  live.context.undo('guest.unplug', { vmid: live.vmid, key });
  await plan.apply(live.qmp, (line) => live.context.log(line));
}

/** Adds or removes the tablet, which switches the pointer between absolute and relative mode. */
export async function changeTablet(
  live: HotplugContext,
  { key, after }: HotplugChange,
): Promise<HotplugOutcome> {
  const guest = live.describe({ key, value: after });
  const present = (await deviceIds(live.qmp)).has('tablet');
  if (hasTablet(guest) === present) return 'done';
  if (!live.features.has('usb')) return staysPending(notAllowed);
  if (present) {
    await releaseDevice(live.qmp, 'tablet');
    return 'done';
  }
  const plan = new HotplugPlan();
  addTablet(guest, plan);
  await plan.apply(live.qmp, (line) => live.context.log(line));
  return 'done';
}
