/**
 * Read-only checks of the disks to adopt. They can show that a disk is in use, but an idle guest on a SAN leaves no
 * trace. sharing.ts tells where that risk remains.
 */
import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { StorageDriver, VolumeInfo } from '../../storage/core/driver.ts';
import { findWriter } from '../../storage/deletion/disk-activity.ts';
import { imageDetails } from '../../storage/images/qemu-img.ts';

const maxChainLength = 256;

/** Returns undefined for a subvolume, an inactive logical volume, and an image that QEMU reaches over the network. */
export function imagePath(driver: StorageDriver, { name, content, format }: VolumeInfo): string | undefined {
  if (content !== 'images' || format === 'subvol') return undefined;
  const { filename } = driver.blockSource(name);
  return typeof filename === 'string' && existsSync(filename) ? filename : undefined;
}

export const inUseError = (path: string): RyokanError =>
  new RyokanError(
    'state',
    msg`[adopt.diskInUse] '${path}' is in use. Stop its guest on the old host, and turn that host off`,
  );

/** Throws if a program has the image open for writing, or if the image refers to other files. */
export async function assertAdoptable(path: string, format: string, signal: AbortSignal): Promise<void> {
  const writer = await findWriter(path, signal);
  if (writer)
    throw new RyokanError(
      'state',
      msg`[adopt.diskHasWriter] '${path}' is in use by ${writer}. Stop its guest on the old host first`,
    );
  let layer = format === 'qcow2' ? path : undefined;
  for (let depth = 0; layer !== undefined; depth++) layer = await nextQcow2Layer(layer, depth, signal);
}

async function nextQcow2Layer(path: string, depth: number, signal: AbortSignal): Promise<string | undefined> {
  const { backingFile, dataFile } = await imageDetails(path, 'qcow2', { signal });
  const file = backingFile && dirname(backingFile) === dirname(path) ? basename(backingFile) : backingFile;
  const isOwn = file === undefined || /^(?:\.\.\/\d+\/base-|snap[-_]|base-)[\w.-]+$/.test(file);
  if (dataFile !== undefined || !isOwn || depth > maxChainLength)
    throw new RyokanError(
      'state',
      msg`[adopt.foreignFile] '${path}' refers to '${dataFile ?? file ?? ''}', which is not an image of its storage. Check it with qemu-img info`,
    );
  return file?.endsWith('.qcow2') ? join(dirname(path), file) : undefined;
}
