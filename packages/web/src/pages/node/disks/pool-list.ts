/** Merges the ZFS pools, thin pools, volume groups and directories on a node's disks into a single list. */
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  disksDirectoryList,
  disksDirectoryRemove,
  disksLvmList,
  disksLvmRemove,
  disksThinList,
  disksThinRemove,
  disksZfsList,
  disksZfsRemove,
} from '@ryokan/api/methods/storage/disks.ts';
import { useCall } from '../../../api/query.ts';
import { type ApiRequest, requestOf } from '../../../api/request.ts';
import type { Tone } from '../../../components/badge.tsx';
import type { StorageKind } from './disk-layout.ts';

export interface DiskPool {
  readonly kind: StorageKind;
  readonly name: string;
  /** The volume group of a thin pool. */
  readonly group?: string;
  /** Size in bytes. Not available for directories. */
  readonly size?: number;
  readonly used?: number;
  readonly health?: string;
  /** The underlying disks, or the mount point of a directory. */
  readonly location: string;
  /** Number of volumes in a volume group. The group can only be removed when it is empty. */
  readonly volumes?: number;
}

/**
 * Maps a ZFS health state to a badge color. `DEGRADED` pools still work with reduced redundancy, and all
 * other states except `ONLINE` are failures.
 */
export const healthTone = (health: string): Tone =>
  health === 'ONLINE' ? 'good' : health === 'DEGRADED' ? 'warn' : 'bad';

export const poolKey = ({ kind, group, name }: DiskPool): string => [kind, group, name].join('/');

type Groups = ResultOf<typeof disksLvmList>['children'];

const disksOf = (groups: Groups, name: string): string =>
  (groups.find((group) => group.name === name)?.children ?? []).map((disk) => disk.name).join(', ');

export function poolsOf(lists: {
  readonly zfs?: ResultOf<typeof disksZfsList> | undefined;
  readonly thin?: ResultOf<typeof disksThinList> | undefined;
  readonly groups?: Groups | undefined;
  readonly directories?: ResultOf<typeof disksDirectoryList> | undefined;
}): DiskPool[] {
  const { zfs = [], thin = [], groups = [], directories = [] } = lists;
  return [
    ...zfs.map(({ name, size, alloc, health }) => ({
      kind: 'zfs' as const,
      name,
      size,
      used: alloc,
      health,
      location: '',
    })),
    ...thin.map(({ lv, vg, lv_size: size, used }) => ({
      kind: 'lvmthin' as const,
      name: lv,
      group: vg,
      size,
      used,
      location: disksOf(groups, vg),
    })),
    ...groups.map(({ name, size, free, lvcount = 0 }) => ({
      kind: 'lvm' as const,
      name,
      size,
      used: size - free,
      volumes: lvcount,
      location: disksOf(groups, name),
    })),
    ...directories.map(({ path, device }) => ({
      kind: 'directory' as const,
      name: path.slice(path.lastIndexOf('/') + 1),
      location: `${path} (${device})`,
    })),
  ];
}

export function usePools(node: string) {
  const zfs = useCall(disksZfsList, { node });
  const thin = useCall(disksThinList, { node });
  const lvm = useCall(disksLvmList, { node });
  const directories = useCall(disksDirectoryList, { node });
  const all = [zfs, thin, lvm, directories];
  const failed = all.find(({ error }) => error);
  return {
    pools: poolsOf({
      zfs: zfs.data,
      thin: thin.data,
      groups: lvm.data?.children,
      directories: directories.data,
    }),
    loaded: all.every(({ isPending }) => !isPending),
    error: failed?.error,
    refetch: () => {
      for (const query of all) void query.refetch();
    },
  };
}

export interface Cleanup {
  readonly 'cleanup-config': boolean;
  readonly 'cleanup-disks': boolean;
}

export function poolRemoval(node: string, pool: DiskPool, cleanup: Cleanup): ApiRequest {
  const { kind, name, group = '' } = pool;
  const params = { node, name, ...cleanup };
  if (kind === 'zfs') return requestOf(disksZfsRemove, params);
  if (kind === 'lvm') return requestOf(disksLvmRemove, params);
  if (kind === 'directory') return requestOf(disksDirectoryRemove, params);
  return requestOf(disksThinRemove, { ...params, 'volume-group': group });
}
