/** PCI buses with their controllers. They stand in every guest, used or not, so that devices can be plugged in later. */
import { qemuHostpciKeys } from '@ryokan/api/schema/qemu-config.ts';
import { hostpciFields } from '@ryokan/api/schema/qemu-options.ts';
import { optionOf } from '../../config.ts';
import type { Arguments, OptionValue } from '../arguments.ts';
import type { Guest } from '../context.ts';
import { configuredDrives } from '../drive-options.ts';
import { isAtLeast } from '../machine-version.ts';
import { controllerOf, hasSingleControllers } from './drives.ts';
import { hex, type PciPlace, pciPlace } from './pci-addresses.ts';

export function addBuses(guest: Guest, args: Arguments): void {
  if (guest.chipset === 'q35') addQ35Board(guest, args);
  for (const number of bridgesOf(guest)) {
    const id = `pci.${number}`;
    args.device('pci-bridge', { id, chassis_nr: number, ...pciPlace(guest, id) });
  }
}

/** Bridges below pci.0: those that the board does not bring. */
function bridgesOf(guest: Guest): number[] {
  const board = guest.chipset === 'q35' && guest.hardware === 2;
  return [
    ...(board ? [] : [1, 2]),
    ...(!board && hasSingleControllers(guest) ? [3] : []),
    ...(needsBus4(guest) ? [4] : []),
  ];
}

function needsBus4(guest: Guest): boolean {
  if (guest.hardware === 1) return qemuHostpciKeys.slice(4).some((key) => guest.config[key] !== undefined);
  return configuredDrives(guest.config).some((drive) =>
    /^scsihw[2-4]$/.test(controllerOf(guest, drive) ?? ''),
  );
}

/**
 * Q35 has PCI Express on its root bus. Four root ports take passed-through devices; classic PCI buses behind a DMI bridge
 * take all others, so that both chipsets share one table of places.
 */
function addQ35Board(guest: Guest, args: Arguments): void {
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

/** One of the two USB 2 controllers of an ICH9, with its companions for older devices: `ehci` and `ehci-2`. */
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

/** `ich9-pcie-port-1` … on the root bus, each for one passed-through device. */
function addRootPort(guest: Guest, number: number, addr: string, args: Arguments): void {
  const speed: Record<string, OptionValue> = { 'x-speed': 16, 'x-width': 32 };
  // Older machines had an older port.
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

/** Slots of the root bus on which Windows 7 looks for passed-through PCI Express devices: it finds none behind a port. */
const windows7Slots = [16, 17, 18, 19, 9, 10, 11, 12, 13, 14, 15, 21, 22, 23, 24, 25];

/** The place of the passed-through PCI Express device hostpci<index>, with its port where the board has none for it. */
export function expressPlace(guest: Guest, index: number, args: Arguments): Required<PciPlace> {
  const number = index + 1;
  const place = { bus: `ich9-pcie-port-${number}`, addr: '0x0' };
  if (guest.hardware === 1) {
    if (number > boardPorts) addFirstRootPort(number, args);
    return place;
  }
  if (guest.windowsVersion === 7) return { bus: 'pcie.0', addr: hex(windows7Slots[index] ?? 0) };
  if (number > boardPorts) {
    const first = number - ((number - boardPorts - 1) % functionsOfSlot);
    // Without a first function, guests look for no other ones in a slot.
    if (first !== number && !hasExpressDevice(guest, first - 1, index)) addFurtherPort(guest, first, args);
    addFurtherPort(guest, number, args);
  }
  return place;
}

const functionsOfSlot = 8;

/** Ports 5 to 12 are the functions of one slot, the others those of the next. */
function addFurtherPort(guest: Guest, number: number, args: Arguments): void {
  const position = number - boardPorts - 1;
  const slot = hex(0x10 + Math.floor(position / functionsOfSlot));
  addRootPort(guest, number, `${slot}.0x${position % functionsOfSlot}`, args);
}

/** Whether one of the devices from hostpci<first> up to before hostpci<end> has brought its port already. */
const hasExpressDevice = ({ config }: Guest, first: number, end: number): boolean =>
  qemuHostpciKeys.slice(first, end).some((key) => optionOf(config, key, hostpciFields)?.pcie);

/** Further ports of hardware version 1: a slot for each. */
function addFirstRootPort(number: number, args: Arguments): void {
  args.device('pcie-root-port', {
    id: `ich9-pcie-port-${number}`,
    bus: 'pcie.0',
    addr: hex(0x10 + number - boardPorts - 1),
    port: number,
    chassis: number,
  });
}
