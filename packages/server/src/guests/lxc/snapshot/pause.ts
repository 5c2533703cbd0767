/** Predicts how long the copies for a snapshot keep a container frozen. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestDisk } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { bytesToCopy, type CopiedDisk, copiedDisks } from '../../core/snapshots/copy-space.ts';
import { isRunning } from '../lifecycle/process.ts';
import { WriteTracker } from './write-tracker.ts';

/** A longer pause is announced, and scheduled work does not start it. */
export const shortPauseSeconds = 3;

/** The speed of a hard disk or of gigabit Ethernet. */
const assumedBytesPerSecond = 100 * 1024 ** 2;

/** A slower copy counts as hung, and the container resumes. */
export const slowCopyBytesPerSecond = 5 * 1024 ** 2;

export const fullCopySeconds = (disks: readonly CopiedDisk[]): number =>
  Math.ceil(bytesToCopy(disks) / assumedBytesPerSecond);

/** Returns the expected pause in seconds, or undefined if it is short. */
export async function expectedLongPause(
  services: GuestServices,
  vmid: number,
  disks: readonly GuestDisk[],
): Promise<number | undefined> {
  if (!isRunning(services.paths, vmid)) return undefined;
  const seconds = fullCopySeconds(await copiedDisks(services, disks));
  if (seconds <= shortPauseSeconds) return undefined;
  const tracker = await WriteTracker.start([], services.paths.lxcRun);
  await tracker?.stop();
  return tracker ? undefined : seconds;
}

export const pauseTooLongError = (vmid: number, seconds: number): RyokanError =>
  new RyokanError(
    'state',
    msg`[lxc.pauseTooLong] copying the volumes for a snapshot would pause CT ${vmid} for ${seconds} seconds or more, which is not done unattended. Take the snapshot yourself, or move the container to a storage such as LVM-thin, ZFS or btrfs`,
  );
