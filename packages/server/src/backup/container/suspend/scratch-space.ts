/** Finds local space for the temporary files of a container backup. */

import { stat, statfs } from 'node:fs/promises';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { isShared } from '../../../storage/core/config/storage-config.ts';
import { reserveOf } from '../../../storage/core/free-space-reserve.ts';
import { makeRoomIn, trashBytesIn } from '../../core/space/shared-file-system.ts';
import type { ArchiveContainerOptions } from '../archive-options.ts';

/** The statfs(2) types of NFS, SMB, CIFS, SMB2, CephFS, 9P and FUSE, which GlusterFS and SSHFS use. */
const networkTypes = [0x6969, 0x517b, 0xff534d42, 0xfe534d42, 0xc36400, 0x1021997, 0x65735546];

export const isOnNetwork = async (folder: string): Promise<boolean> =>
  networkTypes.includes((await statfs(folder)).type >>> 0);

/** Fraction of its own file system that temporary files leave to the backup. */
const backupFraction = 0.05;

export interface ScratchFolder {
  readonly path: string;
  /** True if the backup is written to the same file system, and so needs its share of the free space. */
  readonly holdsBackup?: boolean;
}

/** Returns the free bytes beyond the reserve, which are negative inside it. */
async function spareBytes({ path, holdsBackup }: ScratchFolder): Promise<number> {
  const { bavail, blocks, bsize } = await statfs(path);
  return bavail * bsize - (holdsBackup ? blocks * bsize * backupFraction : reserveOf({ blocks, bsize }));
}

export const usableBytes = async (folder: ScratchFolder, trashBytes = 0): Promise<number> =>
  Math.max(0, (await spareBytes(folder)) + trashBytes);

export const usableWithTrash = async (services: GuestServices, folder: ScratchFolder): Promise<number> =>
  usableBytes(folder, await trashBytesIn(services, folder.path));

/** Lets the trash give way until `bytes` are usable. */
export async function makeUsable(
  services: GuestServices,
  folder: ScratchFolder,
  bytes: number,
): Promise<void> {
  const { bavail, bsize } = await statfs(folder.path);
  const missing = bytes - (await spareBytes(folder));
  if (missing > 0) await makeRoomIn(services, folder.path, bavail * bsize + missing);
}

/** Yields `scratch`, the data folder and the folders of the local storages, one per file system. */
export async function* scratchFolders(
  services: GuestServices,
  { scratch, targetFolder }: Pick<ArchiveContainerOptions, 'scratch' | 'targetFolder'>,
): AsyncGenerator<ScratchFolder> {
  const target = targetFolder === undefined ? undefined : await stat(targetFolder).catch(() => undefined);
  const devices = new Set<number>();
  for await (const path of candidates(services, scratch)) {
    const { dev } = await stat(path);
    if (!devices.has(dev)) yield { path, holdsBackup: dev === target?.dev };
    devices.add(dev);
  }
}

async function* candidates(
  { storage, paths }: GuestServices,
  tmpdir: string | undefined,
): AsyncGenerator<string> {
  if (tmpdir !== undefined) yield tmpdir;
  yield paths.root;
  // The server of a shared storage may not respond, so its status is not even queried.
  for (const { storage: id, properties } of storage.configs().filter((config) => !isShared(config))) {
    if (properties.path === undefined) continue;
    const { active, readOnly, content } = await storage.summary(id);
    // A storage that holds guests supports the owners and attributes of their files.
    if (!active || readOnly || !content.some((type) => type === 'rootdir' || type === 'images')) continue;
    if (!(await isOnNetwork(properties.path).catch(() => true))) yield properties.path;
  }
}
