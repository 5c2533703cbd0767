/**
 * Opens an internal qcow2 snapshot at the size that the disk had when the snapshot was taken. `--load-snapshot` keeps
 * the current size of the image, so it cuts a snapshot off after a rollback to a smaller disk. For the offsets, see
 * docs/interop/qcow2 in QEMU.
 */
import { type FileHandle, open, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { run } from '../../host/process/exec.ts';
import type { ImageSource } from '../driver.ts';
import { readImageHeader } from './image-header.ts';

const header = { backingOffset: 8, backingLength: 16, size: 24, l1Size: 36, l1Offset: 40, autoclear: 88 };
/** QEMU does not open an image with more snapshots. */
const maxSnapshots = 65_536;
/** Size of the largest qcow2 cluster. The header and the backing file name are in the first cluster. */
const headBytes = 2 * 1024 ** 2;

/**
 * Returns the `--image-opts` that present the snapshot as the current state of a read-only image, or undefined if
 * `--load-snapshot` gives the right size. The image file is not changed: QEMU reads it through an overlay in `folder`
 * that replaces only its header.
 */
export async function snapshotViewOptions(
  { source, format, snapshot }: ImageSource,
  folder: string,
): Promise<string | undefined> {
  if (snapshot === undefined || format !== 'qcow2' || source.driver !== 'file') return undefined;
  const path = String(source.filename);
  const current = await readImageHeader(path, 'qcow2');
  if (!current) return undefined;
  const file = await open(path, 'r');
  try {
    const entry = await findSnapshot(file, snapshot);
    if (!entry || entry.size === BigInt(current.virtualSize)) return undefined;
    const head = await readAt(file, 0, headBytes);
    head.writeBigUInt64BE(entry.size, header.size);
    head.writeUInt32BE(entry.l1Size, header.l1Size);
    head.writeBigUInt64BE(entry.l1Offset, header.l1Offset);
    // Version 3 only: mark persistent bitmaps as invalid, because they have the current size.
    if (head.readUInt32BE(4) >= 3) head.writeBigUInt64BE(0n, header.autoclear);
    if (current.backingFile !== undefined) {
      // QEMU cannot resolve a relative name through the overlay.
      const offset = Number(head.readBigUInt64BE(header.backingOffset));
      head.writeUInt32BE(
        head.write(resolve(dirname(path), current.backingFile), offset),
        header.backingLength,
      );
    }
    const overlay = await createOverlay(folder, head, (await file.stat()).size);
    const layers = Object.entries({ file: overlay, backing: path }).map(
      ([role, name]) => `file.${role}.driver=file,file.${role}.filename=${name.replaceAll(',', ',,')}`,
    );
    return ['driver=qcow2,file.driver=qcow2', ...layers].join(',');
  } finally {
    await file.close();
  }
}

/** Creates an image of at least `size` bytes in which exactly the range of `head` is allocated. */
async function createOverlay(folder: string, head: Buffer, size: number): Promise<string> {
  const [raw, overlay] = [join(folder, 'head.raw'), join(folder, 'head.qcow2')];
  await writeFile(raw, head, { mode: 0o600 });
  await run('qemu-img', ['convert', '-q', '-S', '0', '-f', 'raw', '-O', 'qcow2', raw, overlay]);
  await run('qemu-img', [
    'resize',
    '-q',
    '-f',
    'qcow2',
    overlay,
    `+${Math.ceil(size / headBytes) * headBytes}`,
  ]);
  return overlay;
}

/** Returns undefined if the snapshot does not exist, or if its entry records no disk size. */
async function findSnapshot(file: FileHandle, name: string) {
  const head = await readAt(file, 0, 72);
  let offset = Number(head.readBigUInt64BE(64));
  for (let left = Math.min(head.readUInt32BE(60), maxSnapshots); left > 0; left--) {
    const entry = await readAt(file, offset, 56);
    const extraBytes = entry.readUInt32BE(36);
    const nameOffset = offset + 40 + extraBytes + entry.readUInt16BE(12);
    const nameBytes = entry.readUInt16BE(14);
    if (extraBytes >= 16 && (await readAt(file, nameOffset, nameBytes)).toString('utf8') === name)
      return {
        l1Offset: entry.readBigUInt64BE(0),
        l1Size: entry.readUInt32BE(8),
        size: entry.readBigUInt64BE(48),
      };
    offset = Math.ceil((nameOffset + nameBytes) / 8) * 8;
  }
  return undefined;
}

/** Bytes beyond the end of the file read as zeros. */
async function readAt(file: FileHandle, offset: number, length: number): Promise<Buffer> {
  const bytes = Buffer.alloc(length);
  await file.read(bytes, 0, length, offset);
  return bytes;
}
