/** Maps the controllers, disks and CD drives of an OVF descriptor to VM bus slots. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { isDiskImageName, isPlainFileName } from '@ryokan/api/schema/volume-id.ts';
import { uefiBootsFrom } from '@ryokan/api/start-obstacles.ts';
import { msg } from '@ryokan/api/text.ts';
import { isRawDiskName } from '../storage/images/untrusted-image.ts';
import type { BootNeeds } from '../storage/sources/import/boot-sectors.ts';
import { enterpriseLinuxVersion } from './os-types.ts';
import { itemType, type OvfDisk, type OvfItem, type OvfMachine } from './ovf.ts';
import type { RecognizedDisk } from './recognized.ts';
import type { Warnings } from './warnings.ts';

type Bus = 'ide' | 'sata' | 'scsi' | 'virtio';

/** Number of slots on each bus. */
export const slotCounts: Readonly<Record<Bus, number>> = { ide: 4, sata: 6, scsi: 31, virtio: 16 };

interface Controller {
  readonly bus: Bus;
  /** Slot of the controller's first device. For example, the second IDE channel starts at ide2. */
  readonly base: number;
  /** Value of `scsihw`. SCSI only. */
  readonly scsihw?: string;
}

/** Every firmware and current operating system has a driver for this controller. */
const sata: Controller = { bus: 'sata', base: 0 };

export interface PlacedDrives {
  readonly config: Readonly<Record<string, string>>;
  readonly disks: Readonly<Record<string, RecognizedDisk>>;
}

export function placeDrives(
  machine: OvfMachine,
  { efi, windows }: BootNeeds,
  warnings: Warnings,
): PlacedDrives {
  const controllers = controllersOf(machine.items, windows, warnings);
  const scsihw = scsiModel(machine, controllers);
  // QEMU's LSI and MegaRAID controllers are not the models that VMware emulates, so Windows does not boot from them.
  // Red Hat's family has had no driver for that LSI controller since version 7.
  const lacksDriver = windows || (enterpriseLinuxVersion(machine.os) ?? 0) >= 7;
  const needsSata = efi ? !uefiBootsFrom(scsihw) : lacksDriver && ['lsi', 'megasas'].includes(scsihw);
  let movedToSata = false;
  const taken = new Set<string>();
  const disks: Record<string, RecognizedDisk> = {};
  const config: Record<string, string> = {};
  for (const item of sortedDrives(machine.items)) {
    const original = controllers.get(item.parent ?? '') ?? controllerByInterface(machine, item);
    const controller = needsSata && original.bus === 'scsi' ? sata : original;
    if (controller !== original) movedToSata = true;
    if (item.type === itemType.disk) {
      const disk = diskOf(machine, item, warnings);
      if (disk) disks[assignSlot(controller, item, taken)] = disk;
      continue;
    }
    const key = assignSlot(controller, item, taken);
    config[key] = 'none,media=cdrom';
    const image = imageOf(machine, item);
    if (image !== undefined) warnings.add('cdrom-image-ignored', key, image);
  }
  const usesScsi = [...Object.keys(disks), ...Object.keys(config)].some((key) => key.startsWith('scsi'));
  if (usesScsi) config.scsihw = scsihw;
  if (movedToSata && efi) warnings.add('ovmf-with-lsi-unsupported', 'scsihw', scsihw);
  else if (movedToSata) warnings.add('device-replaced', 'scsihw', `${scsihw} → SATA`);
  if (Object.keys(disks).length === 0) warnings.add('no-disks');
  const boot = bootOrder(disks, config);
  return { config: { ...config, ...(boot ? { boot } : {}) }, disks };
}

function controllersOf(
  items: readonly OvfItem[],
  windows: boolean,
  warnings: Warnings,
): Map<string, Controller> {
  const controllers = new Map<string, Controller>();
  let ideChannels = 0;
  for (const item of items) {
    const controller = controllerOf(item, ideChannels, windows, warnings);
    if (!controller) continue;
    if (controller.bus === 'ide') ideChannels++;
    controllers.set(item.id, controller);
  }
  return controllers;
}

