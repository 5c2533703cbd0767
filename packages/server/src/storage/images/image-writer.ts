/**
 * Fills a new image. Raw files, block devices and qcow2 files are written directly, which saves two copies of each byte
 * and the serial thread of qemu-nbd. All other images are written through qemu-nbd.
 */
import { open } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import pLimit from 'p-limit';
import { withWriteBack } from '../../host/native/write-back.ts';
import { spaceWaiter } from '../../host/process/pause-when-full.ts';
import type { ImageSource } from '../core/driver.ts';
import { imageFailure, type ServeOptions, withImage } from './image-server.ts';
import type { NbdClient } from './nbd/client.ts';
import { Qcow2Writer } from './writer/qcow2.ts';
import { VolumeFile } from './writer/volume-file.ts';

/** The kernel cannot interrupt the zeroing of a range, so an abort waits for the steps in progress. */
const zeroingStepBytes = 64 * 1024 ** 2;
const maxZeroingSteps = 2;

/** Calls may be concurrent if their ranges do not overlap. */
export type NewImage = Pick<NbdClient, 'write' | 'writeZeroes' | 'flush'>;

export interface NewImageOptions extends ServeOptions {
  /**
   * Uses direct I/O where possible, which needs a fraction of the CPU time. Set it only for large, concurrent writes
   * from pooled buffers (host/native/buffer-pool.ts), because each write then waits for the disk.
   */
  readonly bypassesCache?: boolean;
}

/**
 * Opens a newly created image for writing. `isZeroed` indicates that it reads as zeros, in which case `writeZeroes` may
 * do nothing. All writes are durable once the promise resolves.
 */
export async function withNewImage<T>(
  image: ImageSource,
  isZeroed: boolean,
  options: NewImageOptions,
  fill: (disk: NewImage) => Promise<T>,
): Promise<T> {
  // `fill` also reads a source and may write other images, so only the errors of this image get its name.
  const fail = (error: unknown): never => {
    throw options.signal.aborted || error instanceof RyokanError ? error : imageFailure(options.name, error);
  };
  let file: VolumeFile | undefined;
  try {
    if (canWriteDirectly(image, isZeroed))
      file = await VolumeFile.open(String(image.source.filename), options.bypassesCache === true).catch(fail);
    const disk = file && image.format === 'qcow2' ? await Qcow2Writer.open(file).catch(fail) : file;
    if (!disk)
      return await throughQemu(image, options, (client) =>
        fill({
          write: (offset, data) => client.write(offset, data),
          // QEMU would allocate the tables for the range, which is 2 GiB for an empty qcow2 image of 16 TiB.
          writeZeroes: async (offset, length) => (isZeroed ? undefined : client.writeZeroes(offset, length)),
          flush: () => client.flush(),
        }),
      );
    const waitForSpace = image.mustWait && spaceWaiter(image.mustWait, options.signal);
    const zeroing = pLimit(maxZeroingSteps);
    const result = await fill({
      async write(offset, data) {
        await waitForSpace?.();
        await disk.write(offset, data).catch(fail);
      },
      async writeZeroes(offset, length) {
        for (let done = 0; !isZeroed && done < length; done += zeroingStepBytes)
          await zeroing(async () => {
            options.signal.throwIfAborted();
            await waitForSpace?.();
            await file?.writeZeroes(offset + done, Math.min(zeroingStepBytes, length - done)).catch(fail);
          });
      },
      flush: () => disk.flush().catch(fail),
    });
    await disk.flush().catch(fail);
    return result;
  } finally {
    await file?.close();
  }
}

const isLocal = ({ source }: ImageSource): boolean =>
  source.driver === 'file' || source.driver === 'host_device';

function canWriteDirectly(image: ImageSource, isZeroed: boolean): boolean {
  if (!isLocal(image) || image.key) return false;
  // On a block device, the space of a new qcow2 cluster may hold old data.
  return image.format === 'raw' || (image.format === 'qcow2' && image.source.driver === 'file' && isZeroed);
}

function throughQemu<T>(
  image: ImageSource,
  options: ServeOptions,
  work: (disk: NewImage) => Promise<T>,
): Promise<T> {
  return withImage(image, { ...options, writable: true }, async (disk) => {
    if (!isLocal(image)) return work(disk);
    const target = await open(String(image.source.filename), 'r');
    return withWriteBack(target, () => work(disk)).finally(() => target.close());
  });
}
