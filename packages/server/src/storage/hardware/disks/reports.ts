/** Lists the node's LVM volume groups, thin pools and ZFS pools with their usage. A node without the tools has none. */

import type { ResultOf } from '@ryokan/api/method.ts';
import type { disksLvmList, disksThinList, disksZfsList } from '@ryokan/api/methods/storage/disks.ts';
import { hasProgram } from '../../../host/process/tools.ts';
import { lvmReport } from '../../tools/lvm.ts';
import { zfsRows } from '../../tools/zfs.ts';

export async function volumeGroupTree(): Promise<ResultOf<typeof disksLvmList>> {
  if (!hasProgram('vgs')) return { leaf: 0, children: [] };
  const [groups, volumes] = await Promise.all([
    lvmReport('vgs', ['vg_name', 'vg_size', 'vg_free', 'lv_count']),
    lvmReport('pvs', ['pv_name', 'vg_name', 'pv_size', 'pv_free']),
  ]);
  const children = groups.map((group) => ({
    name: group.vg_name,
    size: Number(group.vg_size),
    free: Number(group.vg_free),
    leaf: 0 as const,
    lvcount: Number(group.lv_count),
    children: volumes
      .filter((row) => row.vg_name === group.vg_name)
      .map((row) => ({
        name: row.pv_name,
        size: Number(row.pv_size),
        free: Number(row.pv_free),
        leaf: 1 as const,
      })),
  }));
  return { leaf: 0 as const, children };
}

export async function thinPoolReport(): Promise<ResultOf<typeof disksThinList>> {
  if (!hasProgram('lvs')) return [];
  const fields = ['lv_name', 'vg_name', 'lv_attr', 'lv_size', 'data_percent'] as const;
  const rows = await lvmReport('lvs', [...fields, 'lv_metadata_size', 'metadata_percent']);
  const share = (size: string, percent: string) => Math.round((Number(size) * Number(percent)) / 100);
  return rows
    .filter((row) => row.lv_attr.startsWith('t'))
    .map((row) => ({
      lv: row.lv_name,
      vg: row.vg_name,
      lv_size: Number(row.lv_size),
      used: share(row.lv_size, row.data_percent),
      metadata_size: Number(row.lv_metadata_size),
      metadata_used: share(row.lv_metadata_size, row.metadata_percent),
    }));
}

export async function zfsPoolReport(): Promise<ResultOf<typeof disksZfsList>> {
  if (!hasProgram('zpool')) return [];
  const rows = await zfsRows('zpool', ['name', 'size', 'free', 'alloc', 'frag', 'dedup', 'health']);
  return rows.map(({ name, size, free, alloc, frag, dedup, health }) => ({
    name,
    size: Number(size),
    free: Number(free),
    alloc: Number(alloc),
    frag: Number(frag) || 0,
    dedup: Number.parseFloat(dedup),
    health,
  }));
}
