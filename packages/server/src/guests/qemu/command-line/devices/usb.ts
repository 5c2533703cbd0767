/** Builds the arguments for USB controllers, the tablet and host USB devices. */

import { type QemuConfig, qemuUsbKeys } from '@ryokan/api/schema/qemu-config.ts';
import { usbFields } from '@ryokan/api/schema/qemu-options.ts';
import { msg } from '@ryokan/api/text.ts';
import { optionOf } from '../../config.ts';
import { hotplugFeatures } from '../../hotplug-features.ts';
import { Arguments, type DeviceSink, type OptionValue } from '../arguments.ts';
import { type CommandLineContext, invalidConfigError, notProvided } from '../context.ts';
import { isAtLeast } from '../machine-version.ts';
import { addUsb2 } from './buses.ts';
import { hasTablet } from './display.ts';
import { pciAddressOf } from './pci-addresses.ts';
import { hasSpice } from './spice.ts';

type UsbKey = (typeof qemuUsbKeys)[number];

/** Number of xHCI ports, one for each usbN key plus a spare. */
const xhciPorts = 15;

const usbKeysOf = ({ config }: CommandLineContext) => qemuUsbKeys.filter((key) => config[key] !== undefined);

export function addUsb(guest: CommandLineContext, args: Arguments): void {
  // The q35 board already has EHCI and its companion controllers (see buses.ts).
  if (guest.chipset === 'i440fx')
    args.device('piix3-usb-uhci', { id: 'uhci', bus: 'pci.0', addr: '0x1.0x2' });
  if (hasTablet(guest)) addTablet(guest, args);
  const keys = usbKeysOf(guest);
  addControllers(guest, keys, args);
  for (const key of keys) {
    if (isRedirected(guest, key)) addRedirection(guest, key, args);
    else addUsbDevice(guest, key, args);
  }
}

/**
 * Returns true if all devices share one xHCI controller for USB 1 to 3. Older guest systems have no xHCI
 * driver.
 */
export function usesOneController({
  hardware,
  config,
  version,
  windowsVersion,
}: CommandLineContext): boolean {
  if (hardware === 1) return true;
  return isAtLeast(version, 7, 1) && (config.ostype === 'l26' || windowsVersion > 7);
}

/** Adds the xHCI controller, either at start or when the first USB device is hotplugged. */
export function addXhci(guest: CommandLineContext, args: DeviceSink): void {
  args.device('qemu-xhci', { id: 'xhci', p2: xhciPorts, p3: xhciPorts, ...pciAddressOf(guest, 'xhci') });
}

/**
 * Adds only the controllers that the configured devices need. Hotplugging a device adds its controller on
 * demand.
 */
function addControllers(guest: CommandLineContext, keys: readonly UsbKey[], args: Arguments): void {
  if (usesOneController(guest)) {
    if (keys.length > 0 || hasPermanentXhci(guest.config)) addXhci(guest, args);
    return;
  }
  if (guest.chipset === 'i440fx' && keys.some((key) => !isUsb3(guest, key)))
    addUsb2(args, { id: 1, bus: 'pci.0', slot: 0x1d });
  if (keys.some((key) => isUsb3(guest, key)))
    args.device('nec-usb-xhci', { id: 'xhci', ...pciAddressOf(guest, 'xhci') });
}

/** Returns true if a start creates the same USB controllers for both configs. */
export function hasSameUsbControllers(one: CommandLineContext, other: CommandLineContext): boolean {
  const [first, second] = [one, other].map((guest) => {
    const args = new Arguments();
    addControllers(guest, usbKeysOf(guest), args);
    return args.list.join(' ');
  });
  return first === second;
}

/** Hardware version 1 has the controller from the start if devices may be hotplugged later. */
export const hasPermanentXhci = (config: QemuConfig): boolean =>
  config['hardware-version'] === 1 &&
  hotplugFeatures(config.hotplug).has('usb') &&
  /^(l26|win8|win1\d)$/.test(config.ostype ?? '');

const isUsb3 = (guest: CommandLineContext, key: UsbKey): boolean =>
  optionOf(guest.config, key, usbFields)?.usb3 === true;

/** Returns true if the port is used for SPICE USB redirection. */
export function isRedirected(guest: CommandLineContext, key: UsbKey): boolean {
  return optionOf(guest.config, key, usbFields)?.host?.toLowerCase() === 'spice';
}

function addRedirection(guest: CommandLineContext, key: UsbKey, args: Arguments): void {
  if (hasSpice(guest.config)) args.chardev('spicevmc', { id: key, name: 'usbredir' });
  else {
    guest.note(
      msg`[qemu.usbNeedsSpice] ${key}: not used, because USB redirection requires a SPICE display (vga: qxl or virtio)`,
    );
    args.chardev('null', { id: key });
  }
  const place = portOf(guest, key);
  args.device('usb-redir', { id: key, chardev: key, ...place, bus: place.bus ?? 'ehci.0' });
}

/** Adds the USB tablet to the built-in controller that every VM has. */
export function addTablet(guest: CommandLineContext, args: DeviceSink): void {
  const bus = guest.chipset === 'i440fx' ? 'uhci.0' : 'ehci.0';
  args.device('usb-tablet', { id: 'tablet', bus, port: 1 });
}

/** Adds a host USB device, either at start or by hotplug. */
export function addUsbDevice(guest: CommandLineContext, key: UsbKey, args: DeviceSink): void {
  args.device('usb-host', {
    id: key,
    ...portOf(guest, key),
    ...hostDevice(guest, key),
    bootindex: guest.boot.get(key),
  });
}

/** Returns the bus and port of a device. An omitted value lets QEMU choose a free one. */
function portOf(guest: CommandLineContext, key: UsbKey): { readonly bus?: string; readonly port?: number } {
  if (usesOneController(guest)) return { bus: 'xhci.0', port: Number(key.slice('usb'.length)) + 1 };
  return isUsb3(guest, key) ? { bus: 'xhci.0' } : {};
}

function hostDevice(guest: CommandLineContext, key: UsbKey): Record<string, OptionValue> {
  const usb = optionOf(guest.config, key, usbFields) ?? {};
  const device = usb.mapping === undefined ? usb.host : guest.host.usbMappings?.[key];
  if (device === undefined) {
    throw usb.mapping === undefined
      ? invalidConfigError(key, msg`[qemu.noUsbDevice] host or mapping is missing`)
      : notProvided(key, 'its mapping');
  }
  const ids = /^(?:0x)?([0-9a-f]{4}):(?:0x)?([0-9a-f]{4})$/i.exec(device);
  if (ids) return { vendorid: `0x${ids[1]}`, productid: `0x${ids[2]}` };
  const port = /^(\d+)-(\d+(?:\.\d+)*)$/.exec(device);
  if (port) return { hostbus: port[1], hostport: port[2] };
  throw invalidConfigError(key, msg`[qemu.usbAddress] '${device}' is neither VENDOR:PRODUCT nor BUS-PORT`);
}