function controllerOf(
  item: OvfItem,
  ideChannels: number,
  windows: boolean,
  warnings: Warnings,
): Controller | undefined {
  const kind = item.subType.toLowerCase();
  if (item.type === itemType.ideController) {
    // The address identifies the channel. Some tools omit it, so fall back to the order of the controllers.
    const channel = item.address === '0' || item.address === '1' ? Number(item.address) : ideChannels;
    return { bus: 'ide', base: Math.min(channel, 1) * 2 };
  }
  if (item.type === itemType.scsiController) {
    return { bus: 'scsi', base: 0, scsihw: scsiModelOf(item, warnings) };
  }
  if (item.type !== itemType.otherStorage) return undefined;
  if (/ahci|sata/.test(kind)) return sata;
  if (/virtio-?scsi/.test(kind)) return { bus: 'scsi', base: 0, scsihw: 'virtio-scsi-single' };
  if (/virtio/.test(kind)) return { bus: 'virtio', base: 0 };
  if (!/nvme/.test(kind)) return undefined;
  if (windows) {
    warnings.add('device-replaced', item.name, 'NVMe → SATA');
    return sata;
  }
  warnings.add('nvme-unsupported', item.name, 'scsi');
  return { bus: 'scsi', base: 0, scsihw: 'virtio-scsi-single' };
}

function scsiModelOf({ subType, name }: OvfItem, warnings: Warnings): string {
  const kind = subType.toLowerCase();
  if (kind === 'lsilogic' || kind === '') return 'lsi';
  if (/lsilogic-?sas|lsisas/.test(kind)) return 'megasas';
  if (/virtualscsi|pvscsi/.test(kind)) return 'pvscsi';
  if (/virtio/.test(kind)) return 'virtio-scsi-single';
  warnings.add('device-replaced', name, `${subType} → lsi`);
  return 'lsi';
}

/**
 * Derives the controller from the disk's `interface` attribute, because oVirt descriptors have no disk
 * controllers.
 */
function controllerByInterface(machine: OvfMachine, item: OvfItem): Controller {
  const bus = resolveHostResource(machine, item).disk?.interface?.toLowerCase();
  if (bus === 'virtio' || bus === 'ide' || bus === 'sata') return { bus, base: 0 };
  return { bus: 'scsi', base: 0, ...(bus === 'virtio_scsi' ? { scsihw: 'virtio-scsi-single' } : {}) };
}

/** Returns the model of the first SCSI controller that has a drive, because a VM supports only one model. */
function scsiModel(machine: OvfMachine, controllers: ReadonlyMap<string, Controller>): string {
  for (const item of sortedDrives(machine.items)) {
    const model = (controllers.get(item.parent ?? '') ?? controllerByInterface(machine, item)).scsihw;
    if (model !== undefined) return model;
  }
  return 'lsi';
}

/** Returns the disks and CD drives sorted by controller and slot, so that the first disk remains first. */
function sortedDrives(items: readonly OvfItem[]): OvfItem[] {
  const isDrive = ({ type }: OvfItem) =>
    type === itemType.disk || type === itemType.cdDrive || type === itemType.dvdDrive;
  const order = items.map((item) => item.id);
  return items
    .filter(isDrive)
    .sort(
      (a, b) =>
        order.indexOf(a.parent ?? '') - order.indexOf(b.parent ?? '') ||
        (a.addressOnParent ?? 0) - (b.addressOnParent ?? 0),
    );
}

/**
 * Assigns a slot to a drive: its original slot if free, otherwise the next free one. Falls back to SCSI and
 * then SATA if the bus is full.
 */
