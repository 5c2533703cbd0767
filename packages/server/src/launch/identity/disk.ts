/** Resets the identity of the Linux systems on the disks of a VM. */
import { textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { ImageSource } from '../../storage/core/driver.ts';
import { withImage } from '../../storage/images/image-server.ts';
import type { NbdClient } from '../../storage/images/nbd/client.ts';
import type { ServedDisk } from '../../storage/images/nbd/server.ts';
import { type ApplianceOptions, type Shell, withAppliance } from './appliance.ts';
import { systemChanges, varChanges } from './changes.ts';
import { type Device, listLogicalVolumes, listPartitions } from './devices.ts';
import { MountedFiles } from './mounted-files.ts';

/** Partitions without a system, such as swap space, have no outcome. */
export type Outcome =
  | { readonly place: string; readonly state: 'reset' }
  | { readonly place: string; readonly state: 'unsupported' | 'failed'; readonly reason: AnyText };

const served = (client: NbdClient, onError: (error: unknown) => never): ServedDisk => ({
  size: client.size,
  async read(offset, length) {
    const data = Buffer.alloc(length);
    await client.read(offset, data).catch(onError);
    return data;
  },
  extents: (_offset, length) => [{ length, zero: false }],
  write: (offset, data) => client.write(offset, data).catch(onError),
  writeZeroes: (offset, length) => client.writeZeroes(offset, length).catch(onError),
});

/**
 * Opens all images together, because a volume group can span them. No guest may be using them. Rejects after an
 * error of the storage, which may have left a file system damaged.
 */
export function resetDiskIdentity(
  images: ReadonlyMap<string, ImageSource>,
  options: ApplianceOptions,
): Promise<Outcome[]> {
  const disks = new Map<string, ServedDisk>();
  const failure = new AbortController();
  const signal = AbortSignal.any([options.signal, failure.signal]);
  const onError = (error: unknown): never => {
    failure.abort(error);
    throw error;
  };
  const open = ([next, ...rest]: [string, ImageSource][]): Promise<Outcome[]> => {
    if (!next)
      return withAppliance(disks, { ...options, signal }, resetDevices).finally(() =>
        signal.throwIfAborted(),
      );
    const [name, image] = next;
    return withImage(image, { ...options, name, writable: true }, (client) => {
      disks.set(name, served(client, onError));
      return open(rest);
    });
  };
  return open([...images]);
}

async function resetDevices(shell: Shell): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  const failedAt = (place: string) => (error: unknown) => {
    outcomes.push({ place, state: 'failed', reason: textOf(error) });
    return false;
  };
  const devices = await listPartitions(shell);
  const hasLvm = devices.some(({ format }) => format === 'lvm');
  if (hasLvm) {
    await shell('load lvm; lvm vgchange --activate y >/dev/null').catch(failedAt('LVM'));
    devices.push(...(await listLogicalVolumes(shell)));
  }
  for (const device of devices) {
    const { place, format } = device;
    const members = devices.filter(({ id }) => id === device.id);
    if (format === 'lvm' || members[0] !== device) continue;
    if (!['ext4', 'xfs', 'btrfs'].includes(format)) {
      const reason = msg`[launch.formatUnsupported] only ext2 to ext4, XFS and btrfs can be changed, and this is ${format}`;
      outcomes.push({ place, state: 'unsupported', reason });
    } else if (await resetFileSystem(shell, device, members).catch(failedAt(place)))
      outcomes.push({ place, state: 'reset' });
  }
  // This commits the metadata of thin pools.
  if (hasLvm) await shell('lvm vgchange --activate n >/dev/null').catch(failedAt('LVM'));
  await shell('sync');
  return outcomes;
}

/** Only the kernel's log has the reason for a failure. */
const mountScript =
  'load $1; dmesg -c >/dev/null; mount -t $1 -o $2 $3 /mnt || { dmesg | tail -n 3; exit 1; }';

/**
 * Prints the writable subvolumes where distributions put / and /var: `root` and `var` on Fedora, `@` on Ubuntu, `@/var`
 * on openSUSE. A subvolume has the inode 256.
 */
const subvolumesScript = `for path in /mnt/* /mnt/@/var; do
  if [ -d "$path" ] && [ $(stat -c %i "$path") = 256 ] && touch -r "$path" "$path" 2>/dev/null; then printf '%s\\0' "$path"; fi
done`;

/** Returns true if the file system holds a system. Mounting replays the journal in the copy of a running guest. */
async function resetFileSystem(
  shell: Shell,
  { path, format }: Device,
  members: readonly Device[],
): Promise<boolean> {
  let hasSystem = false;
  const reset = async (options: readonly string[], roots = async () => ['/mnt']) => {
    await shell(mountScript, format, ['noatime', ...options].join(), path);
    try {
      for (const root of await roots()) {
        const files = new MountedFiles(shell, root);
        const changes = await systemChanges(files);
        await files.apply(changes ?? (await varChanges(files)));
        hasSystem ||= changes !== undefined;
      }
    } finally {
      await shell('umount /mnt');
    }
  };
  if (format === 'btrfs') {
    const options = ['skip_balance', ...members.map((member) => `device=${member.path}`)];
    await reset(options);
    await reset([...options, 'subvolid=5'], async () =>
      (await shell(subvolumesScript)).split('\0').slice(0, -1),
    );
  } else await reset([]);
  return hasSystem;
}
