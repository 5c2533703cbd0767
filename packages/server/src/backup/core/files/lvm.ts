/**
 * Finds the LVM2 logical volumes on a physical volume by parsing its metadata. Only linear volumes that are
 * entirely on this physical volume can be read. Thin, mirrored and multi-disk volumes are only listed. The
 * format is defined in lib/format_text/layout.h of lvm2.
 */
import type { ServedDisk } from '../../../storage/images/nbd/server.ts';
import type { Slice } from './sliced-disk.ts';

const sector = 512;
const areaMagic = ' LVM2 x[5A%r0N*>';
/** Size limit for the metadata text, far above any realistic size. */
const maxMetadataBytes = 4 * 1024 ** 2;

type Value = string | number | readonly (string | number)[] | Section;
interface Section {
  readonly [key: string]: Value | undefined;
}

export interface LogicalVolume {
  /** Volume group and volume name, such as `vg0-root`. */
  readonly name: string;
  /** Undefined if the volume cannot be read from this physical volume. */
  readonly slices: readonly Slice[] | undefined;
}

/** Returns undefined if the disk is not a physical volume. Throws if the physical volume is corrupt. */
export async function logicalVolumes(disk: ServedDisk): Promise<LogicalVolume[] | undefined> {
  if (disk.size < 8 * sector) return undefined;
  const labels = await disk.read(0, 4 * sector);
  const label = [0, 1, 2, 3].map((number) => number * sector).find((place) => isLabel(labels, place));
  if (label === undefined) return undefined;
  const header = label + labels.readUInt32LE(label + 20);
  const id = labels.toString('latin1', header, header + 32);
  const area = metadataArea(labels, header + 40);
  return area === undefined ? [] : volumesIn(await readMetadataText(disk, area), id, disk.size);
}

const isLabel = (data: Buffer, place: number): boolean =>
  data.toString('latin1', place, place + 8) === 'LABELONE' &&
  data.toString('latin1', place + 24, place + 32) === 'LVM2 001';

/**
 * Returns the offset of the first metadata area. The header has two zero-terminated lists: data areas, then
 * metadata areas.
 */
function metadataArea(data: Buffer, begin: number): number | undefined {
  let place = begin;
  while (data.readBigUInt64LE(place) !== 0n) place += 16;
  const area = Number(data.readBigUInt64LE(place + 16));
  return area === 0 ? undefined : area;
}

async function readMetadataText(disk: ServedDisk, area: number): Promise<string> {
  const header = await disk.read(area, sector);
  if (header.toString('latin1', 4, 20) !== areaMagic) throw new Error('no metadata area');
  const [areaSize, offset, size] = [32, 40, 48].map((place) => Number(header.readBigUInt64LE(place)));
  if (!areaSize || !offset || !size || size > maxMetadataBytes || offset > areaSize)
    throw new Error('a damaged metadata area');
  // The area is a ring buffer. The text wraps around to just after the header in the first sector.
  const first = Math.min(size, areaSize - offset);
  const parts = [await disk.read(area + offset, first)];
  if (first < size) parts.push(await disk.read(area + sector, size - first));
  // The size includes the NUL byte that terminates the text.
  return Buffer.concat(parts).toString('utf8').replace(/\0$/, '');
}

/** Exported for tests. */
export function volumesIn(text: string, pvId: string, diskSize: number): LogicalVolume[] {
  const [name, group] = Object.entries(parseMetadata(text)).find(([, value]) => isSection(value)) ?? [];
  if (name === undefined || !isSection(group)) return [];
  const pvs = isSection(group.physical_volumes) ? Object.entries(group.physical_volumes) : [];
  const own = pvs.find(([, pv]) => isSection(pv) && String(pv.id).replaceAll('-', '') === pvId);
  if (!own || !isSection(own[1])) return [];
  const extent = Number(group.extent_size) * sector;
  const begin = Number(own[1].pe_start) * sector;
  const lvs = isSection(group.logical_volumes) ? Object.entries(group.logical_volumes) : [];
  return lvs.flatMap(([lv, section]): LogicalVolume[] => {
    if (!isSection(section)) return [];
    const slices = slicesOf(section, own[0], begin, extent);
    const isInside = slices?.every(({ offset, length }) => length > 0 && offset + length <= diskSize);
    const isVisible = Array.isArray(section.status) && section.status.includes('VISIBLE');
    return isInside || isVisible ? [{ name: `${name}-${lv}`, slices: isInside ? slices : undefined }] : [];
  });
}

function slicesOf(lv: Section, pv: string, begin: number, extent: number): Slice[] | undefined {
  const slices: Slice[] = [];
  for (let number = 1; number <= Number(lv.segment_count); number++) {
    const segment = lv[`segment${number}`];
    if (!isSection(segment) || segment.type !== 'striped' || segment.stripe_count !== 1) return undefined;
    const [on, at] = Array.isArray(segment.stripes) ? segment.stripes : [];
    if (on !== pv) return undefined;
    slices.push({ offset: begin + Number(at) * extent, length: Number(segment.extent_count) * extent });
  }
  return slices.length > 0 ? slices : undefined;
}

const isSection = (value: Value | undefined): value is Section =>
  typeof value === 'object' && !Array.isArray(value);

/** Parses the LVM text format `name { key = value … }`, in which `#` starts a comment. */
export function parseMetadata(text: string): Section {
  const words = text.replaceAll(/#[^\n"]*$/gm, '').match(/"(?:[^"\\]|\\.)*"|[{}=[\],]|[^\s{}=[\],"]+/g) ?? [];
  let place = 0;
  const scalar = (word = ''): string | number =>
    word.startsWith('"') ? word.slice(1, -1) : /^-?\d+$/.test(word) ? Number(word) : word;
  const section = (): Section => {
    const values: Record<string, Value> = Object.create(null);
    while (place < words.length && words[place] !== '}') {
      const key = words[place++] ?? '';
      const next = words[place++];
      if (next === '{') {
        values[key] = section();
        place++;
      } else if (next === '=' && words[place] === '[') {
        const list: (string | number)[] = [];
        for (place++; place < words.length && words[place] !== ']'; place++)
          if (words[place] !== ',') list.push(scalar(words[place]));
        place++;
        values[key] = list;
      } else if (next === '=') values[key] = scalar(words[place++]);
      else throw new Error(`metadata cannot be read at '${key}'`);
    }
    return values;
  };
  return section();
}
