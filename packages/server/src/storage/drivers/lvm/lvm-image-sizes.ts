/**
 * Reads the virtual sizes of qcow2 volumes from the physical volumes. This works for volumes that are not
 * active on this node, and does not depend on a mapping that may be stale.
 */
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { errorCode } from '../../../host/files.ts';
import { readImageHeaderOf } from '../../images/image-header.ts';
import { lvmReport } from '../../tools/lvm.ts';

const fields = [
  ...['pv_name', 'pe_start', 'pvseg_start', 'vg_extent_size'],
  ...['lv_name', 'seg_start', 'devices'],
] as const;

/** Largest logical block size of a disk. A qcow2 header and its backing file name fit into one block. */
const blockBytes = 4096;

/** Returns the virtual size in bytes by volume name. Omits volumes whose header cannot be read. */
export async function readVirtualSizes(
  group: string,
  names: readonly string[],
): Promise<Map<string, number>> {
  const sizes = new Map<string, number>();
  if (names.length === 0) return sizes;
  const wanted = new Set(names);
  const readBlock = directReader();
  for (const row of await lvmReport('pvs', fields, '--segments', '--select', `vg_name="${group}"`)) {
    // A striped segment has one row per stripe. The header is on the first stripe.
    const isFirst =
      Number(row.seg_start) === 0 && row.devices.startsWith(`${row.pv_name}(${row.pvseg_start})`);
    if (!isFirst || !wanted.has(row.lv_name)) continue;
    const position = Number(row.pe_start) + Number(row.pvseg_start) * Number(row.vg_extent_size);
    const block = await readBlock(row.pv_name, position).catch(() => Buffer.alloc(0));
    const header = await readImageHeaderOf(async (at, length) => block.subarray(at, at + length), 'qcow2');
    if (header) sizes.set(row.lv_name, header.virtualSize);
  }
  return sizes;
}

/**
 * Returns a function that reads one block with O_DIRECT, because the page cache of a physical volume misses
 * writes by guests and other nodes. Each call overwrites the previous result.
 */
function directReader(): (device: string, position: number) => Promise<Buffer> {
  const memory = Buffer.alloc(2 * blockBytes);
  let start = 0;
  return async (device, position) => {
    const file = await open(device, constants.O_RDONLY | constants.O_DIRECT);
    try {
      // O_DIRECT needs aligned memory, and Node.js does not expose addresses. Try offsets until one works.
      for (let at = start; ; at += 8) {
        try {
          const { bytesRead } = await file.read(memory, at, blockBytes, position);
          start = at;
          return memory.subarray(at, at + bytesRead);
        } catch (error) {
          if (errorCode(error) !== 'EINVAL' || at >= blockBytes) throw error;
        }
      }
    } finally {
      await file.close();
    }
  };
}
