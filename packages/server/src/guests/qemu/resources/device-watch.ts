/**
 * Keeps the USB devices and render nodes of running VMs accessible. A device that is plugged in again gets a
 * new device file, and udev can reset the owner of an existing one.
 */

import { statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import { type QemuConfig, qemuUsbKeys } from '@ryokan/api/schema/qemu-config.ts';
import { usbFields } from '@ryokan/api/schema/qemu-options.ts';
import { every } from '../../../host/every.ts';
import { readDirOrEmpty } from '../../../host/files.ts';
import type { RootEntry } from '../../../host/process/confine.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { salvageGuest } from '../../core/guest-store.ts';
import { optionOf, readQemuConfig } from '../config.ts';
import { allowQemu } from '../confinement/vm-process.ts';
import { guestAccount } from '../guest-account.ts';
import { runningVms } from '../lifecycle/process.ts';
import { type GrantAccess, grantAccessTo, grantRenderAccess, grantUsbAccess } from './device-ownership.ts';
import { mappedUsb } from './host-devices.ts';

/** QEMU tries to open a new USB device three times, two seconds apart, and then gives up on it. */
const checkIntervalMs = 1000;
/** The kernel's numbering of the files in /dev/bus/usb. */
const [usbMajor, devicesPerBus] = [189, 128];

/** Returns a function that stops watching. */
export function watchDeviceAccess(services: GuestServices): () => void {
  let last = '';
  const check = async () => {
    const [before, now] = [last, deviceFilesState()];
    if (now === before) return;
    last = now;
    for (const vmid of runningVms(services.paths)) await restoreAccess(services, vmid, before);
  };
  return every('device access', checkIntervalMs, check).stop;
}

/** Returns a string that changes when a device file appears, disappears or gets another owner. */
export function deviceFilesState(dev = '/dev'): string {
  const usb = join(dev, 'bus/usb');
  return [join(dev, 'dri'), ...readDirOrEmpty(usb).map((bus) => join(usb, bus))]
    .flatMap((folder) => readDirOrEmpty(folder).map((name) => join(folder, name)))
    .map((path) => {
      const file = statSync(path, { throwIfNoEntry: false });
      return `${path} ${file?.ino} ${file?.uid}`;
    })
    .join('\n');
}

/**
 * Makes udev announce a USB device again, unless `before`, a result of `deviceFilesState`, already had its file. If QEMU has
 * tried the device before the file was in its confinement, libusb treats it as unplugged until it is announced again.
 */
export async function announceIfNew(path: string, before: string, sys = '/sys'): Promise<void> {
  const [, bus, number] = /\/bus\/usb\/(\d+)\/(\d+)$/.exec(path) ?? [];
  if (bus === undefined || before.includes(`${path} ${statSync(path).ino} `)) return;
  const minor = (Number(bus) - 1) * devicesPerBus + Number(number) - 1;
  await writeFile(join(sys, `dev/char/${usbMajor}:${minor}/uevent`), 'add');
}

async function restoreAccess(services: GuestServices, vmid: number, before: string): Promise<void> {
  try {
    const { properties } = salvageGuest(services.store, 'qemu', services.settings.node, vmid).file;
    const devices = connectedDevices(services, readQemuConfig(properties).config);
    for (const [, path] of devices) grantAccessTo(guestAccount().uid)(path);
    await allowQemu(services.paths, vmid, devices);
    for (const [, path] of devices) await announceIfNew(path, before);
  } catch (error) {
    services.log.warn({ vmid, reason: messageOf(error) }, 'access to a device could not be restored');
  }
}

/** Returns the files of the VM's connected USB devices and GPUs. Another VM may get a USB device later. */
export function connectedDevices(services: GuestServices, config: QemuConfig): RootEntry[] {
  const entries: RootEntry[] = [];
  const resolve = (key: string, mapping: string) => mappedUsb(services, key, mapping);
  grantConnectedDevices(config, resolve, (path) => {
    entries.push(path.startsWith('/dev/bus/usb/') ? ['write', path, 'revocable'] : ['write', path]);
  });
  return entries;
}

/**
 * Grants access to those devices of a VM that are connected. `resolve` returns the device of a mapping, and
 * throws while that device is unplugged.
 */
export function grantConnectedDevices(
  config: QemuConfig,
  resolve: (key: string, mapping: string) => string,
  grantAccess: GrantAccess,
  sys = '/sys',
): void {
  const deviceOf = (key: string, mapping: string) => {
    try {
      return resolve(key, mapping);
    } catch {
      return undefined;
    }
  };
  for (const key of qemuUsbKeys) {
    const usb = optionOf(config, key, usbFields);
    const device = usb?.mapping === undefined ? usb?.host : deviceOf(key, usb.mapping);
    if (device !== undefined) grantUsbAccess(key, device, grantAccess, sys);
  }
  grantRenderAccess(config, grantAccess);
}
