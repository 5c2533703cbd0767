/**
 * Reads this node's LUNs and their paths from sysfs. Nothing here sends a request to a disk, so it also works
 * while the SAN is down. `root` replaces the directory that contains `sys`, `dev` and `run` in tests.
 */
import { readFileSync, realpathSync } from 'node:fs';
import { basename, join } from 'node:path';
import { readDirOrEmpty } from '../../../host/files.ts';
import { joinPortal } from './portals.ts';

export interface LunPath {
  /** Kernel name, such as `sdb` or `nvme1c2n1`. */
  readonly device: string;
  readonly isUsable: boolean;
  readonly size: number;
  /** iSCSI target or NVMe subsystem. */
  readonly target?: string | undefined;
  readonly portal?: string | undefined;
  /** iSCSI session or NVMe controller, such as `session1` or `nvme2`. */
  readonly connection?: string | undefined;
  /** SCSI channel, target ID and LUN, such as `0.0.1`, or the ID of an NVMe namespace. */
  readonly unit: string;
  readonly anaState?: string | undefined;
  /** True for a working connection to the passive controller of an NVMe array. */
  readonly isStandby?: boolean;
}

export interface SanDevice {
  readonly wwid: string;
  /** Kernel name of the device to use: the multipath device if there is one, or else the best path. */
  readonly device: string;
  readonly multipath: 'map' | 'native' | 'none';
  readonly transport: string;
  readonly size: number;
  readonly paths: readonly LunPath[];
}

/** Returns '' if the attribute is missing, or if its device is being removed. */
export function attribute(...path: readonly string[]): string {
  try {
    return readFileSync(join(...path), 'utf8').trim();
  } catch {
    return '';
  }
}

/** Returns '' if the path does not exist. */
export function resolved(...path: readonly string[]): string {
  try {
    return realpathSync.native(join(...path));
  } catch {
    return '';
  }
}

/** Returns the kernel name behind a path in /dev, or '' if there is none. */
export const kernelNameOf = (path: string): string => basename(resolved(path));

export const blockFolder = (device: string, root = '/'): string => join(root, 'sys/class/block', device);
const sizeIn = (folder: string): number => Number(attribute(folder, 'size')) * 512;

export const holdersOf = (device: string, root = '/'): string[] =>
  readDirOrEmpty(join(blockFolder(device, root), 'holders'));

export const displayNameOf = (device: string, root = '/'): string =>
  attribute(blockFolder(device, root), 'dm/name') || device;

/** Returns the volume group in the device-mapper name of a logical volume. */
export const groupOfMapping = (name: string): string =>
  (name.split(/(?<!-)-(?!-)/)[0] ?? '').replaceAll('--', '-');

export function udevProperty(device: string, name: string, root = '/'): string | undefined {
  const record = attribute(root, 'run/udev/data', `b${attribute(blockFolder(device, root), 'dev')}`);
  return new RegExp(`^E:${name}=(.+)$`, 'm').exec(record)?.[1];
}

/** The partitions of a multipath device are device-mapper devices of their own. */
export const partitionsOf = (device: string, root = '/'): string[] => [
  ...readDirOrEmpty(blockFolder(device, root)).filter((name) => name.startsWith(device)),
  ...holdersOf(device, root).filter((name) =>
    /^part\d+-/.test(attribute(blockFolder(name, root), 'dm/uuid')),
  ),
];

/** Returns the device with its partitions and everything that is stacked on them. */
export function stackOn(device: string, root = '/'): string[] {
  const above = new Set([...partitionsOf(device, root), ...holdersOf(device, root)]);
  return [device, ...[...above].flatMap((name) => stackOn(name, root))];
}

/** Returns the entries of /dev through which the whole LUN can be opened. */
export const devicesOf = ({ device, multipath, paths }: SanDevice): string[] =>
  multipath === 'native' ? [device] : [...new Set([device, ...paths.map((path) => path.device)])];

export const hasUsablePath = ({ paths }: SanDevice): boolean => paths.some(({ isUsable }) => isUsable);

export const isOfTarget = ({ paths }: SanDevice, target: string | undefined): boolean =>
  target !== undefined && paths.some((path) => path.target === target);

const linkPrefixes = { map: 'dm-uuid-mpath-', native: 'nvme-', none: 'scsi-' };

export const stablePathOf = ({ wwid, multipath }: Pick<SanDevice, 'wwid' | 'multipath'>): string =>
  `/dev/disk/by-id/${linkPrefixes[multipath]}${wwid}`;

export const readSanDevices = (root = '/'): SanDevice[] => [...readScsiLuns(root), ...readNamespaces(root)];