function assignSlot({ bus, base }: Controller, item: OvfItem, taken: Set<string>): string {
  const wanted = bus === 'scsi' || bus === 'virtio' ? 0 : base + (item.addressOnParent ?? 0);
  const candidates = [
    ...Array.from({ length: slotCounts[bus] }, (_, index) => `${bus}${(wanted + index) % slotCounts[bus]}`),
    ...Array.from({ length: slotCounts.scsi }, (_, index) => `scsi${index}`),
    ...Array.from({ length: slotCounts.sata }, (_, index) => `sata${index}`),
  ];
  const key = candidates.find((candidate) => !taken.has(candidate));
  if (key === undefined)
    throw new RyokanError(
      'unsupported',
      msg`[import.tooManyDrives] the VM has more than ${taken.size} drives. Export it with fewer, and import the other disks separately`,
    );
  taken.add(key);
  return key;
}

/**
 * Resolves an item's host resource. Accepts `ovf:/disk/vmdisk1` and `ovf:/file/file1`, with or without the
 * scheme and leading slash, and oVirt's `<group>/<disk>`.
 */
function resolveHostResource(machine: OvfMachine, item: OvfItem): { disk?: OvfDisk; href?: string } {
  const resource = item.hostResource ?? '';
  const [, kind, id = ''] = /^(?:ovf:)?\/{0,2}(disk|file)\/(.+)$/.exec(resource) ?? [];
  if (kind === undefined) {
    const disk = machine.disks.get(resource.replace(/^.*\//, ''));
    return disk ? { disk } : {};
  }
  if (kind === 'disk') {
    const disk = machine.disks.get(id);
    return disk ? { disk } : {};
  }
  const file = kind === 'file' ? machine.files.get(id) : undefined;
  return file ? { disk: { id, file, hasParent: false }, href: file.href } : {};
}

function imageOf(machine: OvfMachine, item: OvfItem): string | undefined {
  return resolveHostResource(machine, item).href;
}

function diskOf(machine: OvfMachine, item: OvfItem, warnings: Warnings): RecognizedDisk | undefined {
  const { disk } = resolveHostResource(machine, item);
  const name = item.name || item.id;
  if (!disk) {
    warnings.add('disk-missing', name, item.hostResource);
    return undefined;
  }
  const size = disk.capacity === undefined ? {} : { size: disk.capacity };
  if (!disk.file) {
    if (disk.capacity) return size;
    warnings.add('disk-missing', name, disk.id);
    return undefined;
  }
  const file = fileName(disk.file.href);
  // The content of a raw file is never probed, so its compression would go unnoticed.
  const hidesCompression = disk.file.compressed && isRawDiskName(file ?? '');
  const isReadable = !disk.hasParent && !hidesCompression && !disk.file.chunked;
  // If the name has no extension, the format is detected from the file contents.
  if (!isReadable || file === undefined || (file.includes('.') && !isDiskImageName(file))) {
    warnings.add('disk-unsupported', name, disk.file.href);
    return undefined;
  }
  return { file, ...size };
}

/**
 * Returns the base name of a relative file reference, or undefined for other references such as remote URLs.
 * Subdirectories are ignored, as they are in an OVA.
 */
function fileName(href: string): string | undefined {
  const name = decodedName(href.replace(/^\.\//, ''));
  const parts = name.split('/');
  return parts.every(isPlainFileName) ? parts.at(-1) : undefined;
}

/**
 * URL-decodes a file reference. Some tools write names without encoding them, so invalid input is returned
 * unchanged.
 */
function decodedName(href: string): string {
  try {
    return decodeURIComponent(href);
  } catch {
    return href;
  }
}

function bootOrder(
  disks: Readonly<Record<string, RecognizedDisk>>,
  config: Readonly<Record<string, string>>,
): string | undefined {
  const first = Object.keys(disks)[0];
  const cdrom = Object.keys(config).find((key) => config[key]?.endsWith('media=cdrom'));
  const order = [first, cdrom].filter((key) => key !== undefined);
  return order.length > 0 ? `order=${order.join(';')}` : undefined;
}
