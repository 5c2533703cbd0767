/**
 * Combines the detected import metadata with the caller's choices into the parameters for creating the guest.
 */
import type { ResultOf } from './method.ts';
import type { importMetadata } from './methods/storage/storage-import.ts';
import { uefiBootsFrom } from './start-obstacles.ts';

export type ImportMetadata = ResultOf<typeof importMetadata>;

export interface ImportChoices {
  readonly vmid: number | string;
  /** Default storage for disks. */
  readonly storage: string;
  /** Default format for disks. If undefined, the storage's default applies. */
  readonly format?: string;
  /** Overrides by config key. `skip` omits the disk. */
  readonly disks?: Readonly<Record<string, { storage?: string; format?: string; skip?: boolean }>>;
  /** Default bridge for network devices. A device without any bridge uses QEMU user networking. */
  readonly bridge?: string;
  readonly nets?: Readonly<Record<string, { bridge?: string; model?: string; skip?: boolean }>>;
  /** Give the network devices new MAC addresses. */
  readonly newMacs?: boolean;
  /**
   * Attach SCSI disks to SATA, which every OS supports, and switch the SCSI controller to virtio. The disks
   * can move to that controller once the guest has the drivers.
   */
  readonly prepareVirtio?: boolean;
  /** Firmware, `seabios` or `ovmf`. Overrides the detected one. */
  readonly bios?: string | undefined;
  /** Options that override the detected values. */
  readonly options?: Readonly<Record<string, string | number>>;
}

/** CPU type if none is specified. New guests get the same default. */
export const defaultCpu = 'x86-64-v2-AES';
const gibibyte = 1024 ** 3;

/** Returns the parameters for POST /nodes/{node}/qemu, except `node`. */
export function planImport(detected: ImportMetadata, choices: ImportChoices): Record<string, string> {
  const metadata = withFirmware(detected, choices.bios);
  const args = metadata['create-args'] as Readonly<Record<string, unknown>>;
  const scsihw = String(choices.options?.scsihw ?? args.scsihw ?? 'lsi');
  // The node has already chosen a controller that suits the detected firmware.
  const needsSata = metadata !== detected && choices.bios === 'ovmf' && !uefiBootsFrom(scsihw);
  const renamed = choices.prepareVirtio || needsSata ? sataKeys(metadata) : new Map<string, string>();
  const keyOf = (key: string) => renamed.get(key) ?? key;
  const params: Record<string, string> = { vmid: String(choices.vmid), cpu: defaultCpu };
  const skipped = new Set(
    Object.keys(metadata.disks)
      .filter((key) => choices.disks?.[key]?.skip)
      .map(keyOf),
  );
  for (const [key, value] of Object.entries(metadata['create-args'])) params[keyOf(key)] = String(value);
  if (choices.prepareVirtio) params.scsihw = 'virtio-scsi-single';
  if (params.boot !== undefined) params.boot = bootText(params.boot, keyOf, skipped);
  for (const key of Object.keys(metadata.disks)) {
    if (!skipped.has(keyOf(key))) params[keyOf(key)] = diskText(key, metadata, choices);
  }
  const netKeys = Object.keys(metadata.net);
  // A machine that was exported without a network device may be isolated on purpose, so it gets one only on request.
  if (netKeys.length === 0 && (choices.bridge || choices.nets?.net0)) netKeys.push('net0');
  for (const key of netKeys) {
    if (!choices.nets?.[key]?.skip) params[key] = netText(key, metadata, choices);
  }
  for (const [key, value] of Object.entries(choices.options ?? {})) params[key] = String(value);
  return params;
}

/** Returns the metadata for a VM with the firmware `bios`, adding or removing the EFI disk. */
export function withFirmware(metadata: ImportMetadata, bios: string | undefined): ImportMetadata {
  const args = metadata['create-args'] as Readonly<Record<string, unknown>>;
  if (bios === undefined || bios === (args.bios ?? 'seabios')) return metadata;
  const { efidisk0: _efiDisk, ...disks } = metadata.disks;
  if (bios !== 'ovmf') return { ...metadata, 'create-args': { ...args, bios }, disks };
  return { ...metadata, 'create-args': { ...args, bios, machine: 'q35' }, disks: { ...disks, efidisk0: 1 } };
}

/** Maps the keys of SCSI disks and CD drives to free SATA slots, as long as slots are left. */
function sataKeys(metadata: ImportMetadata): Map<string, string> {
  const present = [...Object.keys(metadata.disks), ...Object.keys(metadata['create-args'])];
  const free = Array.from({ length: 6 }, (_, index) => `sata${index}`).filter(
    (key) => !present.includes(key),
  );
  const renamed = new Map<string, string>();
  for (const key of present.filter((candidate) => /^scsi\d+$/.test(candidate))) {
    const slot = free.shift();
    if (slot !== undefined) renamed.set(key, slot);
  }
  return renamed;
}

function bootText(boot: string, keyOf: (key: string) => string, skipped: ReadonlySet<string>): string {
  const keys = boot
    .replace(/^order=/, '')
    .split(';')
    .map(keyOf);
  return `order=${keys.filter((key) => !skipped.has(key)).join(';')}`;
}

function diskText(key: string, metadata: ImportMetadata, choices: ImportChoices): string {
  const disk = metadata.disks[key];
  const chosen = choices.disks?.[key];
  const storage = chosen?.storage || choices.storage;
  const wanted = chosen?.format || choices.format;
  const format = wanted ? `,format=${wanted}` : '';
  if (disk === undefined || disk === 1) {
    if (key === 'tpmstate0') return `${storage}:1,version=v2.0`;
    return `${storage}:1,efitype=4m${metadata['secure-boot'] ? ',pre-enrolled-keys=1' : ''}${format}`;
  }
  const stated = disk['import-format'] ? `,import-format=${disk['import-format']}` : '';
  if (disk.volid !== undefined) return `${storage}:0,import-from=${disk.volid}${stated}${format}`;
  return `${storage}:${Math.max(1, Math.ceil((disk.size ?? 0) / gibibyte))}${format}`;
}

function netText(key: string, metadata: ImportMetadata, choices: ImportChoices): string {
  const netDevice = metadata.net[key];
  const chosen = choices.nets?.[key];
  const model = chosen?.model || netDevice?.model || 'virtio';
  const mac = netDevice?.macaddr === undefined || choices.newMacs ? '' : `=${netDevice.macaddr}`;
  const bridge = chosen?.bridge ?? choices.bridge;
  return `${model}${mac}${bridge ? `,bridge=${bridge}` : ''}`;
}
