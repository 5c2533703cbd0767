/** Lists the arrays of the node and finds the disks of their members. */
import type { MemberState } from '@ryokan/api/methods/storage/disk-replacement.ts';
import { readTextIfPresent } from '../../../../host/files.ts';
import { run } from '../../../../host/process/exec.ts';
import { type BlockDevice, deviceColumns, isOnDevice } from '../disk.ts';
import { arrayLabel, type DiskArray, type Member, memberId } from './array.ts';
import { readBtrfsArrays } from './btrfs.ts';
import { readMdArrays } from './md.ts';
import { readZfsArrays } from './zfs.ts';

export interface Device extends BlockDevice {
  readonly uuid: string | null;
  readonly partlabel: string | null;
  /** Offset of a partition, in units of 512 bytes whatever the sector size. */
  readonly start: number | null;
  readonly 'log-sec': number;
  readonly children?: readonly Device[];
}

export const espType = 'c12a7328-f81f-11d2-ba4b-00a0c93ec93b';
export const biosBootType = '21686148-6449-6e6f-744e-656564454649';

/** The installer lists the UUIDs of the EFI system partitions here, so that updates of GRUB reach all of them. */
export const bootPartitionsFile = '/etc/ryokan/boot-partitions';
export const readBootPartitions = (): string[] => readTextIfPresent(bootPartitionsFile)?.match(/\S+/g) ?? [];

const readers = { md: readMdArrays, btrfs: readBtrfsArrays, zfs: readZfsArrays };

export async function readArrays(types: readonly string[] = Object.keys(readers)): Promise<DiskArray[]> {
  const wanted = Object.entries(readers).filter(([type]) => types.includes(type));
  return (await Promise.all(wanted.map(([, read]) => read()))).flat();
}

export async function readDevices(): Promise<readonly Device[]> {
  const columns = `${deviceColumns},UUID,PARTLABEL,START,LOG-SEC`;
  const { stdout } = await run('lsblk', ['--json', '--bytes', '--output', columns], { timeout: 60_000 });
  return (JSON.parse(stdout) as { blockdevices: readonly Device[] }).blockdevices;
}

export const diskOf = (devices: readonly Device[], path: string | undefined): Device | undefined =>
  devices.find((disk) => path !== undefined && isOnDevice(path, disk.path));

export const partitionOfType = (disk: Device | undefined, type: string): Device | undefined =>
  disk?.children?.find(({ parttype }) => parttype === type);

export const partitionNumber = ({ path }: Device): string => /(?<!\d)\d+$/.exec(path)?.[0] ?? '';

const flatten = (devices: readonly Device[] = []): Device[] =>
  devices.flatMap((device) => [device, ...flatten(device.children)]);

/** Returns true if the array holds the root file system of a node that was installed from the ISO. */
export function isSystemMirror({ type, name, mountPoint }: DiskArray, devices: readonly Device[]): boolean {
  const stacked = flatten(flatten(devices).filter(({ path }) => type === 'md' && path === `/dev/${name}`));
  const holdsRoot = mountPoint === '/' || stacked.some(({ mountpoints }) => mountpoints?.includes('/'));
  return holdsRoot && readBootPartitions().length > 0;
}

export function stateOf(array: DiskArray, member: Member, devices: readonly Device[]): MemberState {
  if (member.state !== 'ok' || !isSystemMirror(array, devices)) return member.state;
  const esp = partitionOfType(diskOf(devices, member.device), espType);
  return esp && !readBootPartitions().includes(esp.uuid ?? '') ? 'unbootable' : 'ok';
}

export const identityOf = (disk: Device | undefined): string =>
  [disk?.model?.trim(), disk?.serial?.trim()].filter(Boolean).join(', ');

export async function listMembers(types?: readonly string[]) {
  const arrays = await readArrays(types);
  const devices = arrays.length > 0 ? await readDevices() : [];
  return arrays.flatMap((array) =>
    array.members.map((member) => {
      const disk = diskOf(devices, member.device);
      const label = identityOf(disk) || member.formerPath;
      return {
        member: memberId(array, member),
        array: arrayLabel(array),
        system: isSystemMirror(array, devices) ? (1 as const) : (0 as const),
        state: stateOf(array, member, devices),
        ...(disk ? { disk: disk.path } : {}),
        ...(label ? { label } : {}),
      };
    }),
  );
}
