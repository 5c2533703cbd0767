/** Tells the OSDs of this Ceph cluster from those that an earlier cluster has left on the disks, with the same IDs. */
import { realpath } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { readDirOrEmpty, readTextIfPresent } from '../../host/files.ts';
import { backingDisks } from '../../storage/hardware/disks/backing-disks.ts';
import type { Disk } from '../../storage/hardware/disks/disk.ts';

/** The names of the disks that hold the data of each OSD. */
export type OsdDisks = ReadonlyMap<number, readonly string[]>;

export async function ownOsdDisks(fsid: string | undefined, folder = '/var/lib/ceph/osd'): Promise<OsdDisks> {
  const disks = new Map<number, string[]>();
  for (const name of fsid === undefined ? [] : readDirOrEmpty(folder)) {
    const id = /^ceph-(\d+)$/.exec(name)?.[1];
    if (id === undefined || readTextIfPresent(join(folder, name, 'ceph_fsid'))?.trim() !== fsid) continue;
    // An OSD whose disk is missing has no disk to list.
    const device = await realpath(join(folder, name, 'block')).catch(() => undefined);
    // The disks of a lab node are files.
    if (device)
      disks.set(Number(id), device.startsWith('/dev/') ? await backingDisks(device) : [basename(device)]);
  }
  return disks;
}

export const holdsOwnOsd = (
  { osds, path, parent }: Pick<Disk, 'osds' | 'path' | 'parent'>,
  own: OsdDisks,
): boolean => osds.some((id) => own.get(id)?.includes(basename(parent ?? path)));
