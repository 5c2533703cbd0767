/**
 * The disks of a node of `./ryokan lab`. Such a node has no block devices of its own, so sparse files serve as
 * disks for Ceph.
 */
import { closeSync, openSync, readlinkSync, readSync, statSync, truncateSync } from 'node:fs';
import { basename, join } from 'node:path';
import { errorCode, readDirOrEmpty } from '../../../host/files.ts';
import type { Disk } from './disk.ts';

const diskFolder = '/var/lib/ceph/lab-disks';
const osdsFolder = '/var/lib/ceph/osd';
const blueStoreLabel = 'bluestore block device';

/** Returns the disk of each OSD folder by OSD ID. The disk itself may have been removed. */
export function labDisksByOsd(): Map<number, string> {
  const disks = new Map<number, string>();
  for (const name of readDirOrEmpty(osdsFolder)) {
    const id = /^ceph-(\d+)$/.exec(name)?.[1];
    try {
      if (id !== undefined) disks.set(Number(id), readlinkSync(join(osdsFolder, name, 'block')));
    } catch (error) {
      if (errorCode(error) !== 'ENOENT') throw error;
    }
  }
  return disks;
}

export function readLabDisks(): Disk[] {
  const users = [...labDisksByOsd()];
  return readDirOrEmpty(diskFolder)
    .sort()
    .map((name) => {
      const path = join(diskFolder, name);
      const osds = users.filter(([, disk]) => disk === path).map(([id]) => id);
      return {
        path,
        kind: 'ssd',
        size: statSync(path).size,
        gpt: false,
        mounted: false,
        ...(osds.length > 0 || hasBlueStoreLabel(path) ? { used: 'Ceph' } : {}),
        usage: osds.map((id) => `Ceph osd.${id}`),
        osds,
        model: 'Lab disk',
        serial: basename(path),
      };
    });
}

function hasBlueStoreLabel(path: string): boolean {
  const start = Buffer.alloc(blueStoreLabel.length);
  const file = openSync(path, 'r');
  try {
    readSync(file, start);
  } finally {
    closeSync(file);
  }
  return start.toString('latin1') === blueStoreLabel;
}

export const isLabDisk = (path: string): boolean =>
  readDirOrEmpty(diskFolder).some((name) => join(diskFolder, name) === path);

/** Discards the content of the file and keeps its size. */
export function eraseLabDisk(path: string): void {
  const { size } = statSync(path);
  truncateSync(path, 0);
  truncateSync(path, size);
}
