/** Finds the files that QEMU's VMDK driver (block/vmdk.c) would open for an image. */
import { basename, dirname, join } from 'node:path';
import { withImageFile } from './image-header.ts';

/** QEMU reads at most this much of a descriptor file. */
const maxDescriptorBytes = 1024 * 1024;
/** QEMU searches the 20 sectors after the header of a sparse extent for a parent. */
const headBytes = 21 * 512;
const parentKey = 'parentFileNameHint';

/** Goes by VMware's naming scheme, because QEMU can rewrite the list in the descriptor. */
export function isExtentOf(image: string, name: string): boolean {
  const stem = basename(image, '.vmdk');
  return name.startsWith(stem) && /^-(?:flat|[sf]\d+)\.vmdk$/.test(name.slice(stem.length));
}

/** Returns the first reference to a file that is not one of the image's own extents. */
export async function foreignVmdkReference(image: string): Promise<string | undefined> {
  const head = await readStart(image, headBytes);
  if (head.includes(parentKey)) return parentKey;
  if (hasSparseMagic(head)) return embedsExtentList(head) ? 'descriptor' : undefined;
  const descriptor = (await readStart(image, maxDescriptorBytes)).toString('latin1');
  for (const [, type, name = ''] of descriptor.matchAll(/(FLAT|SPARSE|VMFS)\s*(?="([^\n\r"]*))/g)) {
    if (!isExtentOf(image, name)) return name;
    if (type !== 'SPARSE') continue;
    const extent = await readStart(join(dirname(image), name), 512).catch(() => undefined);
    if (extent && embedsExtentList(extent)) return name;
  }
  return undefined;
}

const readStart = (path: string, bytes: number) => withImageFile(path, (read) => read(0, bytes));

const hasSparseMagic = (head: Buffer): boolean => /^(?:KDMV|COWD)/.test(head.toString('latin1', 0, 4));

/** QEMU treats a sparse extent with the capacity 0 as a descriptor. */
const embedsExtentList = (head: Buffer): boolean =>
  head.toString('latin1', 0, 4) === 'KDMV' && head.subarray(12, 20).every((byte) => byte === 0);
