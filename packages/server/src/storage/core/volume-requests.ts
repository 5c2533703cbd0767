/**
 * Shared helpers for volume API requests. They resolve the volume ID, parse sizes and check whether a guest
 * still uses a volume.
 */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { volumeAllocate } from '@ryokan/api/methods/storage/storage.ts';
import {
  formatVolumeId,
  imageFormats,
  parseVolumeId,
  tryParseVolumeName,
} from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../config-store/dry-run.ts';
import {
  findVolumeUsers,
  isAttached,
  type VolumeUserServices,
  volumeInUseError,
} from '../deletion/volume-users.ts';
import type { VolumeFormat } from './driver.ts';
import type { StorageManager, Volume } from './manager.ts';

/**
 * Resolves the volume of a request. `volume` is either a full volume ID or a volume name on `storage`. Throws
 * `ParameterError` if the two disagree or no storage is given.
 */
export function volumeIdOf(params: { readonly storage?: string; readonly volume: string }): {
  storage: string;
  volid: string;
} {
  const { storage, volume } = params;
  // A colon after the first slash is part of the volume name.
  if (/^[^/]*:/.test(volume)) {
    const id = parseVolumeId(volume);
    if (storage !== undefined && storage !== id.storage) {
      throw new ParameterError({
        storage: msg`[storage.idMismatch] storage ID mismatch (${id.storage} != ${storage})`,
      });
    }
    return { storage: id.storage, volid: volume };
  }
  if (storage === undefined) {
    throw new ParameterError({
      storage: msg`[storage.volumeWithoutStorage] specify the storage of the volume`,
    });
  }
  return { storage, volid: formatVolumeId(storage, volume) };
}

/**
 * Implements `POST content`. The size is in KiB unless it ends in M or G. An empty file name selects the next
 * free name.
 */
export async function allocateVolume(
  storage: StorageManager,
  params: ParamsOf<typeof volumeAllocate>,
): Promise<string> {
  const { vmid, filename } = params;
  storage.assertContentAllowed(params.storage, 'images');
  const { capabilities } = await storage.driver(params.storage);
  const format = params.format ?? formatOfName(filename) ?? capabilities.imageFormats[0];
  if (!format)
    throw new RyokanError(
      'unsupported',
      msg`[storage.noImages] storage '${params.storage}' does not support disk images`,
    );
  const size = requestedBytes(params.size);
  if (skipInDryRun(`makes a volume of ${size} bytes on storage '${params.storage}'`)) return '';
  return storage.allocate(params.storage, { vmid, format, size, ...(filename ? { name: filename } : {}) });
}

function formatOfName(file: string): VolumeFormat | undefined {
  return imageFormats.find((format) => file.endsWith(`.${format}`));
}

/** Converts a size such as `32G`, `512M` or `1024` (KiB) to bytes. */
export function requestedBytes(text: string): number {
  const unit = { M: 1024 ** 2, G: 1024 ** 3 }[text.slice(-1)] ?? 1024;
  return Number.parseInt(text, 10) * unit;
}

/**
 * Throws 'state' if the owner's config refers to the disk or another guest has it attached, because that guest could
 * not start without it. A guest on another node counts if the storage is shared, or if it may be migrating here.
 */
export function assertVolumeUnused(services: VolumeUserServices, { volid, vmid, content }: Volume): void {
  if (vmid === undefined || (content !== 'images' && content !== 'rootdir')) return;
  const user = findVolumeUsers(services, volid)
    .filter(({ isSameVolume, text }) => isSameVolume || /^lock: migrate$/m.test(text))
    .find((candidate) => isAttached(candidate) || (candidate.vmid === vmid && !candidate.isClone));
  if (user) throw volumeInUseError(volid, user);
}

/** Returns the ID of a task that removes a volume: `VMID@STORAGE`, or the storage alone if no guest owns the volume. */
export function removalTaskId(params: Parameters<typeof volumeIdOf>[0]): string {
  const { storage, volid } = volumeIdOf(params);
  const vmid = tryParseVolumeName(volid.slice(storage.length + 1))?.vmid;
  return vmid ? `${vmid}@${storage}` : storage;
}
