/**
 * Prepares host devices for passthrough to a VM. Covers PCI functions bound to vfio-pci, mediated devices and
 * mapped USB devices.
 */

import { chownSync, readlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { qemuHostpciKeys, qemuUsbKeys } from '@ryokan/api/schema/qemu-config.ts';
import { hostpciFields, type QemuHostpci, usbFields } from '@ryokan/api/schema/qemu-options.ts';
import { type AnyText, joinTexts, msg } from '@ryokan/api/text.ts';
import {
  groupMembers,
  mediatedTypes,
  pciDevice,
  pciFunctions,
  virtualFunctions,
} from '../../../host/hardware/pci.ts';
import {
  assertIommuGroupAvailable,
  bindToVfio,
  createMediatedDevice,
  mediatedUuid,
  type PciHost,
  realPciHost,
  requireMediatedType,
  requirePassthroughDevice,
  vfioDriver,
} from '../../../host/hardware/pci-binding.ts';
import { guestLockName } from '../../../tasks/locks.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { pciEntries, pciProblems, requireMapping, usbEntries, usbProblems } from '../../core/mappings.ts';
import type { QemuHost, ResolvedPci } from '../command-line/host-input.ts';
import { optionOf } from '../config.ts';
import { isRunning } from '../lifecycle/process.ts';
import { type GrantAccess, grantAccessTo, grantUsbAccess } from './device-ownership.ts';
import { hostUses } from './pci-host-use.ts';
import { releasePci, reservedPci, reservePci, vmidsWithPciReservation } from './pci-reservation.ts';
import { withPciLock } from './resource-locks.ts';
import type { VmStartContext } from './start-context.ts';

/**
 * Resolves the `hostpciN` keys to devices on this node and takes them over for the VM. Runs during VM start.
 */
export async function hostPci(
  start: VmStartContext,
  host: PciHost = realPciHost,
): Promise<Partial<QemuHost>> {
  const found = await reservePciDevices(start, host);
  if (found.length === 0) return {};
  const resolved: Record<string, ResolvedPci> = {};
  for (const selection of found) resolved[selection.key] = await claimPciDevice(start, selection, host);
  return { pciDevices: resolved, locksMemory: true };
}

/** Selects and reserves the VM's devices atomically. No device is taken from its driver unless all are usable. */
export async function reservePciDevices(start: VmStartContext, host: PciHost): Promise<Chosen[]> {
  const wanted = qemuHostpciKeys.flatMap((key, index) => {
    const device = optionOf(start.config, key, hostpciFields);
    return device ? [{ key, index, device }] : [];
  });
  if (wanted.length === 0) return [];
  const { services, vmid, context } = start;
  const reserve = async () => {
    const taken = takenByOthers(start, host);
    const chosen: Chosen[] = [];
    for (const { key, index, device } of wanted) {
      const addresses = await selectPciFunctions(start, key, device, taken, host);
      // Creating a mediated device is what reserves it.
      const mdevPath =
        device.mdev && createMediatedDevice(addresses[0] ?? '', device.mdev, mediatedUuid(vmid, index), host);
      chosen.push({ key, device, addresses, mdevPath });
    }
    const reservation = Object.fromEntries(chosen.flatMap((selection) => reservationOf(selection, host)));
    const passed = new Set(Object.keys(reservation));
    for (const address of passed)
      assertIommuGroupAvailable(requirePassthroughDevice(address, host).iommuGroup, passed, host);
    reservePci(services.paths, vmid, reservation);
    return chosen;
  };
  return withPciLock(services, reserve, context.signal);
}

/**
 * Returns the PCI functions that other VMs have reserved, mapped to their VMIDs. This includes the rest of each
 * IOMMU group, because only one process can open a group.
 */
function takenByOthers(
  { services: { paths, locks }, vmid }: VmStartContext,
  host: PciHost,
): Map<string, number> {
  const taken = new Map<string, number>();
  for (const other of vmidsWithPciReservation(paths)) {
    if (other === vmid) continue;
    // A starting VM has no process yet. It holds its lock until it has one, so the lock is checked first.
    if (locks.holder(guestLockName('qemu', other)) === undefined && !isRunning(paths, other)) {
      // The cleanup of that VM is still due, and would otherwise take the device from its next user.
      releasePci(paths, other, host);
      continue;
    }
    for (const address of Object.keys(reservedPci(paths, other))) {
      const group = pciDevice(address, host.sys)?.iommuGroup;
      for (const member of [address, ...(group === undefined ? [] : groupMembers(group, host.sys))])
        taken.set(member, other);
    }
  }
  return taken;
}

/**
 * Returns each PCI function with the host driver to rebind when the function is released. Returns nothing for
 * a mediated device, because the parent device stays bound to its driver.
 */
function reservationOf({ device, addresses }: Chosen, host: PciHost): [string, string | null][] {
  if (device.mdev !== undefined) return [];
  return addresses.map((address) => {
    const driver = device.driver === 'keep' ? undefined : pciDevice(address, host.sys)?.driver;
    return [address, driver === undefined || driver === vfioDriver ? null : driver];
  });
}

/**
 * Returns the full addresses of the PCI functions for one config key. If a mapping lists several devices, the
 * first free one is used.
 */
async function selectPciFunctions(
  { services, vmid }: VmStartContext,
  key: string,
  device: QemuHostpci,
  taken: Map<string, number>,
  host: PciHost,
): Promise<string[]> {
  const { candidates, problems } = pciCandidates(services, device, host);
  for (const addresses of candidates) {
    const problem = await whyUnavailable(services, device, addresses, taken, host);
    if (problem === undefined) {
      if (device.mdev === undefined) for (const address of addresses) taken.set(address, vmid);
      return addresses;
    }
    problems.push(problem);
  }
  const what =
    device.mapping === undefined ? (device.host ?? '') : msg`[mapping.named] mapping '${device.mapping}'`;
  throw new RyokanError(
    'failed',
    msg`[qemu.pciUnusable] ${key}: ${what} cannot be used: ${joinTexts(problems, '; ')}`,
    {
      context: { key },
    },
  );
}

/** Returns the reason why the PCI functions cannot be taken at present, if there is one. */
async function whyUnavailable(
  { paths }: GuestServices,
  device: QemuHostpci,
  addresses: readonly string[],
  taken: ReadonlyMap<string, number>,
  host: PciHost,
): Promise<AnyText | undefined> {
  const [first] = addresses;
  if (first === undefined) return msg`[mapping.noPciAt] no PCI device at ${device.host ?? ''}`;
  const unbinds = device.mdev === undefined && device.driver !== 'keep';
  const rebound = unbinds
    ? addresses.filter((address) => pciDevice(address, host.sys)?.driver !== vfioDriver)
    : [];
  // Unbinding a physical function removes its virtual functions.
  const removed = rebound.flatMap((address) => virtualFunctions(address, host.sys));
  const used = [...addresses, ...removed].find((address) => taken.has(address));
  if (used !== undefined) return msg`[mapping.pciInUse] ${used} is in use by VM ${taken.get(used) ?? ''}`;
  if (mediatedTypes(first, host.sys).some(({ type, available }) => type === device.mdev && available === 0))
    return msg`[pci.mediatedExhausted] ${first} has no free mediated device of type '${device.mdev ?? ''}'`;
  if (device.force) return undefined;
  for (const address of [...rebound, ...removed]) {
    // A missing IOMMU is reported first, because force=1 would not help then.
    requirePassthroughDevice(address, host);
    const uses = await hostUses(paths, address, host.sys);
    if (uses.length > 0)
      return msg`[pci.usedByNode] ${address} is in use by the node (${joinTexts(uses, ', ')}). Release it first, or add force=1 to the option to take it anyway, which can cause data loss`;
  }
  return undefined;
}

/**
 * Returns the alternatives that this node has for one config key, each as the addresses of its PCI functions, and
 * the reasons why the other entries of a mapping are unusable. Changes nothing.
 */
export function pciCandidates(
  { store, settings }: Pick<GuestServices, 'settings' | 'store'>,
  device: QemuHostpci,
  host: PciHost,
): { candidates: string[][]; problems: AnyText[] } {
  if (device.mapping === undefined)
    return { candidates: [functionsOf(device.host ?? '', host)], problems: [] };
  const entries = pciEntries(requireMapping(store, 'pci', device.mapping), settings.node);
  const candidates: string[][] = [];
  const problems: AnyText[] = [];
  if (entries.length === 0) problems.push(msg`[mapping.noEntry] it has no entry for node ${settings.node}`);
  for (const entry of entries) {
    const addresses = functionsOf(entry.path, host);
    const mismatches = pciProblems(entry, host.sys);
    const found = mismatches.length > 0 ? mismatches : passthroughProblems(device, addresses, host);
    if (found.length === 0) candidates.push(addresses);
    else problems.push(...found);
  }
  return { candidates, problems };
}

function passthroughProblems({ mdev }: QemuHostpci, addresses: readonly string[], host: PciHost): AnyText[] {
  try {
    if (mdev !== undefined) requireMediatedType(addresses[0] ?? '', mdev, host);
    else for (const address of addresses) requirePassthroughDevice(address, host);
    return [];
  } catch (error) {
    if (!(error instanceof RyokanError)) throw error;
    return [textOf(error)];
  }
}

const functionsOf = (text: string, host: PciHost): string[] =>
  text.split(';').flatMap((address) => pciFunctions(address, host.sys));

interface Chosen {
  readonly key: string;
  readonly mdevPath: string | undefined;
  readonly device: QemuHostpci;
  readonly addresses: readonly string[];
}

const vfioContainer = '/dev/vfio/vfio';

async function claimPciDevice(
  { user }: VmStartContext,
  { device, addresses, mdevPath }: Chosen,
  host: PciHost,
): Promise<ResolvedPci> {
  if (mdevPath !== undefined) {
    const group = grantVfioGroupAccess(basename(readlinkSync(join(mdevPath, 'iommu_group'))), user.uid);
    return { functions: [], mdevPath, deviceFiles: [vfioContainer, group] };
  }
  if (device.driver !== 'keep') for (const address of addresses) await bindToVfio(address, host);
  const groups = addresses.map((address) =>
    grantVfioGroupAccess(String(requirePassthroughDevice(address, host).iommuGroup), user.uid),
  );
  return { functions: addresses, deviceFiles: [vfioContainer, ...groups] };
}

/** Changes the owner of the VFIO group device so that the unprivileged QEMU process can open it. Returns its path. */
function grantVfioGroupAccess(group: string, uid: number): string {
  const path = join('/dev/vfio', group);
  try {
    chownSync(path, uid, -1);
    return path;
  } catch (cause) {
    throw new RyokanError(
      'failed',
      msg`[qemu.deviceNotOpened] failed to give the guest access to '${path}': ${textOf(cause)}`,
      { cause },
    );
  }
}

/**
 * Resolves the USB devices in the config, whether given directly or through a mapping, and grants QEMU access
 * to them. Runs during VM start.
 */
export function hostUsb(
  { services, config, user, context }: VmStartContext,
  grantAccess: GrantAccess = grantAccessTo(user.uid),
  sys = '/sys',
): Partial<QemuHost> {
  const usbMappings: Record<string, string> = {};
  for (const key of qemuUsbKeys) {
    const usb = optionOf(config, key, usbFields);
    if (usb?.mapping !== undefined) usbMappings[key] = mappedUsb(services, key, usb.mapping, sys);
    const device = usbMappings[key] ?? usb?.host;
    if (device === undefined || device.toLowerCase() === 'spice') continue;
    if (!grantUsbAccess(key, device, grantAccess, sys))
      context.log(
        msg`[qemu.usbMissing] ${key}: ${device} is not connected to the node; the guest gets it once it is plugged in`,
      );
  }
  return Object.keys(usbMappings).length === 0 ? {} : { usbMappings };
}

/** Resolves a USB mapping to a device on this node. */
export function mappedUsb(
  { settings, store }: Pick<GuestServices, 'settings' | 'store'>,
  key: string,
  mapping: string,
  sys = '/sys',
): string {
  const entries = usbEntries(requireMapping(store, 'usb', mapping), settings.node);
  const usable = entries.find((entry) => usbProblems(entry, sys).length === 0);
  if (usable) return usable.path ?? usable.id;
  const problems = entries.flatMap((entry) => usbProblems(entry, sys));
  const why =
    problems.length === 0
      ? msg`[mapping.noEntry] it has no entry for node ${settings.node}`
      : joinTexts(problems, '; ');
  throw new RyokanError(
    'failed',
    msg`[qemu.mappingUnusable] ${key}: mapping '${mapping}' cannot be used: ${why}`,
    {
      context: { key },
    },
  );
}