function readScsiLuns(root: string): SanDevice[] {
  const names = readDirOrEmpty(blockFolder('', root)).sort();
  const luns = new Map<string, SanDevice>();
  const mapped = new Map<string, string>();
  for (const device of names.filter((name) => name.startsWith('dm-'))) {
    const folder = blockFolder(device, root);
    const wwid = /^mpath-(.+)/.exec(attribute(folder, 'dm/uuid'))?.[1];
    if (wwid === undefined) continue;
    const members = readDirOrEmpty(join(folder, 'slaves'));
    // The state of other kinds of paths is unknown here, and the map must not count as having none.
    if (!members.every((member) => member.startsWith('sd'))) continue;
    for (const member of members) mapped.set(member, wwid);
    luns.set(wwid, { wwid, device, multipath: 'map', transport: 'scsi', size: sizeIn(folder), paths: [] });
  }
  for (const device of names.filter((name) => /^sd[a-z]+$/.test(name))) {
    const place = resolved(blockFolder(device, root), 'device');
    const transport = transports.find(([pattern]) => pattern.test(place))?.[1];
    const wwid = mapped.get(device) ?? (transport && scsiWwid(device, root));
    if (!wwid) continue;
    const path = readScsiPath(device, place, root);
    const known = luns.get(wwid);
    const paths = [...(known?.paths ?? []), path];
    const { device: used, size } = known?.multipath === 'map' ? known : (bestPath(paths, root) ?? path);
    const multipath = known?.multipath ?? 'none';
    luns.set(wwid, { wwid, device: used, size, multipath, transport: transport ?? 'scsi', paths });
  }
  // A SAS disk with a single path is a local disk.
  return [...luns.values()].filter(
    ({ transport, multipath, paths }) => transport !== 'sas' || multipath === 'map' || paths.length > 1,
  );
}

const transports = [
  [/\/session\d+\//, 'iscsi'],
  [/\/rport-\d/, 'fc'],
  [/\/end_device-\d/, 'sas'],
] as const;

/** multipathd identifies a disk by udev's ID_SERIAL. Until udev has seen the disk, the kernel's ID is used. */
function scsiWwid(device: string, root: string): string {
  const folder = blockFolder(device, root);
  const [, kind, id] = /^(naa|eui)\.(\w+)$/.exec(attribute(folder, 'device/wwid')) ?? [];
  return udevProperty(device, 'ID_SERIAL', root) ?? (id ? `${kind === 'naa' ? 3 : 2}${id}` : '');
}

function readScsiPath(device: string, place: string, root: string): LunPath {
  const connection = /\/(session\d+)\//.exec(place)?.[1];
  const session = connection === undefined ? undefined : readSession(connection, root);
  return {
    device,
    isUsable: attribute(place, 'state') === 'running',
    size: sizeIn(blockFolder(device, root)),
    unit: basename(place).split(':').slice(1).join('.'),
    connection,
    target: session?.target,
    portal: session?.portal,
  };
}

/** Prefers the path that active volumes already use, and then one that accepts I/O. */
export const bestPath = (paths: readonly LunPath[], root = '/'): LunPath | undefined =>
  paths.find(({ device }) => stackOn(device, root).some((name) => !name.startsWith(device))) ??
  paths.find(
    ({ device, isUsable }) =>
      isUsable && /^(?:active|$)/.test(attribute(blockFolder(device, root), 'device/access_state')),
  ) ??
  paths[0];

export interface Connection {
  /** Name in sysfs, such as `session1` or `nvme2`. */
  readonly name: string;
  readonly target: string;
  readonly portal: string;
  readonly state: string;
}

function readSession(name: string, root: string): Connection {
  const folder = join(root, 'sys/class/iscsi_session', name);
  const link = join(root, 'sys/class/iscsi_connection', `${name.replace('session', 'connection')}:0`);
  return {
    name,
    target: attribute(folder, 'targetname'),
    portal: joinPortal(attribute(link, 'persistent_address'), attribute(link, 'persistent_port')),
    state: attribute(folder, 'state'),
  };
}

export const readSessions = (root = '/'): Connection[] =>
  readDirOrEmpty(join(root, 'sys/class/iscsi_session')).map((name) => readSession(name, root));

export const controllerFolder = (name: string, root = '/'): string => join(root, 'sys/class/nvme', name);

/** Returns the NVMe controllers, except those of local drives. */
export function readControllers(root = '/'): (Connection & { readonly transport: string })[] {
  return readDirOrEmpty(controllerFolder('', root)).flatMap((name) => {
    const read = (file: string) => attribute(controllerFolder(name, root), file);
    const transport = read('transport');
    if (!['tcp', 'rdma', 'fc'].includes(transport)) return [];
    const [, host = '', port] = /^traddr=([^,]+)(?:,trsvcid=(\d+))?/.exec(read('address')) ?? [];
    const portal = port === undefined ? host : joinPortal(host, port);
    return { name, transport, portal, target: read('subsysnqn'), state: read('state') };
  });
}

/** lsblk reports the same transport for a namespace of an array as for a local drive. */
export const isRemoteNvme = (path: string): boolean =>
  readNamespaces('/').some(({ device }) => path === `/dev/${device}`);

function readNamespaces(root: string): SanDevice[] {
  const luns = new Map<string, SanDevice>();
  for (const { name: connection, transport, target, portal, state } of readControllers(root)) {
    const folder = controllerFolder(connection, root);
    for (const name of readDirOrEmpty(folder).filter((entry) => /^nvme\d+(?:c\d+)?n\d+$/.test(entry))) {
      const device = name.replace(/c\d+/, '');
      const disk = blockFolder(device, root);
      const [wwid, unit, size] = [attribute(disk, 'wwid'), attribute(disk, 'nsid'), sizeIn(disk)];
      if (wwid === '') continue;
      const anaState = attribute(folder, name, 'ana_state') || undefined;
      const isUsable = state === 'live' && (anaState?.endsWith('optimized') ?? true);
      const isStandby = state === 'live' && anaState === 'inaccessible';
      const path = { device: name, isUsable, isStandby, size, target, portal, connection, unit, anaState };
      const paths = [...(luns.get(device)?.paths ?? []), path];
      luns.set(device, { wwid, device, multipath: 'native', transport: `nvme-${transport}`, size, paths });
    }
  }
  return [...luns.values()];
}
