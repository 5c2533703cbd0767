/**
 * Pure functions that convert the `config` and `pending` API responses to the model for the guest pages. The
 * model consists of drives, volumes, and devices with their current and pending values.
 */

import { parsePropertyString, propertyStringFields } from '@ryokan/api/schema/property-string.ts';
import { driveAddress, qemuConfigFields } from '@ryokan/api/schema/qemu-config.ts';
import { type QemuDrive, scsiDriveFields } from '@ryokan/api/schema/qemu-drive.ts';
import { type QemuNet, qemuNetFields } from '@ryokan/api/schema/qemu-net.ts';
import type { TSchema } from '@ryokan/api/schema/types.ts';
import { tryParseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { type TextsByProperty, textIn } from '@ryokan/api/text.ts';
import { localized } from '../../../i18n/messages.ts';

/** Guest config as returned by the API. Values are numbers, strings or property strings. */
export type Config = Readonly<Record<string, unknown>>;

export interface PendingRow {
  readonly key: string;
  readonly value?: string | number | undefined;
  readonly pending?: string | number | undefined;
  readonly delete?: number | undefined;
  readonly reason?: string | undefined;
  readonly texts?: TextsByProperty | undefined;
}

/** A config key with its current value and the value it will have after the next start. */
export interface ConfigEntry {
  readonly key: string;
  /** Undefined when the key exists only as a pending addition. */
  readonly value: string | undefined;
  /** Undefined when nothing is pending. */
  readonly pending: string | undefined;
  /** True if the key will be removed at the next start. */
  readonly removing: boolean;
  /** Localized reason why the change could not be applied to the running guest. */
  readonly reason?: string | undefined;
}

export function entriesOf(rows: readonly PendingRow[]): Map<string, ConfigEntry> {
  const entries = new Map<string, ConfigEntry>();
  for (const row of rows) {
    entries.set(row.key, {
      key: row.key,
      value: row.value === undefined ? undefined : String(row.value),
      pending: row.pending === undefined ? undefined : String(row.pending),
      removing: Boolean(row.delete),
      ...(row.reason === undefined ? {} : { reason: localized(textIn(row, 'reason') ?? '') }),
    });
  }
  return entries;
}

/** Returns the value that a key will have after the next start, or undefined if the key will be unset. */
export function valueAfterRestart(entry: ConfigEntry | undefined): string | undefined {
  if (!entry || entry.removing) return undefined;
  return entry.pending ?? entry.value;
}

export function hasPending(entry: ConfigEntry): boolean {
  return entry.pending !== undefined || entry.removing;
}

/** Parses a drive on any bus. Returns undefined if the text is not a valid drive. */
export function readDrive(key: string, text: string): QemuDrive | undefined {
  const fields =
    propertyStringFields((qemuConfigFields as Record<string, TSchema>)[key] as TSchema) ?? scsiDriveFields;
  try {
    return parsePropertyString(fields as typeof scsiDriveFields, text) as QemuDrive;
  } catch {
    return undefined;
  }
}

export function isCdrom(drive: QemuDrive): boolean {
  return drive.media === 'cdrom';
}

/**
 * Returns true if the drive holds a cloud-init volume, such as `local:100/vm-100-cloudinit.qcow2` or
 * `local:cloudinit`.
 */
export function isCloudInit(drive: QemuDrive): boolean {
  return /(?::|[-/])cloudinit\b/.test(drive.file);
}

export function readNet(text: string): QemuNet | undefined {
  try {
    return parsePropertyString(qemuNetFields, text);
  } catch {
    return undefined;
  }
}

const storageKeys = /^(?:rootfs|(?:ide|sata|scsi|virtio|efidisk|tpmstate|mp|unused)\d+)$/;

export interface GuestVolume {
  readonly key: string;
  readonly volid: string;
  readonly size?: string | undefined;
}

/**
 * Extracts the volume ID and size from a VM or container device, such as
 * `local:100/vm-100-disk-0.qcow2,size=8G`. Returns undefined if the device is not backed by a guest-owned
 * volume.
 */
export function readVolume(text: string): { volid: string; size: string | undefined } | undefined {
  const parts = text.split(',').map((part) => /^(?:(\w+)=)?(.*)$/s.exec(part) ?? []);
  const option = (...names: readonly string[]) => parts.find(([, name = '']) => names.includes(name))?.[2];
  const volid = option('', 'file', 'volume') ?? '';
  // Host directories, host devices and CD-ROM images are not owned by the guest.
  if (volid.startsWith('/') || !volid.includes(':') || option('media') === 'cdrom') return undefined;
  return { volid, size: option('size') };
}

/** Returns false for a volume that is named after another guest, and so is kept when this guest is removed. */
export function isOwnedBy(volid: string, vmid: number): boolean {
  const name = tryParseVolumeName(volid.slice(volid.indexOf(':') + 1));
  return name?.kind !== 'image' || name.vmid === vmid;
}

/** Returns the storage volumes in the guest's config. */
export function volumesOf(config: Config): GuestVolume[] {
  const volumes: GuestVolume[] = [];
  for (const [key, value] of Object.entries(config)) {
    const volume = storageKeys.test(key) && typeof value === 'string' ? readVolume(value) : undefined;
    if (volume) volumes.push({ key, volid: volume.volid, ...(volume.size ? { size: volume.size } : {}) });
  }
  return volumes.sort((a, b) => (a.key < b.key ? -1 : 1));
}

/**
 * Returns the first unused key with the given prefix, such as `scsi2` for `scsi`. Only keys that `fields`
 * defines are considered. Returns undefined if all of them are taken.
 */
export function freeKey(
  family: string,
  taken: ReadonlySet<string>,
  fields: Readonly<Record<string, unknown>> = qemuConfigFields,
): string | undefined {
  for (let index = 0; `${family}${index}` in fields; index++) {
    if (!taken.has(`${family}${index}`)) return `${family}${index}`;
  }
  return undefined;
}

export type DeviceGroup =
  | 'memory'
  | 'processor'
  | 'bios'
  | 'display'
  | 'machine'
  | 'scsihw'
  | 'disk'
  | 'cdrom'
  | 'cloudinit'
  | 'efidisk'
  | 'tpm'
  | 'network'
  | 'serial'
  | 'parallel'
  | 'rng'
  | 'usb'
  | 'pci'
  | 'audio'
  | 'watchdog'
  | 'directory'
  | 'sharedmemory'
  | 'numanode'
  | 'unused'
  | 'other'
  // Containers only:
  | 'swap'
  | 'cpu'
  | 'rootfs'
  | 'mountpoint'
  | 'device'
  | 'netDevice';

const groupPatterns: readonly (readonly [RegExp, DeviceGroup])[] = [
  [/^(memory|balloon|shares|hugepages|keephugepages)$/, 'memory'],
  [/^(cpu|cores|sockets|vcpus|cpulimit|cpuunits|affinity|numa)$/, 'processor'],
  [/^bios$/, 'bios'],
  [/^vga$/, 'display'],
  [/^machine$/, 'machine'],
  [/^scsihw$/, 'scsihw'],
  [/^efidisk0$/, 'efidisk'],
  [/^tpmstate0$/, 'tpm'],
  [/^net\d+$/, 'network'],
  [/^serial\d+$/, 'serial'],
  [/^parallel\d+$/, 'parallel'],
  [/^rng0$/, 'rng'],
  [/^usb\d+$/, 'usb'],
  [/^hostpci\d+$/, 'pci'],
  [/^audio0$/, 'audio'],
  [/^watchdog$/, 'watchdog'],
  [/^virtiofs\d+$/, 'directory'],
  [/^ivshmem$/, 'sharedmemory'],
  [/^numa\d+$/, 'numanode'],
  [/^unused\d+$/, 'unused'],
];

/** Returns the device group of a config key, or undefined if the key is an option rather than hardware. */
export function deviceGroup(key: string, value: string): DeviceGroup | undefined {
  if (driveAddress(key)) {
    const drive = readDrive(key, value);
    if (!drive || !isCdrom(drive)) return 'disk';
    return isCloudInit(drive) ? 'cloudinit' : 'cdrom';
  }
  return groupPatterns.find(([pattern]) => pattern.test(key))?.[1];
}

/**
 * Parses the boot devices from a value such as `order=scsi0;ide2`. Returns undefined if the default order
 * applies.
 */
export function bootOrder(boot: string | undefined): string[] | undefined {
  const match = /(?:^|,)order=([^,]*)/.exec(boot ?? '');
  return match ? (match[1] ?? '').split(';').filter(Boolean) : undefined;
}

/** Returns the keys of bootable devices (disks, CD-ROMs and network devices), sorted by bus and index. */
export function bootableKeys(keys: Iterable<string>): string[] {
  const order = ['scsi', 'virtio', 'sata', 'ide', 'net'];
  const parts = (key: string) => /^([a-z]+)(\d+)$/.exec(key);
  return [...keys]
    .filter((key) => driveAddress(key) || /^net\d+$/.test(key))
    .sort((a, b) => {
      const [left, right] = [parts(a), parts(b)];
      return (
        order.indexOf(left?.[1] ?? '') - order.indexOf(right?.[1] ?? '') ||
        Number(left?.[2] ?? 0) - Number(right?.[2] ?? 0)
      );
    });
}
