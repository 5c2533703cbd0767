/** Converts a parsed OVF descriptor to a VM config, with warnings for anything that cannot be imported. */
import { placeDrives } from './drives.ts';
import { interfaceNamesOf, netsOf } from './nets.ts';
import { enterpriseLinuxVersion, recognizeOs } from './os-types.ts';
import { itemType, type OvfItem, type OvfMachine, unitBytes } from './ovf.ts';
import type { RecognizedMachine } from './recognized.ts';
import { Warnings } from './warnings.ts';

/**
 * Matches devices that can be dropped without a warning, because every VM has them anyway or only the source
 * platform needs them.
 */
const ignorableDevicePattern =
  /vmci|video|graphic|svga|vga|hpet|keyboard|mouse|pointing|usb|precisionclock|balloon|virtio-s|spice|vnc|console|rng/i;

export function recognizeMachine(machine: OvfMachine): RecognizedMachine {
  const warnings = new Warnings();
  if (machine.systems > 1) warnings.add('more-machines', undefined, String(machine.systems));
  const config: Record<string, string | number> = {
    ...identityOf(machine, warnings),
    ...processorOf(machine, warnings),
    ...memoryOf(machine, warnings),
    ...osOf(machine, warnings),
  };
  const firmware = firmwareOf(machine, warnings);
  const drives = placeDrives(
    machine,
    { efi: firmware.efi, windows: String(config.ostype).startsWith('w') },
    warnings,
  );
  const nets = netsOf(machine, warnings);
  const ports = portsOf(machine, warnings);
  const names = config.ostype === 'l26' ? interfaceNamesOf(machine) : {};
  return {
    config: { ...config, ...firmware.config, ...drives.config, ...ports, ...names },
    disks: { ...drives.disks, ...firmware.disks },
    nets,
    secureBoot: firmware.secureBoot,
    warnings: warnings.all,
  };
}

/** ASCII replacements for letters that Unicode does not decompose into a base letter and an accent. */
const ligatures: Readonly<Record<string, string>> = {
  ß: 'ss',
  æ: 'ae',
  œ: 'oe',
  ø: 'o',
  đ: 'd',
  ł: 'l',
  Æ: 'Ae',
  Œ: 'Oe',
  Ø: 'O',
  Đ: 'D',
  Ł: 'L',
};

/** Returns the VM name, sanitized to a valid host name, and the description, truncated to 8 KiB. */
function identityOf({ name, annotation }: OvfMachine, warnings: Warnings): Record<string, string> {
  for (const [key, text] of Object.entries({ name, description: annotation })) {
    // A replacement character means that the descriptor's actual encoding differs from the declared one.
    if (text?.includes('\ufffd')) warnings.add('value-not-recognised', key, text);
  }
  const label = (name ?? '')
    .normalize('NFKD')
    .replace(/\p{M}+/gu, '')
    .replace(/[ßæœøđłÆŒØĐŁ]/g, (letter) => ligatures[letter] ?? letter)
    .replace(/[^A-Za-z0-9.-]+/g, '-')
    .split('.')
    .map((part) => part.slice(0, 63).replace(/^-+|-+$/g, ''))
    .filter((part) => part !== '')
    .join('.');
  return {
    ...(label === '' ? {} : { name: label.slice(0, 200).replace(/[.-]+$/, '') }),
    ...(annotation === undefined ? {} : { description: annotation.slice(0, 8192) }),
  };
}

const maxProcessors = 1024;

function processorOf({ items }: OvfMachine, warnings: Warnings): Record<string, number> {
  const item = items.find((candidate) => candidate.type === itemType.processor);
  const count = item?.quantity ?? 1;
  if (count < 1 || count > maxProcessors) {
    warnings.add('value-not-recognised', 'cores', String(count));
    return { cores: 1, sockets: 1 };
  }
  const perSocket = item?.coresPerSocket ?? count;
  return perSocket > 0 && count % perSocket === 0
    ? { cores: perSocket, sockets: count / perSocket }
    : { cores: count, sockets: 1 };
}

function memoryOf({ items }: OvfMachine, warnings: Warnings): Record<string, number> {
  const item = items.find((candidate) => candidate.type === itemType.memory);
  if (item?.quantity === undefined) return {};
  const factor = unitBytes(item.units ?? 'byte * 2^20');
  const mebibytes = Math.ceil((item.quantity * (factor ?? 1024 ** 2)) / 1024 ** 2);
  if (factor === undefined || mebibytes < 16 || mebibytes > 64 * 1024 ** 2) {
    warnings.add('value-not-recognised', 'memory', `${item.quantity} ${item.units ?? ''}`.trim());
    return {};
  }
  return { memory: mebibytes };
}

