/** Assigns the volumes named `snap_<image>_<snapshot>` to their images. Both parts may contain underscores. */

/**
 * Returns the snapshot name if `volume` is a snapshot of `image`. `images` lists the names in use, because
 * `snap_vm-100-data_old_one` belongs to `vm-100-data_old` if that image exists, and not to `vm-100-data`. All names
 * are given without a format extension.
 */
export function snapshotNameIn(volume: string, image: string, images: readonly string[]): string | undefined {
  const matches = (name: string) => volume.startsWith(`snap_${name}_`);
  if (!matches(image) || images.some((other) => other.length > image.length && matches(other)))
    return undefined;
  return volume.slice(`snap_${image}_`.length);
}
