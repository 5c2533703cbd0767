/** Recognizes the logical volumes that interrupted operations have left in a volume group or thin pool. */
import type { Leftover } from '../../core/driver.ts';

type Row = Readonly<
  Record<'lv_name' | 'lv_size' | 'lv_attr' | 'lv_time' | 'lv_tags' | 'data_percent', string>
>;

/** A volume with one of these prefixes takes the place of its image if that is missing. */
const standInPrefix = /^(?:new|old|restored)_/;

/** Returns true for the name that `saferemove` gives a volume before it zeroes it. */
export const isBeingZeroed = (name: string): boolean => /^del_.+_[0-9a-f]{8}$/.test(name);

export function leftoversIn(rows: readonly Row[]): Leftover[] {
  const names = new Set(rows.map((row) => row.lv_name));
  const snapshotPrefixes = [...names].map(
    (name) => `snap_${name.replace(standInPrefix, '').replace(/\.qcow2$/, '')}_`,
  );
  return rows.flatMap((row): Leftover | [] => {
    const { lv_name: name, lv_attr: attributes, lv_tags: tags } = row;
    const [, stem, vmid] =
      /^(?:(?:del|tmp|new|old|restored|snap)_)+((?:vm|base)-(\d+)-[^_]*)/.exec(name) ?? [];
    const isOpen = attributes[5] === 'o';
    if (vmid === undefined || isOpen) return [];
    const size = Number(row.lv_size);
    const used = Math.round((size * Number(row.data_percent || 100)) / 100);
    const facts = { name, size, used, time: Number(row.lv_time), vmid: Number(vmid) };
    if (isBeingZeroed(name)) return { ...facts, kind: 'temporary' };
    const target = name.replace(standInPrefix, '');
    if (target.startsWith('snap_') && !snapshotPrefixes.some((prefix) => target.startsWith(prefix)))
      return { ...facts, kind: 'snapshot', image: name.endsWith('.qcow2') ? `${stem}.qcow2` : stem };
    const isTemporary = name.startsWith('tmp_') || (target !== name && names.has(target));
    // An administrator's volume can have such a name too, but not the tag.
    return isTemporary && tags.split(',').includes(`pve-vm-${vmid}`) ? { ...facts, kind: 'temporary' } : [];
  });
}
