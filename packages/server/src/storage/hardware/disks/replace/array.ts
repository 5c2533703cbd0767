/** The view of md arrays, btrfs file systems and ZFS pools that the replacement of a disk needs. */
import { join } from 'node:path';
import type { MemberState } from '@ryokan/api/methods/storage/disk-replacement.ts';
import { readTextIfPresent } from '../../../../host/files.ts';
import type { TaskContext } from '../../../../tasks/task.ts';

export type ReplaceTask = Pick<TaskContext, 'log' | 'warn' | 'progress' | 'signal'>;

export interface Member {
  /** Unique within the array. */
  readonly id: string;
  readonly state: MemberState;
  /** Set only while the array has the device open, because its name can pass to another disk afterwards. */
  readonly device?: string | undefined;
  readonly formerPath?: string | undefined;
}

export interface DiskArray {
  readonly type: 'md' | 'btrfs' | 'zfs';
  readonly name: string;
  readonly mountPoint?: string;
  readonly members: readonly Member[];
  /** Returns the progress from 0 to 1, or undefined if no rebuild is running or queued. */
  rebuildProgress(): Promise<number | undefined>;
  /** Starts the rebuild, which the kernel continues without the task and after a reboot. */
  startRebuild(old: Member, device: string): Promise<void>;
  /** Runs once `device` has all data, and may run repeatedly. `old` is unknown if the replacement was interrupted. */
  finishRebuild(device: string, old: Member | undefined, task: ReplaceTask): Promise<void>;
}

export const hasData = ({ state }: Member): boolean => ['ok', 'errors', 'unbootable'].includes(state);
export const isLost = ({ state }: Member): boolean => state === 'failed' || state === 'missing';

export const arrayLabel = ({ type, name, mountPoint }: DiskArray): string => `${type} ${mountPoint ?? name}`;
export const memberId = ({ type, name }: DiskArray, { id }: Member): string => `${type}/${name}/${id}`;

export const sysfsValue = (...path: string[]): string => readTextIfPresent(join(...path))?.trim() ?? '';

/** Reads a text such as `12.5% done`. */
export function fractionDone(text: string): number | undefined {
  const percent = /([\d.]{1,8})% done/.exec(text)?.[1];
  return percent === undefined ? undefined : Number(percent) / 100;
}
