/** Inspects the disks of a VM without changing them. README.md in this folder has an overview. */
import type { ImageSource } from '../../storage/core/driver.ts';
import { type ServeOptions, withImage } from '../../storage/images/image-server.ts';
import type { NbdClient } from '../../storage/images/nbd/client.ts';
import { findLoaders } from './efi-loaders.ts';
import type { GuestFacts } from './facts.ts';
import { type GuestDisk, type InspectionContext, withFileSystems } from './guest-files.ts';
import { inspectLinux } from './linux.ts';
import { inspectWindows } from './windows.ts';

/** An inspection that takes longer is abandoned, and the import continues without its facts. */
export const inspectionTimeoutMs = 120_000;
/** A client is waiting for the response with the preview. */
export const previewTimeoutMs = 20_000;
/** Each disk needs a process of its own, and a system is on the first ones. */
const maxDisks = 8;

/** Opens a disk while `work` runs. */
export type DiskOpener = <T>(work: (disk: GuestDisk) => Promise<T>) => Promise<T>;

function withDisks<T>(openers: readonly DiskOpener[], work: (disks: GuestDisk[]) => Promise<T>): Promise<T> {
  const open = (disks: GuestDisk[]): Promise<T> => {
    const next = disks.length < maxDisks ? openers[disks.length] : undefined;
    return next ? next((disk) => open([...disks, disk])) : work(disks);
  };
  return open([]);
}

export function inspectDisks(
  openers: readonly DiskOpener[],
  context: InspectionContext,
  { onlyLoaders = false } = {},
): Promise<GuestFacts> {
  return withDisks(openers, (disks) =>
    withFileSystems(disks, context, async (fileSystems) => ({
      efi: await findLoaders(fileSystems),
      system: onlyLoaders
        ? undefined
        : ((await inspectLinux(fileSystems, context)) ?? (await inspectWindows(fileSystems, context))),
    })),
  );
}

export const nbdDisk = (key: string, client: NbdClient): GuestDisk => ({
  key,
  size: client.size,
  async read(offset, length) {
    const buffer = Buffer.alloc(length);
    await client.read(offset, buffer);
    return buffer;
  },
});

export const imageOpener =
  (key: string, image: ImageSource, options: ServeOptions): DiskOpener =>
  (work) =>
    withImage(image, options, (client) => work(nbdDisk(key, client)));
