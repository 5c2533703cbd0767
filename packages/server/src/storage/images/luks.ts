/**
 * Encrypted disks (image format `luks`): a LUKS header, then the disk, in a volume that the drivers treat as plain bytes. QEMU
 * and its programs encrypt and decrypt. What is here is the same for every storage: the header comes as a file.
 */
import { open, rm } from 'node:fs/promises';
import { ExecError, run } from '../../host/process/exec.ts';
import type { ImageSource, KeyFile, VolumeFormat } from '../driver.ts';
import { stagingPath } from '../uploads/staging.ts';
import { fillImage, imageOptions, keyObject, keyObjects } from './qemu-img.ts';

/**
 * Bytes before the disk. QEMU needs 2 MiB; storages give space in pieces of up to 4 MiB, and with all of one the disk
 * has exactly the size that was asked for.
 */
const headerSize = 4 * 1024 ** 2;
/** Field of the header that says in sectors where the disk begins, big-endian (LUKS1 On-Disk Format, section 2). */
const payloadOffset = 104;

/** What a volume of this format takes for a disk of `size` bytes. */
export const volumeSizeFor = (format: VolumeFormat, size: number): number =>
  format === 'luks' ? size + headerSize : size;

/** The disk in a volume of `size` bytes. */
export const diskSizeIn = (format: VolumeFormat, size: number): number =>
  format === 'luks' ? Math.max(0, size - headerSize) : size;

/** Keys are random, so that slow guessing protects nothing: QEMU shall not spend a second on it at each start. */
const quickly = 'iter-time=10';

/**
 * To choose how slow guessing shall be, qemu-img measures its own processor time, and gives up where the kernel has counted none yet: by
 * chance, as this is counted in ticks.
 */
async function qemuImg(...args: readonly string[]): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await run('qemu-img', args);
      return;
    } catch (error) {
      const isChance = error instanceof ExecError && /accurate CPU usage/.test(error.stderr);
      if (!isChance || attempt === 20) throw error;
    }
  }
}

/** Writes a header for `key` into a new volume. `folder`: of the node, for root alone. */
export async function formatLuks(image: ImageSource, key: KeyFile, folder: string): Promise<void> {
  const header = stagingPath(folder);
  try {
    const options = ['-f', 'luks', '-o', `key-secret=${key.id},${quickly}`];
    await qemuImg('create', '-q', '--object', keyObject(key), ...options, header, '0');
    const file = await open(header, 'r+');
    const sectors = Buffer.alloc(4);
    sectors.writeUInt32BE(headerSize / 512);
    await file.write(sectors, 0, sectors.length, payloadOffset);
    await file.close();
    const from = { source: { driver: 'file', filename: header }, format: 'raw' } as const;
    await fillImage({ from, to: { source: image.source, format: 'raw' }, zeroed: false });
  } finally {
    await rm(header, { force: true });
  }
}

/** Whether the disk opens by the key that `image` has. */
export async function isOpened(image: ImageSource): Promise<boolean> {
  try {
    // Unlike `info`, this opens it for reading.
    const look = ['map', '--output=json', '--max-length=512'];
    await run('qemu-img', [...look, ...keyObjects(image), '--image-opts', imageOptions(image)]);
    return true;
  } catch (error) {
    if (error instanceof ExecError && /Invalid password/.test(error.stderr)) return false;
    throw error;
  }
}

/** Lets another key open a disk. `image` has the present one. */
export const addKey = (image: ImageSource, key: KeyFile): Promise<void> =>
  amend(image, key, ['state=active', `new-secret=${key.id}`, quickly]);

/** Keeps a key from opening a disk that `image` opens by another one. */
export const dropKey = (image: ImageSource, key: KeyFile): Promise<void> =>
  amend(image, key, ['state=inactive', `old-secret=${key.id}`]);

async function amend(image: ImageSource, key: KeyFile, options: readonly string[]): Promise<void> {
  const keys = [image.key, key].flatMap((one) => (one ? ['--object', keyObject(one)] : []));
  await qemuImg('amend', '-q', ...keys, '-o', options.join(','), '--image-opts', imageOptions(image));
}
