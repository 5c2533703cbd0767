/**
 * Checks a replacement and determines its steps. The plan follows from the state of the array alone, so an
 * interrupted replacement needs no record to be completed.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { isOnDevice, withWholeDisks } from '../disk.ts';
import { requireEmptyDisk } from '../read.ts';
import { arrayLabel, type DiskArray, hasData, isLost, type Member, memberId } from './array.ts';
import {
  biosBootType,
  type Device,
  diskOf,
  espType,
  identityOf,
  isSystemMirror,
  partitionOfType,
  readArrays,
  readDevices,
  stateOf,
} from './inventory.ts';

export interface ReplaceRequest {
  readonly member: string;
  readonly disk: string;
}

/** The partitions of a working system disk, which the new disk gets too. */
export interface Layout {
  readonly boot: readonly Device[];
  readonly data: Device;
}

export interface ReplacePlan {
  readonly array: DiskArray;
  readonly isSystem: boolean;
  /** Absent if the rebuild has already begun. */
  readonly old?: Member | undefined;
  /** The member that is already on the new disk. */
  readonly added?: Member | undefined;
  readonly layout?: Layout | undefined;
  readonly steps: readonly Text[];
  readonly warnings: readonly Text[];
}

/** Space for the backup copy of the partition table, as the installer leaves it. */
const tableBytes = 1024 ** 2;

export const memberOn = ({ members }: DiskArray, disk: string): Member | undefined =>
  members.find(({ device }) => device !== undefined && isOnDevice(device, disk));

const unknownMember = (id: string) =>
  new RyokanError(
    'not-found',
    msg`[disk.noMember] the node has no array member '${id}'. 'pvenode disk members' lists the members`,
  );

export async function requireArrayOf(member: string): Promise<DiskArray> {
  const [type = '', name] = member.split('/');
  const array = (await readArrays([type])).find((candidate) => candidate.name === name);
  if (!array) throw unknownMember(member);
  return array;
}

export async function planReplacement({ member, disk }: ReplaceRequest): Promise<ReplacePlan> {
  const [array, devices] = await Promise.all([requireArrayOf(member), readDevices()]);
  const isSystem = isSystemMirror(array, devices);
  const old = array.members.find((candidate) => memberId(array, candidate) === member);
  const added = memberOn(array, disk);
  const nameOf = (path: string) => [path, identityOf(diskOf(devices, path))].filter(Boolean).join(', ');
  const lastSteps = [
    msg`[disk.stepRebuild] Wait until ${disk} has all data. Guests keep running.`,
    ...(isSystem ? [msg`[disk.stepBoot] Install the boot loaders on ${disk}.`] : []),
  ];
  const state = added && stateOf(array, added, devices);
  if (
    state === 'rebuilding' ||
    (state === 'unbootable' && !old) ||
    (added && added === old && hasData(added))
  )
    return { array, isSystem, added, steps: lastSteps, warnings: [] };
  if (!old) throw unknownMember(member);
  assertReplaceable(array, old);

  const isSpare = state === 'spare';
  if (!isSpare) await requireEmptyDisk(disk);
  const target = diskOf(devices, disk);
  if (target && (isSystem || array.type === 'md')) assertSectorsFit(array, target, devices);
  const layout = isSystem && !isSpare ? requireLayout(array, disk, devices) : undefined;
  const oldName = old.device ? nameOf(old.device) : (old.formerPath ?? member);
  const steps = [
    ...(layout ? [msg`[disk.stepPartition] Create the partitions of a system disk on ${disk}.`] : []),
    msg`[disk.stepReplace] In ${arrayLabel(array)}, replace '${oldName}' with '${nameOf(disk)}'.`,
    ...lastSteps,
  ];
  const warnings = target?.path === disk ? uncopiedPartitions(array, isSystem, devices) : [];
  return { array, isSystem, old, added, layout, steps, warnings };
}

function assertReplaceable(array: DiskArray, old: Member): void {
  const id = memberId(array, old);
  if (!isLost(old) && !hasData(old))
    throw new RyokanError(
      'state',
      msg`[disk.memberWithoutData] '${id}' is a spare or is being rebuilt. Select another member`,
    );
  // md would give the new disk the vacant place.
  if (array.type === 'md' && hasData(old) && array.members.some(isLost))
    throw new RyokanError(
      'state',
      msg`[disk.lostMemberFirst] '${id}' still works. Replace the failed or missing member of its array first`,
    );
}

/** An array takes on the largest sector size of its members, after which its file systems may no longer mount. */
function assertSectorsFit({ members }: DiskArray, target: Device, devices: readonly Device[]): void {
  const sizes = members.flatMap(({ device }) => diskOf(devices, device)?.['log-sec'] ?? []);
  const largest = Math.max(512, ...sizes);
  if (target['log-sec'] <= largest) return;
  throw new RyokanError(
    'state',
    msg`[disk.sectorsTooLarge] ${target.path} has sectors of ${target['log-sec']} bytes. Use a disk with sectors of ${largest} bytes, like the other members`,
  );
}

function requireLayout({ members }: DiskArray, path: string, devices: readonly Device[]): Layout {
  const [layout] = members.filter(hasData).flatMap(({ device }) => {
    const disk = diskOf(devices, device);
    const data = disk?.children?.find((partition) => partition.path === device);
    const boot = [biosBootType, espType].flatMap((type) => partitionOfType(disk, type) ?? []);
    return data && partitionOfType(disk, espType) ? [{ boot, data }] : [];
  });
  if (!layout)
    throw new RyokanError(
      'state',
      msg`[disk.noLayout] no working disk of the system mirror has the partitions that the installer creates. Partition and add the new disk by hand`,
    );
  const neededBytes =
    tableBytes +
    Math.max(...[...layout.boot, layout.data].map(({ start, size }) => (start ?? 0) * 512 + size));
  if ((devices.find((disk) => disk.path === path)?.size ?? 0) < neededBytes)
    throw new RyokanError(
      'state',
      msg`[disk.tooSmallForMirror] ${path} cannot hold the system. Use a whole disk of at least ${neededBytes} bytes`,
    );
  return layout;
}

function uncopiedPartitions({ members }: DiskArray, isSystem: boolean, devices: readonly Device[]): Text[] {
  const paths = withWholeDisks(
    members.flatMap(({ device }) => device ?? []),
    devices,
  );
  const others = devices
    .flatMap(({ children = [] }) => (children.some(({ path }) => paths.includes(path)) ? children : []))
    .filter(
      ({ path, parttype }) =>
        !paths.includes(path) && !(isSystem && (parttype === espType || parttype === biosBootType)),
    )
    .map(({ path }) => path);
  if (others.length === 0) return [];
  return [
    msg`[disk.otherPartitions] The disks of this array have other partitions: ${others.join(', ')}. The new disk gets no copy of them, or of a boot loader on them.`,
  ];
}
