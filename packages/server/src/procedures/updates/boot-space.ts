/** Estimates whether another kernel fits into /boot. apt cannot, because the initramfs is generated afterwards. */
import { statfsSync } from 'node:fs';
import { join } from 'node:path';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { readDirOrEmpty } from '../../host/files.ts';
import { bootFileBytes, newestFirst, releaseOfImage } from './kernels.ts';
import type { Update } from './packages.ts';

export interface BootSpace {
  readonly freeBytes: number;
  /** All files of the newest complete kernel. */
  readonly kernelBytes: number;
  readonly initramfsBytes: number;
}

/** Returns undefined if /boot has no kernel to estimate from. */
export function bootSpace(root = '/'): BootSpace | undefined {
  const folder = join(root, 'boot');
  const release = readDirOrEmpty(folder)
    .flatMap((name) => /^vmlinuz-(.+)/.exec(name)?.[1] ?? [])
    .sort(newestFirst)
    .find((candidate) => bootFileBytes(root, 'initrd.img', candidate) > 0);
  if (!release) return undefined;
  // dpkg runs as root, which may use the reserved blocks.
  const { bfree, bsize } = statfsSync(folder);
  const sizes = ['vmlinuz', 'initrd.img', 'System.map', 'config'].map((file) =>
    bootFileBytes(root, file, release),
  );
  return {
    freeBytes: bfree * bsize,
    kernelBytes: sizes.reduce((sum, bytes) => sum + bytes),
    initramfsBytes: bootFileBytes(root, 'initrd.img', release),
  };
}

const shortage = (freeBytes: number, neededBytes: number): Text =>
  msg`[updates.bootShortage] /boot has ${readableSize(freeBytes)} free, but a kernel update needs about ${readableSize(neededBytes)}`;

export const cleanupRemedy = msg`[updates.cleanupRemedy] Remove old kernels and downloaded packages with 'pvenode updates clean'`;

/** Includes space for a second initramfs, because update-initramfs writes the new one before it deletes the old one. */
export function bootSpaceWarning(space: BootSpace | undefined): Text | undefined {
  if (!space) return undefined;
  const neededBytes = space.kernelBytes + space.initramfsBytes;
  return space.freeBytes < neededBytes ? shortage(space.freeBytes, neededBytes) : undefined;
}

/** Throws if the new kernels among `updates` cannot fit, which would leave dpkg with half-configured packages. */
export function assertKernelsFit(
  updates: readonly Pick<Update, 'Package' | 'OldVersion'>[],
  space: BootSpace | undefined,
): void {
  if (!space) return;
  const kernels = updates.filter(({ Package, OldVersion }) => !OldVersion && releaseOfImage(Package));
  const neededBytes = kernels.length * space.kernelBytes;
  if (space.freeBytes >= neededBytes) return;
  throw new RyokanError(
    'no-space',
    msg`[updates.bootFull] nothing was installed: ${shortage(space.freeBytes, neededBytes)}. ${cleanupRemedy}`,
  );
}
