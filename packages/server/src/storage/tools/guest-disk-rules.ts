/**
 * Keeps udev from activating the volume groups, md arrays and btrfs file systems inside the disks of guests. Node and
 * guest would otherwise both write to them.
 *
 * The rules of lvm2, mdadm, btrfs and bcache all act on ID_FS_TYPE, so these rules replace it after udev has probed a
 * device. multipath ignores such devices anyway. The links in /dev/disk remain, so no entry in fstab can break.
 */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { makePublicFolders, readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';

/** Sorts after 60-persistent-storage*.rules and 60-zvol.rules, and before 64-btrfs.rules. */
const fileName = '61-ryokan-guest-disks.rules';

const namesWith = (...prefixes: string[]): string =>
  prefixes.flatMap((prefix) => [`${prefix}vm-[0-9]*-*`, `${prefix}base-[0-9]*-*`]).join('|');

const rules = `# Written by Ryokan. The node must not activate anything inside the disks of guests.
SUBSYSTEM!="block", GOTO="ryokan_end"
ACTION=="remove", GOTO="ryokan_end"
KERNEL=="rbd*", SUBSYSTEMS=="rbd", ATTRS{name}=="${namesWith('')}", GOTO="ryokan_guest"
KERNEL=="zd*", SYMLINK=="${namesWith('zvol/*/')}", GOTO="ryokan_guest"
KERNEL=="dm-*", ENV{DM_LV_NAME}=="${namesWith('', 'snap_', 'del?')}", GOTO="ryokan_guest"
GOTO="ryokan_end"
LABEL="ryokan_guest"
ENV{ID_FS_TYPE}=="?*", ENV{ID_FS_TYPE}="ryokan_guest"
# A disk of the node with the same UUID or label keeps its link.
OPTIONS+="link_priority=-100"
OPTIONS:="nowatch"
LABEL="ryokan_end"
`;

export const isUdevRunning = (root = '/'): boolean => existsSync(join(root, 'run/udev/control'));

/** The rules are stored in /etc, because ZFS volumes and thin volumes appear at boot, before the daemon starts. */
export async function installGuestDiskRules(root = '/'): Promise<void> {
  const [lasting, temporary] = [join(root, 'etc'), join(root, 'run')];
  const pathIn = (folder: string) => join(folder, 'udev/rules.d', fileName);
  const write = async (folder: string) => {
    await makePublicFolders(dirname(pathIn(folder)));
    await writeFileAtomic(pathIn(folder), rules);
  };
  if (!isUdevRunning(root) || readTextIfPresent(pathIn(lasting)) === rules) return;
  // A full system disk must not keep a guest from starting.
  await write(lasting).catch(() => write(temporary));
  // If udev is too busy to respond, it notices the file by itself before the request times out.
  await run('udevadm', ['control', '--reload']).catch(() => {});
}
