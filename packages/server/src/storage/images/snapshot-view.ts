/**
 * Opens an internal qcow2 snapshot at the size that the disk had when the snapshot was taken. `--load-snapshot` keeps
 * the current size of the image, so it cuts a snapshot off after a rollback to a smaller disk. For the offsets, see
 * docs/interop/qcow2 in QEMU.
 */
import { constants } from 'node:fs';
import { type FileHandle, open, realpath, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { run } from '../../host/process/exec.ts';
import type { ImageSource } from '../core/driver.ts';
import { readImageHeader } from './image-header.ts';
import { resizedSnapshotOf } from './snapshot-size.ts';

const header = { backingOffset: 8, backingLength: 16, size: 24, l1Size: 36, l1Offset: 40, autoclear: 88 };
/** Size of the largest qcow2 cluster. The header and the backing file name are in the first cluster. */
const headBytes = 2 * 1024 ** 2;
/** `O_TMPFILE`, which Node.js does not define. */
const unnamedFile = 0o20000000 | constants.O_DIRECTORY;

/**
 * Returns the `--image-opts` that present the snapshot as the current state of a read-only image, or undefined if
 * `--load-snapshot` gives the right size. The image file is not changed: QEMU reads it through an overlay in `folder`
 * that replaces only its header.
 */
export function snapshotViewOptions(image: ImageSource, folder: string): Promise<string | undefined> {
  return createView(image, join(folder, 'head.raw'), join(folder, 'head.qcow2'));
}

async function createView(image: ImageSource, raw: string, overlay: string): Promise<string | undefined> {
  const entry = await resizedSnapshotOf(image);
  if (!entry) return undefined;
  const path = String(image.source.filename);
  const current = await readImageHeader(path, 'qcow2');
  const file = await open(path, 'r');
  try {
    const head = await readAt(file, 0, headBytes);
    head.writeBigUInt64BE(entry.size, header.size);
    head.writeUInt32BE(entry.l1Size, header.l1Size);
    head.writeBigUInt64BE(entry.l1Offset, header.l1Offset);
    // Version 3 only: mark persistent bitmaps as invalid, because they have the current size.
    if (head.readUInt32BE(4) >= 3) head.writeBigUInt64BE(0n, header.autoclear);
    if (current?.backingFile !== undefined) {
      // QEMU cannot resolve a relative name through the overlay.
      const offset = Number(head.readBigUInt64BE(header.backingOffset));
      head.writeUInt32BE(
        head.write(resolve(dirname(path), current.backingFile), offset),
        header.backingLength,
      );
    }
    await createOverlay(raw, overlay, head, (await file.stat()).size);
    const layers = Object.entries({ file: overlay, backing: path }).map(
      ([role, name]) => `file.${role}.driver=file,file.${role}.filename=${name.replaceAll(',', ',,')}`,
    );
    return ['driver=qcow2,file.driver=qcow2', ...layers].join(',');
  } finally {
    await file.close();
  }
}

/** Calls `work` with the result of `snapshotViewOptions`, which is valid until `work` has settled. */
export async function withSnapshotView<T>(
  image: ImageSource,
  work: (view: string | undefined) => Promise<T>,
): Promise<T> {
  if (!(await resizedSnapshotOf(image))) return work(undefined);
  return withUnnamedFile((raw) =>
    withUnnamedFile(async (overlay) => work(await createView(image, raw, overlay))),
  );
}

/** Provides a file that child processes can open, and that leaves nothing behind if this process is killed. */
async function withUnnamedFile<T>(work: (path: string) => Promise<T>): Promise<T> {
  const file = await open(tmpdir(), unnamedFile | constants.O_RDWR, 0o600);
  try {
    return await work(join(await realpath('/proc/self'), 'fd', String(file.fd)));
  } finally {
    await file.close();
  }
}

/** Creates an image of at least `size` bytes in which exactly the range of `head` is allocated. */
async function createOverlay(raw: string, overlay: string, head: Buffer, size: number): Promise<void> {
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
}

/** Bytes beyond the end of the file read as zeros. */
async function readAt(file: FileHandle, offset: number, length: number): Promise<Buffer> {
  const bytes = Buffer.alloc(length);
  await file.read(bytes, 0, length, offset);
  return bytes;
}
