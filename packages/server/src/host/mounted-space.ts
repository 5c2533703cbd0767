/** Reports the disk usage of a mount point as seen by a given process. */
import { readdirSync, readFileSync, statfsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { readTextIfPresent } from './files.ts';

/** All sizes are in bytes. */
export interface MountedSpace {
  readonly total: number;
  readonly used: number;
  readonly available: number;
}

/**
 * Returns the usage of mount point `point` in the mount namespace of process `pid`, or undefined if the
 * process has exited. For a btrfs subvolume with a quota, the quota is reported as the total size. statfs(2)
 * alone would report the size of the whole pool.
 */
export function mountedSpace(pid: number, point: string): MountedSpace | undefined {
  try {
    const { blocks, bfree, bavail, bsize } = statfsSync(join(`/proc/${pid}/root`, point));
    const whole = { total: blocks * bsize, used: (blocks - bfree) * bsize, available: bavail * bsize };
    const group = quotaGroup(readFileSync(`/proc/${pid}/mountinfo`, 'utf8'), point);
    if (!group) return whole;
    const { used, limit } = group;
    if (limit === 0) return { ...whole, used };
    return { total: limit, used, available: Math.max(0, Math.min(limit - used, whole.available)) };
  } catch {
    return undefined;
  }
}

/**
 * Returns the quota usage and limit of the btrfs subvolume mounted at `point`. Returns undefined for other
 * file systems or if quotas are disabled.
 */
function quotaGroup(mountinfo: string, point: string): { used: number; limit: number } | undefined {
  const line = mountinfo.split('\n').findLast((entry) => entry.split(' ')[4] === point);
  const [, device = '', options = ''] = / - btrfs (\S+) (\S+)$/.exec(line ?? '') ?? [];
  const id = /(?:^|,)subvolid=(\d+)/.exec(options)?.[1];
  if (id === undefined) return undefined;
  const folder = '/sys/fs/btrfs';
  const pool = readdirSync(folder).find(
    (name) => readTextIfPresent(join(folder, name, 'devices', basename(device), 'dev')) !== undefined,
  );
  const read = (name: string) => readTextIfPresent(join(folder, pool ?? '', 'qgroups', `0_${id}`, name));
  const used = read('referenced');
  return used === undefined ? undefined : { used: Number(used), limit: Number(read('max_referenced') ?? 0) };
}
