/**
 * Creates target volumes for disk copies: chooses the format, checks free space, and copies volumes that no
 * guest is writing to.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { type ImageFormat, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Volume } from '../../../storage/core/manager.ts';
import { staysSparse } from '../../../storage/core/volumes.ts';
import { noSpace } from '../../../storage/images/image-names.ts';
import { readsAsZeros } from '../../../storage/images/new-image.ts';
import { fillImage, imageSizeOf } from '../../../storage/images/qemu-img.ts';
import { stagedFileUndo } from '../../../storage/sources/uploads/undos.ts';
import type { GuestDisk, GuestDriver } from '../driver.ts';
import type { ChangeContext, GuestServices } from '../guest-services.ts';
import type { CopyPlan, FillOptions, NewVolume } from './copy-plan.ts';

/**
 * Chooses the target storage and format for a disk copy. Throws if the storage cannot hold disks of this
 * guest type.
 */
export async function planCopy(
  services: GuestServices,
  driver: GuestDriver,
  disk: GuestDisk,
  request: {
    readonly storage?: string | undefined;
    readonly format?: string | undefined;
    readonly snapshot?: string | undefined;
  },
): Promise<CopyPlan> {
  const { key, volid } = disk;
  const source = await services.storage.info(volid);
  const storage = request.storage ?? parseVolumeId(volid).storage;
  services.storage.assertContentAllowed(storage, driver.volumes.content);
  const { capabilities } = await services.storage.driver(storage);
  const format = driver.volumes.copyFormat({ key, format: source.format }, capabilities, request.format);
  if (!format) {
    throw new RyokanError(
      'unsupported',
      msg`[guest.noFormat] storage '${storage}' does not support a disk format that a ${driver.label} on this node can use. Choose another storage`,
    );
  }
  const size =
    source.size || (format === 'subvol' ? 0 : await driver.volumes.requiredImageSize(services, volid));
  return { key, source, snapshot: request.snapshot, storage, format, size };
}

/** Throws 'no-space' if a target storage lacks free space for all of its copies. */
export async function assertSpaceForCopies(
  services: GuestServices,
  plans: readonly CopyPlan[],
  extra?: { readonly storage: string; readonly bytes: number },
): Promise<void> {
  const needed = new Map<string, number>(extra && [[extra.storage, extra.bytes]]);
  for (const plan of plans)
    needed.set(plan.storage, (needed.get(plan.storage) ?? 0) + (await spaceForCopy(services, plan)));
  for (const [storage, bytes] of needed) {
    const available = await services.storage.availableBytes(storage, bytes);
    if (bytes > available) throw noSpace('the copy', storage, bytes, available);
  }
}

/** Returns the bytes that the copy needs on its target storage. */
export async function spaceForCopy(services: GuestServices, plan: CopyPlan): Promise<number> {
  const { storage, source, format } = plan;
  const driver = await services.storage.driver(storage);
  const isSparse = await staysSparse(driver, services.storage.config(storage), format);
  return isSparse ? bytesToCopy(services, source) : source.size;
}

/**
 * Returns an upper bound on the bytes to copy: the space used by the image and its backing chain. Holes are
 * not copied.
 */
export async function bytesToCopy(services: GuestServices, volume: Volume): Promise<number> {
  let used = 0;
  for (let layer: Volume | undefined = volume; layer;) {
    used += layer.used;
    layer = layer.parent === undefined ? undefined : await services.storage.info(layer.parent);
  }
  return Math.min(used, volume.size);
}

/**
 * Allocates the empty target volume of a copy. `onPlaced` is called as soon as the volume has its final name,
 * so that the caller can register an undo.
 */
export async function allocateCopyTarget(
  services: GuestServices,
  plan: CopyPlan,
  vmid: number,
  context: Pick<ChangeContext, 'log' | 'undo'>,
  onPlaced: (volid: string) => void,
): Promise<NewVolume> {
  const { source, snapshot } = plan;
  // The disk may have been resized or rolled back since the snapshot was taken.
  const wantedSize =
    snapshot === undefined || source.format === 'subvol'
      ? plan.size
      : await imageSizeOf(await services.storage.imageSource(source.volid, snapshot));
  const volid = await services.storage.allocate(plan.storage, {
    vmid,
    format: plan.format,
    size: wantedSize,
    // A container's volume may get a new file system instead of every block.
    isOverwritten: source.content === 'images',
    ...(plan.name === undefined ? {} : { name: plan.name }),
    onStaged: (path) => context.undo(stagedFileUndo, { path }),
    onPlaced,
  });
  context.log(msg`[storage.volumeCreated] created volume '${volid}'`);
  const { size } = await services.storage.info(volid);
  return { volid, size: size || wantedSize };
}

/** Copies an image into its target volume, using whichever QEMU access method each storage provides. */
export async function fillImageVolume(
  services: GuestServices,
  plan: CopyPlan,
  target: NewVolume,
  { rateLimit, signal, onProgress, inUse = false }: FillOptions,
): Promise<void> {
  const { storage } = services;
  const from = await storage.imageSource(plan.source.volid, plan.snapshot);
  const to = await storage.imageSource(target.volid);
  await fillImage({
    from,
    to: { ...to, format: to.format as ImageFormat },
    zeroed: await readsAsZeros(storage, target.volid),
    inUse,
    signal,
    onProgress,
    ...(rateLimit === undefined ? {} : { rateLimit }),
  });
}
