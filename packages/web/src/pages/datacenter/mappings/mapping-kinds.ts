/**
 * Defines the three kinds of resource mappings: their API methods, and how their per-node entries are
 * serialized and displayed.
 */

import type { ResultOf } from '@ryokan/api/method.ts';
import { dirMappings, pciMappings, usbMappings } from '@ryokan/api/methods/cluster/cluster-mapping.ts';
import type { hardwarePci, hardwareUsb } from '@ryokan/api/methods/node/node-hardware.ts';
import { dirMapFields, pciMapFields, usbMapFields } from '@ryokan/api/schema/mapping.ts';
import { formatPropertyString, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import type { TObject } from '@ryokan/api/schema/types.ts';
import { textIn } from '@ryokan/api/text.ts';
import type { PlainKey } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';

export type MappingKind = 'pci' | 'usb' | 'dir';

export const mappingKinds = {
  pci: { methods: pciMappings, fields: pciMapFields, label: 'hardware.pci' },
  usb: { methods: usbMappings, fields: usbMapFields, label: 'hardware.usb' },
  dir: { methods: dirMappings, fields: dirMapFields, label: 'hardware.directory' },
} as const satisfies Record<MappingKind, { methods: object; fields: TObject; label: PlainKey }>;

export const mappingLists = Object.values(mappingKinds).map(({ methods }) => methods.list);

export interface MappingRow {
  readonly kind: MappingKind;
  readonly id: string;
  readonly description: string;
  /** Entries as property strings. A node can have more than one entry. */
  readonly map: readonly string[];
  readonly mdev: boolean;
  readonly digest: string | undefined;
  /** Problems found with the mapping on the node given as `check-node`. */
  readonly problems: readonly string[];
}

type ListedMapping = ResultOf<typeof pciMappings.list>[number] & {
  readonly error?: ResultOf<typeof usbMappings.list>[number]['error'];
};

export function mappingRow(kind: MappingKind, mapping: ListedMapping): MappingRow {
  const { id, map, digest } = mapping;
  const problems = (mapping.checks ?? mapping.error ?? []).map((check) =>
    localized(textIn(check, 'message') ?? ''),
  );
  return {
    kind,
    id,
    description: mapping.description ?? '',
    map,
    mdev: mapping.mdev === 1,
    digest,
    problems,
  };
}

/**
 * Formats an entry for display, as in `pve1: 0000:01:00.0 (8086:1521)`. Returns the text unchanged if it does
 * not match the schema.
 */
export function entryText(kind: MappingKind, text: string): string {
  const fields = readPropertyString(mappingKinds[kind].fields, text).value as
    | { readonly node: string; readonly path?: string; readonly id?: string }
    | undefined;
  if (!fields) return text;
  const { node, path, id } = fields;
  return `${node}: ${path && id ? `${path} (${id})` : (path ?? id)}`;
}

/** Strips the `0x` prefix from a sysfs ID, so that `0x8086` becomes `8086`. */
const stripHexPrefix = (id: string | undefined) => (id ?? '').replace(/^0x/, '');

type PciDevice = ResultOf<typeof hardwarePci>[number];

/**
 * Builds the entry for a PCI device. It includes the device IDs and the IOMMU group, so that the wrong device
 * is not passed through if PCI addresses change.
 */
export function pciEntry(node: string, device: PciDevice): string {
  const subsystem = `${stripHexPrefix(device.subsystem_vendor)}:${stripHexPrefix(device.subsystem_device)}`;
  return formatPropertyString(pciMapFields, {
    node,
    path: device.id,
    id: `${stripHexPrefix(device.vendor)}:${stripHexPrefix(device.device)}`,
    ...(/^\w{4}:\w{4}$/.test(subsystem) ? { 'subsystem-id': subsystem } : {}),
    ...(device.iommugroup !== undefined && device.iommugroup >= 0 ? { iommugroup: device.iommugroup } : {}),
  });
}

type UsbDevice = ResultOf<typeof hardwareUsb>[number];

/**
 * Builds the entry for a USB device. If `port` is true, the entry only matches on the port that the device is
 * currently plugged into.
 */
export function usbEntry(node: string, device: UsbDevice, port: boolean): string {
  return formatPropertyString(usbMapFields, {
    node,
    id: `${device.vendid}:${device.prodid}`,
    ...(port ? { path: usbPort(device) } : {}),
  });
}

export const usbPort = (device: UsbDevice): string => `${device.busnum}-${device.usbpath ?? device.port}`;

export function dirEntry(node: string, path: string): string {
  return formatPropertyString(dirMapFields, { node, path });
}
