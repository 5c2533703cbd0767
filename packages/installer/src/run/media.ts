/** Access to the media that hold the installer and its answer. */
import { messageOf } from '@ryokan/api/errors.ts';
import type { Run } from '../install/machine.ts';

interface Labeled {
  readonly path: string;
  readonly label: string | null;
  readonly children?: readonly Labeled[];
}

/** The label by which packaging/iso/grub.cfg finds the medium. */
const mediumLabel = 'RYOKAN';

/** Returns one path per installation medium. On a USB stick, a partition repeats the label of the disk. */
export async function findMedia(run: Run): Promise<string[]> {
  const { stdout } = await run('lsblk', ['--json', '--tree', '--output', 'PATH,LABEL']);
  const mediaIn = ({ path, label, children = [] }: Labeled): string[] =>
    label === mediumLabel ? [path] : children.flatMap(mediaIn);
  return [...new Set((JSON.parse(stdout) as { blockdevices: Labeled[] }).blockdevices.flatMap(mediaIn))];
}

/**
 * A read-only mount replays a dirty journal unless the device is read-only too, in which case the mount fails. Skipping
 * the journal with `norecovery` could show an older answer, which may select other disks. The device stays read-only
 * while it is mounted, because XFS would write at the unmount.
 */
export async function mountUnchanged(run: Run, device: string, folder: string): Promise<void> {
  await run('blockdev', ['--setro', device]);
  try {
    await run('mount', ['--read-only', device, folder]);
  } catch (error) {
    await run('blockdev', ['--setrw', device]);
    throw new Error(
      `cannot mount ${device} without writing to it (${messageOf(error)}). ` +
        'If the disk was unplugged while it was mounted, mount it on another machine and unmount it',
      { cause: error },
    );
  }
}
