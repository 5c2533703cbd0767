/**
 * Encrypted disks (image format `luks`). A volume holds a LUKS header followed by the disk data, and drivers
 * treat it as plain bytes. QEMU and its tools do the encryption. This module is independent of the storage
 * type, because it builds the header in a temporary file.
 *
 * The storage manager writes the header and adds the key to the options with which QEMU opens the volume.
 */
import { open, rm } from 'node:fs/promises';
import { ExecError, run } from '../../host/process/exec.ts';
import type { ImageSource, KeyFile, VolumeFormat } from '../core/driver.ts';
import { stagingPath } from '../sources/uploads/staging.ts';
import { fillImage, imageOptions, keyObject, keyObjects } from './qemu-img.ts';

/**
 * Bytes reserved before the disk data. QEMU needs 2 MiB, but storages allocate in units of up to 4 MiB.
 * Reserving a whole unit gives the disk exactly the requested size.
 */
const headerSize = 4 * 1024 ** 2;
/**
 * Offset of the big-endian header field that holds the payload offset in sectors (LUKS1 On-Disk Format,
 * section 2).
 */
const payloadOffset = 104;

/** Returns the volume size needed for a disk of `size` bytes in this format. */
export const volumeSizeFor = (format: VolumeFormat, size: number): number =>
  format === 'luks' ? size + headerSize : size;

/** Returns the usable disk size in a volume of `size` bytes. */
export const diskSizeIn = (format: VolumeFormat, size: number): number =>
  format === 'luks' ? Math.max(0, size - headerSize) : size;

/**
 * The keys are random, so slow key derivation adds no security. Keep the derivation short, so that QEMU does
 * not spend a second on it at every start.
 */
const fastKdfOption = 'iter-time=10';

/**
 * Runs qemu-img and retries if its key derivation benchmark fails. The benchmark measures CPU time, which the
 * kernel counts in ticks. It fails at random when the kernel has not counted a tick yet.
 */
async function qemuImg(...args: readonly string[]): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await run('qemu-img', args);
      return;
    } catch (error) {
      const isBenchmarkFailure = error instanceof ExecError && /accurate CPU usage/.test(error.stderr);
      if (!isBenchmarkFailure || attempt === 20) throw error;
    }
  }
}

/**
 * Writes a LUKS header for `key` to a new volume. `folder` is a local directory that only root can access.
 */
export async function formatLuks(image: ImageSource, key: KeyFile, folder: string): Promise<void> {
  const header = stagingPath(folder);
  try {
    const options = ['-f', 'luks', '-o', `key-secret=${key.id},${fastKdfOption}`];
    await qemuImg('create', '-q', '--object', keyObject(key), ...options, header, '0');
    const file = await open(header, 'r+');
    const sectors = Buffer.alloc(4);
    sectors.writeUInt32BE(headerSize / 512);
    await file.write(sectors, 0, sectors.length, payloadOffset).finally(() => file.close());
    const from = { source: { driver: 'file', filename: header }, format: 'raw' } as const;
    await fillImage({ from, to: { source: image.source, format: 'raw' }, zeroed: false, writeThrough: true });
  } finally {
    await rm(header, { force: true });
  }
}

/** Returns true if the key in `image` unlocks the disk. */
export async function canUnlockImage(image: ImageSource): Promise<boolean> {
  try {
    // Unlike `info`, `map` opens the image for reading.
    const mapArgs = ['map', '--output=json', '--max-length=512'];
    await run('qemu-img', [...mapArgs, ...keyObjects(image), '--image-opts', imageOptions(image)]);
    return true;
  } catch (error) {
    if (error instanceof ExecError && /Invalid password/.test(error.stderr)) return false;
    throw error;
  }
}

/** Adds a key to a disk. `image` must hold a currently valid key. */
export const addKey = (image: ImageSource, key: KeyFile): Promise<void> =>
  amend(image, key, ['state=active', `new-secret=${key.id}`, fastKdfOption]);

/** Removes a key from a disk. `image` must hold a different valid key. */
export const dropKey = (image: ImageSource, key: KeyFile): Promise<void> =>
  amend(image, key, ['state=inactive', `old-secret=${key.id}`]);

async function amend(image: ImageSource, key: KeyFile, options: readonly string[]): Promise<void> {
  const keys = [image.key, key].flatMap((keyFile) => (keyFile ? ['--object', keyObject(keyFile)] : []));
  await qemuImg('amend', '-q', ...keys, '-o', options.join(','), '--image-opts', imageOptions(image));
}