function osOf({ os }: OvfMachine, warnings: Warnings): Record<string, string> {
  const ostype = recognizeOs(os);
  if (ostype === undefined) {
    const osHint =
      os.vmware ?? os.virtualBox ?? os.description ?? (os.cim === undefined ? '' : `CIM ${os.cim}`);
    if (!/^other(guest)?(_?64)?(guest)?$/i.test(osHint) && osHint !== '')
      warnings.add('os-unknown', 'ostype', osHint);
  }
  // These systems do not boot on the default CPU model. The disks may be compressed or encrypted, and so not tell.
  const needsCpuV3 = (enterpriseLinuxVersion(os) ?? 0) >= 10;
  return { ostype: ostype ?? 'other', ...(needsCpuV3 ? { cpu: 'x86-64-v3' } : {}) };
}

interface Firmware {
  readonly efi: boolean;
  readonly secureBoot: boolean;
  readonly config: Readonly<Record<string, string>>;
  readonly disks: Readonly<Record<string, 1>>;
}

function firmwareOf({ settings, virtualBox, items }: OvfMachine, warnings: Warnings): Firmware {
  const isTrue = (key: string) => settings.get(key.toLowerCase()) === 'true';
  const secureBoot = isTrue('bootOptions.efiSecureBootEnabled') || isTrue('uefi.secureBoot.enabled');
  const efi = settings.get('firmware')?.toLowerCase() === 'efi' || virtualBox?.efi === true || secureBoot;
  const tpm = virtualBox?.tpm === true || items.some(isTpm);
  if (efi) warnings.add('efi-state-lost', 'efidisk0');
  if (tpm) warnings.add('tpm-state-lost', 'tpmstate0');
  return {
    efi,
    secureBoot,
    config: efi ? { bios: 'ovmf', machine: 'q35' } : {},
    disks: { ...(efi ? { efidisk0: 1 } : {}), ...(tpm ? { tpmstate0: 1 } : {}) },
  };
}

const isTpm = (item: OvfItem): boolean => item.type === itemType.other && /tpm/i.test(item.subType);

/** Item types that other functions handle: CPU, memory, controllers, drives and network devices. */
const handledItemTypes: readonly number[] = [
  itemType.processor,
  itemType.memory,
  itemType.ideController,
  itemType.scsiController,
  itemType.ethernet,
  itemType.cdDrive,
  itemType.dvdDrive,
  itemType.disk,
];
const maxSerialPorts = 4;

/**
 * Returns the config for serial ports and sound. Adds a warning for each remaining device that is not
 * imported.
 */
function portsOf({ items }: OvfMachine, warnings: Warnings): Record<string, string> {
  const config: Record<string, string> = {};
  let serial = 0;
  for (const item of items) {
    if (handledItemTypes.includes(item.type) || isTpm(item) || isDiskController(item)) continue;
    if (item.type === itemType.serialPort && serial < maxSerialPorts) {
      const key = `serial${serial++}`;
      config[key] = 'socket';
      warnings.add('serial-port-socket-only', key);
    } else if (isSound(item) && config.audio0 === undefined) {
      config.audio0 = `device=${/97|1371/.test(item.subType) ? 'AC97' : 'ich9-intel-hda'},driver=none`;
    } else if (!isIgnorable(item)) {
      warnings.add('device-not-imported', item.name || `ResourceType ${item.type}`, item.subType);
    }
  }
  return config;
}

const isSound = (item: OvfItem): boolean =>
  item.type === itemType.sound || (item.type === itemType.other && /soundcard/i.test(item.subType));

const isIgnorable = (item: OvfItem): boolean =>
  item.type === itemType.usbController ||
  item.type === itemType.graphics ||
  // oVirt uses type 0 for devices that have no CIM type, and type 20 for displays.
  ([itemType.other, 0, itemType.otherStorage].includes(item.type) &&
    ignorableDevicePattern.test(`${item.subType} ${item.name}`));

/** SATA and NVMe controllers have no dedicated resource type, so they are identified by subtype. */
export const isDiskController = (item: OvfItem): boolean =>
  item.type === itemType.otherStorage && /ahci|sata|nvme|virtio/i.test(item.subType);
