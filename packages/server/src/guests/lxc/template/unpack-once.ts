/** Fills the new volumes of a container from the cache of unpacked images, and adds to that cache. */

import { createHash } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { runningVersion } from '../../../host/version.ts';
import { mayHaveOtherHosts } from '../../../storage/deletion/disk-activity.ts';
import { archiveIdentity, isImageArchive } from '../../../storage/sources/oci/image.ts';
import { UnpackedImageEntry } from '../../../storage/sources/oci/unpacked-images.ts';
import type { ChangeContext } from '../../core/guest-services.ts';
import { type ContainerVolume, withVolumes } from '../volumes/task-mount.ts';
import type { VolumeOwner } from '../volumes/volumes.ts';
import { containerProgram } from './oci-program.ts';
import type { UnpackedTemplate } from './unpack.ts';

/** A smaller image is unpacked as fast as it is copied. */
const minArchiveBytes = 16 * 1024 ** 2;

/**
 * Fills the volumes as `unpack` would, from the cache if it applies, and calls `work` while they are mounted. The caller must
 * have allocated all volumes, and authorized the user to read the archive.
 */
export async function withUnpackedVolumes<T>(
  owner: VolumeOwner,
  volumes: readonly ContainerVolume[],
  archive: string,
  context: ChangeContext,
  unpack: (root: string) => Promise<UnpackedTemplate>,
  work: (root: string, unpacked: UnpackedTemplate) => Promise<T>,
): Promise<T> {
  const filled = await unpackOnce(owner, volumes, archive, context, unpack);
  let isMounted = false;
  try {
    return await withVolumes(owner, volumes, context, async (root) => {
      isMounted = true;
      return work(root, filled?.unpacked ?? (await unpack(root)));
    });
  } catch (cause) {
    // A failing disk can damage an entry without changing its version.
    if (isMounted || !filled?.source) throw cause;
    return discard(filled.source, basename(archive), context, cause);
  }
}

/**
 * Leaves the volumes filled and unmounted, but not synced. `source` is the entry that they were copied from. Returns
 * undefined, without writing anything, if the cache does not apply.
 */
async function unpackOnce(
  owner: VolumeOwner,
  volumes: readonly ContainerVolume[],
  archive: string,
  context: ChangeContext,
  unpack: (root: string) => Promise<UnpackedTemplate>,
): Promise<{ unpacked: UnpackedTemplate; source?: UnpackedImageEntry } | undefined> {
  // `unpack` reports an archive that cannot be read.
  const bytes = (await stat(archive).catch(() => undefined))?.size ?? 0;
  if (bytes < minArchiveBytes) return undefined;
  const identity = await archiveIdentity(archive);
  const entry = await entryFor(owner, volumes, identity);
  if (!entry) return undefined;
  const paths = await Promise.all(volumes.map(({ value }) => owner.services.storage.path(value.volume)));
  const cached = await entry.find();
  if (cached) {
    const name = basename(archive);
    await entry.load(paths, context).catch((cause: unknown) => discard(entry, name, context, cause));
    context.log(msg`[lxc.unpackedEarlier] copied the files of '${name}' from an earlier extraction`);
    const { image } = cached;
    return { unpacked: { image, program: containerProgram(image.config) }, source: entry };
  }
  if (!(await entry.fits(bytes)) || !(await isImageArchive(archive).catch(() => false))) return undefined;
  // The copy is taken before the setup writes the host name, the password and the keys.
  const unpacked = await withVolumes(owner, volumes, context, unpack);
  try {
    if (unpacked.image && (await archiveIdentity(archive)) === identity)
      await entry.save(paths, { image: unpacked.image, bytes }, context);
  } catch (error) {
    context.signal.throwIfAborted();
    context.log(msg`[lxc.unpackedNotCached] the extracted image could not be cached: ${textOf(error)}`);
  }
  return { unpacked };
}

/** Returns undefined unless all volumes are on one storage in a local file system. */
async function entryFor(
  { services, ids }: VolumeOwner,
  volumes: readonly ContainerVolume[],
  identity: string,
): Promise<UnpackedImageEntry | undefined> {
  const [id, ...others] = new Set(volumes.map(({ value }) => parseVolumeId(value.volume).storage));
  if (id === undefined || others.length > 0) return undefined;
  const config = services.storage.config(id);
  const { path } = config.properties;
  if (path === undefined || (await mayHaveOtherHosts(config))) return undefined;
  const layout = volumes.map(({ value: { volume: _volume, backup: _backup, ...options } }) => options);
  // The key names the file, not the image ID. Anybody can write an archive that claims the ID of a private image.
  const facts = [runningVersion, services.settings.node, config.type, identity, ids, layout];
  const key = createHash('sha256').update(JSON.stringify(facts)).digest('hex');
  return new UnpackedImageEntry(services.paths, { id, path }, key);
}

/** Removes an entry that could not be used, and throws. */
async function discard(
  entry: UnpackedImageEntry,
  name: string,
  context: ChangeContext,
  cause: unknown,
): Promise<never> {
  context.signal.throwIfAborted();
  await entry.remove();
  throw new RyokanError(
    cause instanceof RyokanError ? cause.code : 'failed',
    msg`[lxc.unpackedNotCopied] the cached files of '${name}' could not be copied: ${textOf(cause)}. Try again, which extracts the image anew`,
    { cause },
  );
}
