/**
 * Grants a VM access to host ports, USB devices and render nodes. QEMU is unprivileged, so the device nodes are chowned to
 * the account that VMs run as. udev resets the owner to root when a device is plugged in again, which
 * device-watch.ts corrects. See
 * guests/qemu/command-line/host-drive.ts for disks.
 */

import { chownSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type QemuConfig, qemuParallelKeys, qemuSerialKeys } from '@ryokan/api/schema/qemu-config.ts';
import { rngFields, vgaFields } from '@ryokan/api/schema/qemu-options.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode, readDirOrEmpty } from '../../../host/files.ts';
import { usbDevices } from '../../../host/hardware/usb.ts';
import type { QemuHost } from '../command-line/host-input.ts';
import { optionOf } from '../config.ts';
import type { VmStartContext } from './start-context.ts';

/** Makes the account that VMs run as the owner of `path`. Throws 'failed' if the path does not exist. */
export type GrantAccess = (path: string) => void;

export const grantAccessTo =
  (uid: number): GrantAccess =>
  (path) => {
    try {
      chownSync(path, uid, -1);
    } catch (cause) {
      const missing = errorCode(cause) === 'ENOENT';
      const problem = missing
        ? msg`[qemu.noSuchNodeDevice] '${path}' does not exist on this node`
        : msg`[qemu.deviceUnusable] '${path}' cannot be used: ${textOf(cause)}`;
      throw new RyokanError('failed', problem, { cause });
    }
  };

/** Grants access to serial ports, parallel ports and the host's hardware RNG. Runs during VM start. */
export function grantPortAccess(
  { config, user }: VmStartContext,
  grantAccess: GrantAccess = grantAccessTo(user.uid),
): Partial<QemuHost> {
  for (const key of [...qemuSerialKeys, ...qemuParallelKeys]) {
    const path = config[key];
    if (path?.startsWith('/dev/')) withKeyInError(key, () => grantAccess(path));
  }
  const source = optionOf(config, 'rng0', rngFields)?.source;
  if (source === '/dev/hwrng') withKeyInError('rng0', () => grantAccess(source));
  return {};
}

/**
 * Grants access to the GPUs if the VM renders with one. Render nodes belong to the group `render`, and QEMU
 * has no supplementary groups. Tests override the device root with `dev`.
 */
export function grantRenderAccess(
  config: QemuConfig,
  grantAccess: GrantAccess,
  dev = '/dev',
): Partial<QemuHost> {
  if (optionOf(config, 'vga', vgaFields)?.type !== 'virtio-gl') return {};
  const folder = join(dev, 'dri');
  for (const name of readDirOrEmpty(folder).filter((entry) => entry.startsWith('renderD')))
    withKeyInError('vga', () => grantAccess(join(folder, name)));
  return {};
}

/** Runs `work` and prefixes any error with the config key. */
function withKeyInError<T>(key: string, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    throw new RyokanError('failed', msg`[guest.ofOption] ${key}: ${textOf(cause)}`, {
      context: { key },
      cause,
    });
  }
}

/**
 * Grants access to the USB devices that match `1234:5678` or `1-2.3`. Returns false if none is plugged in, in
 * which case QEMU waits for one. Tests override the sysfs root with `sys`.
 */
export function grantUsbAccess(key: string, device: string, grantAccess: GrantAccess, sys = '/sys'): boolean {
  const wanted = device.toLowerCase().replaceAll('0x', '');
  const found = usbDevices(sys).filter(
    ({ bus, path, vendor, product }) =>
      path !== undefined && (`${vendor}:${product}` === wanted || `${bus}-${path}` === wanted),
  );
  const digits = (number: number) => String(number).padStart(3, '0');
  for (const { bus, number } of found)
    withKeyInError(key, () => grantAccess(join('/dev/bus/usb', digits(bus), digits(number))));
  return found.length > 0;
}
