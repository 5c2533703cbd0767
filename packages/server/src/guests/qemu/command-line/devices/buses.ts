/**
 * Adds PCI buses and their controllers. Every VM has them, even if unused, so that devices can be hotplugged
 * later.
 */
import { qemuHostpciKeys } from '@ryokan/api/schema/qemu-config.ts';
import { hostpciFields } from '@ryokan/api/schema/qemu-options.ts';
import { optionOf } from '../../config.ts';
import type { Arguments, OptionValue } from '../arguments.ts';
import type { CommandLineContext } from '../context.ts';
import { configuredDrives } from '../drive-options.ts';
import { isAtLeast } from '../machine-version.ts';
import { controllerOf, hasSingleControllers } from './drives.ts';
import { hex, type PciDeviceAddress, pciAddressOf } from './pci-addresses.ts';

export function addBuses(guest: CommandLineContext, args: Arguments): void {
  if (guest.chipset === 'q35') addQ35Board(guest, args);
  const hasLegacyIgd = qemuHostpciKeys.some(
    (key) => optionOf(guest.config, key, hostpciFields)?.['legacy-igd'],
  );
  for (const number of bridgesOf(guest)) {
    const id = `pci.${number}`;
    args.device('pci-bridge', {
      id,
      chassis_nr: number,
      ...pciAddressOf(guest, hasLegacyIgd && number === 2 ? 'pci.2-igd' : id),
    });
  }
}

/** Returns the numbers of the bridges to add below pci.0, excluding those that the board already provides. */
function bridgesOf(guest: CommandLineContext): number[] {
  const board = guest.chipset === 'q35' && guest.hardware === 2;
  return [
    ...(board ? [] : [1, 2]),
    ...(!board && hasSingleControllers(guest) ? [3] : []),
    ...(needsBus4(guest) ? [4] : []),
  ];
}

function needsBus4(guest: CommandLineContext): boolean {
  if (guest.hardware === 1) return qemuHostpciKeys.slice(4).some((key) => guest.config[key] !== undefined);
  return configuredDrives(guest.config).some((drive) =>
    /^scsihw[2-4]$/.test(controllerOf(guest, drive) ?? ''),
  );
}

/**
 * Adds the Q35 board devices. The root bus is PCI Express, with four root ports for passthrough devices. All
 * other devices go on conventional PCI buses behind a DMI bridge, so that both chipsets can share one PCI
 * address table.
 */
function addQ35Board(guest: CommandLineContext, args: Arguments): void {
  addUsb2(args, { id: 1, bus: 'pcie.0', slot: 0x1d });
  if (guest.hardware === 2) {
    addUsb2(args, { id: 2, bus: 'pcie.0', slot: 0x1a });
    args.device('ich9-intel-hda', { id: 'ich9-hda', bus: 'pcie.0', addr: '0x1b' });
  }
  for (const number of [1, 2, 3, 4]) addRootPort(guest, number, `0x1c.0x${number - 1}`, args);
  args.device('i82801b11-bridge', { id: 'pcidmi', bus: 'pcie.0', addr: '0x1e' });
  if (guest.hardware === 1) {
    args.device('pci-bridge', { id: 'pci.0', chassis_nr: 11, bus: 'pcidmi', addr: '0x1' });
    return;
  }
  for (const number of [0, 1, 2, 3]) {
    const addr = hex(number + 1);
    args.device('pci-bridge', { id: `pci.${number}`, chassis_nr: number + 1, bus: 'pcidmi', addr });
  }
}

/**
 * Adds one of the two ICH9 USB 2 controllers (`ehci` or `ehci-2`) with its UHCI companion controllers for USB
 * 1 devices.
 */
export function addUsb2(
  args: Arguments,
  { id, bus, slot }: { readonly id: 1 | 2; readonly bus: string; readonly slot: number },
): void {
  const ehci = id === 1 ? 'ehci' : 'ehci-2';
  const common = { multifunction: true, bus };
  args.device(`ich9-usb-ehci${id}`, { id: ehci, ...common, addr: `${hex(slot)}.0x7` });
  for (const companion of [0, 1, 2]) {
    const number = companion + 1 + (id === 1 ? 0 : 3);
    args.device(`ich9-usb-uhci${number}`, {
      id: `uhci-${number}`,
      ...common,
      addr: `${hex(slot)}.0x${companion}`,
      masterbus: `${ehci}.0`,
      firstport: companion * 2,
    });
  }
}

/** Adds the root port `ich9-pcie-port-<number>` to the root bus. Each port takes one passthrough device. */
function addRootPort(guest: CommandLineContext, number: number, addr: string, args: Arguments): void {
  const speed: Record<string, OptionValue> = { 'x-speed': 16, 'x-width': 32 };
  // Machine versions before 4.0 use the ioh3420 root port.
  const older = guest.hardware === 2 && !isAtLeast(guest.version, 4, 0) && number <= boardPorts;
  args.device(older ? 'ioh3420' : 'pcie-root-port', {
    id: `ich9-pcie-port-${number}`,
    ...(older ? {} : speed),
    multifunction: true,
    bus: 'pcie.0',
    addr,
    port: number,
    chassis: number,
  });
}

const boardPorts = 4;

/**
 * Root bus slots for PCI Express passthrough devices in Windows 7, which does not detect devices behind a
 * root port.
 */
const windows7Slots = [16, 17, 18, 19, 9, 10, 11, 12, 13, 14, 15, 21, 22, 23, 24, 25];

/**
 * Returns the PCI address of the PCI Express passthrough device `hostpci<index>`. Adds a root port if the
 * board has none for the device.
 */
export function allocatePcieAddress(
  guest: CommandLineContext,
  index: number,
  args: Arguments,
): Required<PciDeviceAddress> {
  const number = index + 1;
  const place = { bus: `ich9-pcie-port-${number}`, addr: '0x0' };
  if (guest.hardware === 1) {
    if (number > boardPorts) addV1RootPort(number, args);
    return place;
  }
  if (guest.windowsVersion === 7) return { bus: 'pcie.0', addr: hex(windows7Slots[index] ?? 0) };
  if (number > boardPorts) {
    const first = number - ((number - boardPorts - 1) % functionsPerSlot);
    // Guests scan the other functions of a slot only if function 0 is present.
    if (first !== number && !hasExpressDevice(guest, first - 1, index)) addExtraRootPort(guest, first, args);
    addExtraRootPort(guest, number, args);
  }
  return place;
}

const functionsPerSlot = 8;

/**
 * Adds a root port beyond the four on the board. Ports 5 to 12 are the functions of one slot, and higher
 * ports use the next slot.
 */
function addExtraRootPort(guest: CommandLineContext, number: number, args: Arguments): void {
  const position = number - boardPorts - 1;
  const slot = hex(0x10 + Math.floor(position / functionsPerSlot));
  addRootPort(guest, number, `${slot}.0x${position % functionsPerSlot}`, args);
}

/**
 * Returns true if any device from `hostpci<first>` up to but excluding `hostpci<end>` uses PCI Express. Such
 * a device has already added its root port.
 */
const hasExpressDevice = ({ config }: CommandLineContext, first: number, end: number): boolean =>
  qemuHostpciKeys.slice(first, end).some((key) => optionOf(config, key, hostpciFields)?.pcie);

/** Adds an extra root port for hardware version 1, where each port has its own slot. */
function addV1RootPort(number: number, args: Arguments): void {
  args.device('pcie-root-port', {
    id: `ich9-pcie-port-${number}`,
    bus: 'pcie.0',
    addr: hex(0x10 + number - boardPorts - 1),
    port: number,
    chassis: number,
  });
}
