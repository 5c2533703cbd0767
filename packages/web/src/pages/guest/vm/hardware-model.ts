/**
 * Pure functions that build the rows of the device tables from the `pending` API response, and determine
 * which actions each device supports.
 */
import {
  bootableKeys,
  type ConfigEntry,
  type DeviceGroup,
  deviceGroup,
  hasPending,
  readDrive,
  readNet,
  readVolume,
  valueAfterRestart,
} from '../config/config-model.ts';

export interface HardwareRow {
  /** Config key of the device, or the group name if the row combines several keys. */
  readonly id: string;
  readonly group: DeviceGroup;
  /** Config keys that the row represents. */
  readonly keys: readonly string[];
  /** Current values by key. Empty if the device is pending addition. */
  readonly now: Readonly<Record<string, string>>;
  /** Values after the next start. Empty if the device is pending removal. */
  readonly next: Readonly<Record<string, string>>;
  readonly pending: boolean;
  /**
   * The node's reasons why the pending changes could not be applied to the running guest, without duplicates.
   */
  readonly reasons: readonly string[];
}

/** Defines which config keys a table shows, and how they are grouped and ordered. */
export interface DeviceLayout {
  /**
   * Config keys of the rows that are always shown. An unset key is shown with its default value. The first
   * key of a row is the device, and the other keys are its options.
   */
  readonly combined: Readonly<Partial<Record<DeviceGroup, readonly string[]>>>;
  readonly order: readonly DeviceGroup[];
  /** Returns the device group of a key, or undefined if the table does not show the key. */
  readonly groupOf: (key: string, value: string) => DeviceGroup | undefined;
}

const combined: DeviceLayout['combined'] = {
  memory: ['memory', 'balloon', 'shares', 'hugepages', 'keephugepages'],
  processor: ['sockets', 'cores', 'cpu', 'vcpus', 'cpulimit', 'cpuunits', 'affinity', 'numa'],
  bios: ['bios'],
  display: ['vga'],
  machine: ['machine'],
  scsihw: ['scsihw'],
};

const order: readonly DeviceGroup[] = [
  'memory',
  'processor',
  'bios',
  'display',
  'machine',
  'scsihw',
  'cdrom',
  'cloudinit',
  'disk',
  'efidisk',
  'tpm',
  'network',
  'serial',
  'parallel',
  'usb',
  'pci',
  'audio',
  'rng',
  'watchdog',
  'directory',
  'sharedmemory',
  'numanode',
  'unused',
];

export const machineLayout: DeviceLayout = { combined, order, groupOf: deviceGroup };

export function deviceRows(
  entries: ReadonlyMap<string, ConfigEntry>,
  { combined, order, groupOf }: DeviceLayout,
): HardwareRow[] {
  const rows: HardwareRow[] = [];
  for (const [group, keys] of Object.entries(combined) as [DeviceGroup, readonly string[]][]) {
    rows.push(rowOf(group, group, keys, entries));
  }
  for (const entry of entries.values()) {
    const group = groupOf(entry.key, entry.value ?? entry.pending ?? '');
    if (group && !(group in combined)) rows.push(rowOf(entry.key, group, [entry.key], entries));
  }
  const groupIndex = (row: HardwareRow) => order.indexOf(row.group);
  const number = (row: HardwareRow) => Number(/\d+$/.exec(row.id)?.[0] ?? 0);
  return rows.sort(
    (a, b) =>
      groupIndex(a) - groupIndex(b) || busOf(a.id).localeCompare(busOf(b.id)) || number(a) - number(b),
  );
}

const busOf = (id: string) => id.replace(/\d+$/, '');

function rowOf(
  id: string,
  group: DeviceGroup,
  keys: readonly string[],
  entries: ReadonlyMap<string, ConfigEntry>,
): HardwareRow {
  const now: Record<string, string> = {};
  const next: Record<string, string> = {};
  let pending = false;
  const reasons: string[] = [];
  for (const key of keys) {
    const entry = entries.get(key);
    if (!entry) continue;
    if (entry.value !== undefined) now[key] = entry.value;
    const after = valueAfterRestart(entry);
    if (after !== undefined) next[key] = after;
    pending ||= hasPending(entry);
    if (entry.reason !== undefined && !reasons.includes(entry.reason)) reasons.push(entry.reason);
  }
  return { id, group, keys, now, next, pending, reasons };
}

const builtIn: ReadonlySet<DeviceGroup> = new Set([
  ...(Object.keys(combined) as DeviceGroup[]),
  'swap',
  'cpu',
  'rootfs',
]);

/** Returns true if the device can be removed. Built-in devices can only be edited. */
export function isRemovable(row: HardwareRow): boolean {
  return !builtIn.has(row.group);
}

const withVolume: ReadonlySet<DeviceGroup> = new Set([
  'disk',
  'efidisk',
  'tpm',
  'unused',
  'rootfs',
  'mountpoint',
]);

/** Returns true if the device is backed by a guest-owned volume, which can be moved to another storage. */
export function hasVolume(row: HardwareRow): boolean {
  return withVolume.has(row.group) && volumeOf(row) !== undefined;
}

/** Returns the volume of a row, or undefined if the device is not backed by a guest-owned volume. */
export function volumeOf(row: HardwareRow): ReturnType<typeof readVolume> {
  return readVolume(row.now[row.id] ?? row.next[row.id] ?? '');
}

/** Returns true if the row's volume can be enlarged. Fixed-size volumes, such as EFI disks, cannot. */
export function canGrow(row: HardwareRow): boolean {
  return ['disk', 'rootfs', 'mountpoint'].includes(row.group) && hasVolume(row);
}

/** Returns true if the row is a CD-ROM drive with a medium that can be ejected. */
export function hasMedium(row: HardwareRow): boolean {
  const text = row.next[row.id];
  return row.group === 'cdrom' && text !== undefined && readDrive(row.id, text)?.file !== 'none';
}

/**
 * Display form of a property string: the name that identifies the device, plus the remaining options as
 * `name=value`.
 */
export interface DeviceText {
  readonly main: string;
  readonly details: readonly string[];
}

export function driveText(key: string, text: string): DeviceText {
  const drive = readDrive(key, text);
  if (!drive) return { main: text, details: [] };
  const skipped = new Set(['file', 'media']);
  const details = Object.entries(drive)
    .filter(([name, value]) => !skipped.has(name) && value !== undefined)
    .map(([name, value]) => `${name}=${value === true ? 'on' : value === false ? 'off' : String(value)}`)
    // Show the size first, because it is the detail that users look for most.
    .sort((a, b) => Number(b.startsWith('size=')) - Number(a.startsWith('size=')));
  return { main: drive.file, details };
}

export function netText(text: string): DeviceText & { readonly bridge: string } {
  const net = readNet(text);
  if (!net) return { main: text, details: [], bridge: '' };
  const { model, macaddr, bridge = '', ...rest } = net;
  const details = Object.entries(rest)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name}=${value === true ? 'on' : value === false ? 'off' : String(value)}`);
  return { main: macaddr ? `${model} ${macaddr}` : model, details, bridge };
}

/**
 * Returns all bootable devices. The devices in the boot order come first. The remaining devices follow and
 * are marked as disabled.
 */
export function bootList(
  order: readonly string[] | undefined,
  keys: Iterable<string>,
): { key: string; on: boolean }[] {
  const possible = bootableKeys(keys);
  const chosen = (order ?? []).filter((key) => possible.includes(key));
  return [
    ...chosen.map((key) => ({ key, on: true })),
    ...possible.filter((key) => !chosen.includes(key)).map((key) => ({ key, on: false })),
  ];
}
