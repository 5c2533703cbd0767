/** Finds local space for the temporary files of a container backup. */
import { stat, statfs } from 'node:fs/promises';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { isShared } from '../../../storage/core/config/storage-config.ts';
import { reserveOf } from '../../../storage/core/free-space-reserve.ts';
import type { ArchiveContainerOptions } from '../archive-options.ts';

/** The statfs(2) types of NFS, SMB, CIFS, SMB2, CephFS, 9P and FUSE, which GlusterFS and SSHFS use. */
const networkTypes = [0x6969, 0x517b, 0xff534d42, 0xfe534d42, 0xc36400, 0x1021997, 0x65735546];

export const isOnNetwork = async (folder: string): Promise<boolean> =>
  networkTypes.includes((await statfs(folder)).type >>> 0);

/** Fraction of its own file system that temporary files leave to the backup. */
const backupFraction = 0.05;

export async function usableBytes(folder: string, holdsBackup = false): Promise<number> {
  const { bavail, blocks, bsize } = await statfs(folder);
  const reserve = holdsBackup ? blocks * bsize * backupFraction : reserveOf({ blocks, bsize });
  return Math.max(0, bavail * bsize - reserve);
}

export interface ScratchFolder {
  readonly path: string;
  /** True if the backup is written to the same file system, and so needs its share of the free space. */
  readonly holdsBackup?: boolean;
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
