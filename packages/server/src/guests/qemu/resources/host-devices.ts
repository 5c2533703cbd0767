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
import { pciDevice, pciFunctions } from '../../../host/hardware/pci.ts';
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
import type { GuestServices } from '../../core/guest-services.ts';
import { pciEntries, pciProblems, requireMapping, usbEntries, usbProblems } from '../../core/mappings.ts';
import { invalidConfigError } from '../command-line/context.ts';
import type { QemuHost, ResolvedPci } from '../command-line/host-input.ts';
import { optionOf } from '../config.ts';
import { runningVms } from '../lifecycle/process.ts';
import type { VmStartContext } from '../lifecycle/start-host.ts';
import { type GrantAccess, grantAccessTo, grantUsbAccess } from './device-ownership.ts';
import { reservedPci, reservePci } from './pci-reservation.ts';

/** Lock that serializes device selection across concurrent VM starts. */
const pciSelectionLock = 'pci-devices';

/**
 * Resolves the `hostpciN` keys to devices on this node and takes them over for the VM. Runs during VM start.
 */
export async function hostPci(
  start: VmStartContext,
  host: PciHost = realPciHost,
): Promise<Partial<QemuHost>> {
  const wanted = qemuHostpciKeys.flatMap((key, index) => {
    const device = optionOf(start.config, key, hostpciFields);
    return device ? [{ key, index, device }] : [];
  });
  if (wanted.length === 0) return {};
  const { services, vmid } = start;
  const found = await services.locks.with(pciSelectionLock, async () => {
    const taken = takenByOthers(start);
    const chosen = wanted.map((request) => ({
      ...request,
      addresses: selectPciFunctions(start, request.key, request.device, taken, host),
    }));
    reservePci(
      services.paths,
      vmid,
      Object.fromEntries(chosen.flatMap((selection) => reservationOf(selection, host))),
    );
    return chosen;
  });
  const passed = new Set(found.flatMap(({ addresses }) => addresses));
  const resolved: Record<string, ResolvedPci> = {};
  for (const selection of found)
    resolved[selection.key] = await claimPciDevice(start, selection, passed, host);
  return { pciDevices: resolved, locksMemory: true };
}

/** Returns the PCI functions reserved by other running VMs, mapped to their VMIDs. */
function takenByOthers({ services, vmid }: VmStartContext): Map<string, number> {
  const taken = new Map<string, number>();
  for (const other of runningVms(services.paths)) {
    if (other === vmid) continue;
    for (const address of Object.keys(reservedPci(services.paths, other))) taken.set(address, other);
  }
  return taken;
}

/**
 * Returns each PCI function with the host driver to rebind when the function is released. Returns nothing for
 * a mediated device, because the parent device stays bound to its driver.
 */
function reservationOf(
  { device, addresses }: Omit<Chosen, 'index'>,
  host: PciHost,
): [string, string | null][] {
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
function selectPciFunctions(
  { services, vmid }: VmStartContext,
  key: string,
  device: QemuHostpci,
  taken: Map<string, number>,
  host: PciHost,
): string[] {
  const { candidates, problems } = pciCandidates(services, device, host);
  for (const addresses of candidates) {
    const used = addresses.find((address) => taken.has(address));
    if (addresses.length > 0 && used === undefined) {
      if (device.mdev === undefined) for (const address of addresses) taken.set(address, vmid);
      return addresses;
    }
    problems.push(
      used === undefined
        ? msg('mapping.noPciAt')`no PCI device at ${device.host ?? ''}`
        : msg('mapping.pciInUse')`${used} is in use by VM ${taken.get(used) ?? ''}`,
    );
  }
  const what =
    device.mapping === undefined ? (device.host ?? '') : msg('mapping.named')`mapping '${device.mapping}'`;
  throw new RyokanError(
    'failed',
    msg('qemu.pciUnusable')`${key}: ${what} cannot be used: ${joinTexts(problems, '; ')}`,
    {
      context: { key },
    },
  );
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
  if (entries.length === 0) problems.push(msg('mapping.noEntry')`it has no entry for node ${settings.node}`);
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
  readonly index: number;
  readonly device: QemuHostpci;
  readonly addresses: readonly string[];
}

async function claimPciDevice(
  { vmid, user }: VmStartContext,
  { key, index, device, addresses }: Chosen,
  passed: ReadonlySet<string>,
  host: PciHost,
): Promise<ResolvedPci> {
  if (device.mdev !== undefined) {
    const [parent] = addresses;
    if (parent === undefined) throw invalidConfigError(key, 'mdev needs a device');
    const mdevPath = createMediatedDevice(parent, device.mdev, mediatedUuid(vmid, index), host);
    grantVfioGroupAccess(basename(readlinkSync(join(mdevPath, 'iommu_group'))), user.uid);
    return { functions: [], mdevPath };
  }
  const groups = new Set<number>();
  for (const address of addresses) {
    groups.add(requirePassthroughDevice(address, host).iommuGroup);
    if (device.driver === 'keep') continue;
    await bindToVfio(address, host);
  }
  for (const group of groups) {
    assertIommuGroupAvailable(group, passed, host);
    grantVfioGroupAccess(String(group), user.uid);
  }
  return { functions: addresses };
}

/** Changes the owner of the VFIO group device so that the unprivileged QEMU process can open it. */
function grantVfioGroupAccess(group: string, uid: number): void {
  const path = join('/dev/vfio', group);
  try {
    chownSync(path, uid, -1);
  } catch (cause) {
    throw new RyokanError(
      'failed',
      msg('qemu.deviceNotOpened')`failed to give the guest access to '${path}': ${textOf(cause)}`,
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
        msg(
          'qemu.usbMissing',
        )`${key}: ${device} is not connected to the node; the guest gets it once it is plugged in`,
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
      ? msg('mapping.noEntry')`it has no entry for node ${settings.node}`
      : joinTexts(problems, '; ');
  throw new RyokanError(
    'failed',
    msg('qemu.mappingUnusable')`${key}: mapping '${mapping}' cannot be used: ${why}`,
    {
      context: { key },
    },
  );
}
