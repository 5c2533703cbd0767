/**
 * Reads PCI devices from sysfs (see Documentation/ABI/testing/sysfs-bus-pci and vfio-mediated-device). Tests
 * pass a different sysfs root as `sys`.
 */

import { existsSync, readlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { readDirOrEmpty, readTextIfPresent } from '../files.ts';

export interface PciDevice {
  /** Full PCI address, such as `0000:01:00.0`. */
  readonly address: string;
  /** The class and IDs are hexadecimal strings with a 0x prefix, as in sysfs. */
  readonly class: string;
  readonly vendor: string;
  readonly device: string;
  readonly subsystemVendor?: string;
  readonly subsystemDevice?: string;
  /** Undefined if the IOMMU is disabled. */
  readonly iommuGroup?: number;
  readonly mediated: boolean;
  /** Name of the bound driver. */
  readonly driver?: string;
}

export interface MediatedType {
  readonly type: string;
  readonly available: number;
  readonly description: string;
  readonly name?: string;
}

const defaultSys = '/sys';

export function pciDevices(sys = defaultSys): PciDevice[] {
  return readDirOrEmpty(join(sys, 'bus/pci/devices'))
    .sort()
    .map((address) => pciDevice(address, sys))
    .filter((device) => device !== undefined);
}

/** Returns the device with the given full address, or undefined if it does not exist. */
export function pciDevice(address: string, sys = defaultSys): PciDevice | undefined {
  const folder = deviceFolder(address, sys);
  const read = (name: string) => readTextIfPresent(join(folder, name))?.trim();
  const [cls, vendor, device] = [read('class'), read('vendor'), read('device')];
  if (!cls || !vendor || !device) return undefined;
  const group = linkTargetName(join(folder, 'iommu_group'));
  const driver = linkTargetName(join(folder, 'driver'));
  const subsystemVendor = read('subsystem_vendor');
  const subsystemDevice = read('subsystem_device');
  return {
    address,
    class: cls,
    vendor,
    device,
    ...(subsystemVendor === undefined ? {} : { subsystemVendor }),
    ...(subsystemDevice === undefined ? {} : { subsystemDevice }),
    ...(group === undefined ? {} : { iommuGroup: Number(group) }),
    mediated: existsSync(join(folder, 'mdev_supported_types')),
    ...(driver === undefined ? {} : { driver }),
  };
}

/** Adds the default PCI domain if it is missing, so `01:00.0` becomes `0000:01:00.0`. */
export function fullAddress(address: string): string {
  return /^[0-9a-f]+:[0-9a-f]+:/i.test(address) ? address : `0000:${address}`;
}

/**
 * Expands an address to full function addresses. An address without a function number selects all functions
 * of the device.
 */
export function pciFunctions(address: string, sys = defaultSys): string[] {
  const full = fullAddress(address);
  if (/\.[0-9a-f]$/.test(full)) return [full];
  return readDirOrEmpty(join(sys, 'bus/pci/devices'))
    .filter((name) => name.startsWith(`${full}.`))
    .sort();
}

/** Returns the devices in an IOMMU group, excluding bridges. They can only be passed through together. */
export function groupMembers(group: number, sys = defaultSys): string[] {
  return readDirOrEmpty(join(sys, 'kernel/iommu_groups', String(group), 'devices'))
    .filter((address) => !pciDevice(address, sys)?.class.startsWith('0x06'))
    .sort();
}

/** Returns the addresses of the enabled SR-IOV virtual functions of a device. */
export function virtualFunctions(address: string, sys = defaultSys): string[] {
  const folder = deviceFolder(address, sys);
  return readDirOrEmpty(folder)
    .filter((name) => name.startsWith('virtfn'))
    .flatMap((name) => linkTargetName(join(folder, name)) ?? []);
}

export function mediatedTypes(address: string, sys = defaultSys): MediatedType[] {
  const folder = join(deviceFolder(address, sys), 'mdev_supported_types');
  return readDirOrEmpty(folder).map((type) => {
    const read = (name: string) => readTextIfPresent(join(folder, type, name))?.trim();
    const name = read('name');
    return {
      type,
      available: Number(read('available_instances') ?? 0),
      description: read('description') ?? '',
      ...(name ? { name } : {}),
    };
  });
}

export function deviceFolder(address: string, sys = defaultSys): string {
  return join(sys, 'bus/pci/devices', address);
}

/** Returns the base name of a symlink's target. */
export function linkTargetName(path: string): string | undefined {
  try {
    return basename(readlinkSync(path));
  } catch {
    return undefined;
  }
}

/** Looks up vendor and device names in Debian's pci.ids package, if it is installed. */
export class PciNames {
  private readonly vendors = new Map<string, { name: string; devices: Map<string, string> }>();
  private readonly subsystems = new Map<string, string>();

  constructor(text = readTextIfPresent('/usr/share/misc/pci.ids') ?? '') {
    let vendor: { name: string; devices: Map<string, string> } | undefined;
    for (const line of text.split('\n')) {
      // The vendor list ends where the class list starts.
      if (/^C /.test(line)) break;
      const match = /^(\t{0,2})([0-9a-f]{4})(?: ([0-9a-f]{4}))? {2}(.*)$/.exec(line);
      if (!match) continue;
      const [, indent, id, second, name] = match as unknown as [
        string,
        string,
        string,
        string | undefined,
        string,
      ];
      if (indent === '') {
        vendor = { name, devices: new Map() };
        this.vendors.set(id, vendor);
      } else if (indent === '\t') vendor?.devices.set(id, name);
      else if (second !== undefined) this.subsystems.set(`${id}:${second}`, name);
    }
  }

  vendor(id: string): string | undefined {
    return this.vendors.get(normalizeId(id))?.name;
  }

  device(vendor: string, device: string): string | undefined {
    return this.vendors.get(normalizeId(vendor))?.devices.get(normalizeId(device));
  }

  subsystem(vendor: string, device: string): string | undefined {
    return this.subsystems.get(`${normalizeId(vendor)}:${normalizeId(device)}`);
  }
}

const normalizeId = (id: string): string => id.replace(/^0x/, '').toLowerCase();
