/** Launches applications: containers from OCI images, with their variables, volumes and restart policy. */
import { existsSync, statSync } from 'node:fs';
import { posix } from 'node:path';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { formatImageReference } from '@ryokan/api/schema/images/image-reference.ts';
import { lxcMountPoints } from '@ryokan/api/schema/lxc-config.ts';
import { distinctVariables } from '@ryokan/api/schema/lxc-formats.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { RawParams } from '@ryokan/api/validate.ts';
import type { Caller } from '../../access/caller.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { loadGuest } from '../../guests/guest.ts';
import { isApplication } from '../../guests/lxc/application/kind.ts';
import { authorizePull, cachedImages } from '../../storage/sources/oci/cache.ts';
import { archiveIdentity, isImageArchive, withImage } from '../../storage/sources/oci/image.ts';
import { requireReference } from '../../storage/sources/oci/pull.ts';
import { realPathsIn } from '../../storage/sources/oci/real-paths.ts';
import { catalogVolumes } from '../../storage/sources/templates/defaults.ts';
import type { LaunchTask } from '../steps.ts';
import type { LaunchRequest, Offer } from '../types.ts';

/** The options that only a container from an archive or a registry can take. */
export const applicationOptions = ['env', 'volume', 'restart', 'cmd'] as const;

export async function registryOffer(
  services: GuestServices,
  caller: Caller,
  request: LaunchRequest,
): Promise<Offer> {
  const parsed = requireReference(request.image, 'image');
  const isCached = !request.refresh && (await cachedImages(services, caller, parsed)).length > 0;
  if (!isCached) await authorizePull(services, caller, parsed);
  const image = formatImageReference(parsed);
  const source = { kind: 'registry', reference: image } as const;
  return { image, type: 'lxc', description: image, cached: isCached ? 1 : 0, ssh: 0, source };
}

const pathOf = ({ storage }: GuestServices, location: string): Promise<string> | string =>
  location.startsWith('/') ? location : storage.path(location);

/** An archive that has not been downloaded yet counts as an application if the request treats it as one. */
export async function isApplicationOffer(
  services: GuestServices,
  { type, source, cached }: Offer,
  request: LaunchRequest,
): Promise<boolean> {
  if (source.kind === 'registry') return true;
  if (type !== 'lxc' || source.kind === 'template' || source.kind === 'cloud') return false;
  const location = source.kind === 'file' ? source.location : source.volid;
  if (location && cached) return isImageArchive(await pathOf(services, location));
  return source.kind === 'file' && applicationOptions.some((name) => request[name]);
}

export const isApplicationTemplate = (services: GuestServices, vmid: number): boolean =>
  isApplication(loadGuest(services, vmid).config.properties);

/** Checks only uncompressed files, because a list must not start a decompressor for each template. */
export async function markApplication(services: GuestServices, offer: Offer): Promise<Offer> {
  if (!offer.image.endsWith('.tar')) return offer;
  // The launch reports a file that cannot be read.
  const isImage = await services.storage
    .path(offer.image)
    .then(isImageArchive)
    .catch(() => false);
  return isImage ? { ...offer, application: 1, ssh: 0 } : offer;
}

export interface PlannedVolume {
  readonly path: string;
  /** Undefined for the default size. */
  readonly sizeGiB: number | undefined;
  /** A file or folder of the node, which is mounted instead of a new volume. */
  readonly source?: { readonly path: string; readonly isReadOnly: boolean };
}

const unitsPerGiB: Readonly<Record<string, number>> = { M: 1024, G: 1, T: 1 / 1024 };

/** The kernel provides /proc, /sys and /dev. A comma would end the value in the config. */
const canMountAt = (path: string): boolean => !/^\/(?:$|(?:proc|sys|dev)(?:\/|$))|[,;\p{Cc}]/u.test(path);

/** Parses values such as `/var/lib/postgresql/data:8G` and `/srv/app.conf:/etc/app.conf:ro`. */
export function parseVolumes(texts: readonly string[] = []): PlannedVolume[] {
  const paths = new Set<string>();
  return texts.map((text) => {
    const [, source, target, mode] = /^(\/[^:]*):(\/[^:]*)(?::(r[ow]))?$/.exec(text) ?? [];
    const [, given, number, unit = 'G'] =
      /^(\/[^:]*)(?::(\d+(?:\.\d+)?)(?:([MGT])(?:i?B)?)?)?$/i.exec(target ?? text) ?? [];
    const path = posix.resolve('/', given ?? '');
    const sizeGiB =
      number === undefined ? undefined : Number(number) / (unitsPerGiB[unit.toUpperCase()] ?? 1);
    if (!canMountAt(path) || sizeGiB === 0 || (source !== undefined && !canMountAt(posix.resolve(source))))
      throw new ParameterError({
        volume: msg`[launch.badVolume] '${text}' is neither a folder in the container with an optional size, such as /data:8G, nor a file or folder of the node with its place in the container, such as /srv/app.conf:/etc/app.conf:ro`,
      });
    if (paths.has(path))
      throw new ParameterError({ volume: msg`[launch.volumeTwice] the folder '${path}' is listed twice` });
    paths.add(path);
    if (source === undefined) return { path, sizeGiB };
    return { path, sizeGiB: 0, source: { path: posix.resolve(source), isReadOnly: mode === 'ro' } };
  });
}

/** Throws unless the caller may mount the files and folders of the node, and they exist. */
export function assertSourcesUsable(caller: Pick<Caller, 'isRoot'>, volumes: readonly PlannedVolume[]): void {
  for (const { source } of volumes) {
    if (source && !caller.isRoot)
      throw new RyokanError(
        'forbidden',
        msg`[access.rootHostVolume] only root can use a directory or device of the node as '${'volume'}'`,
      );
    if (source && !existsSync(source.path))
      throw new ParameterError({
        volume: msg`[launch.sourceMissing] '${source.path}' does not exist on the node. Create it first`,
      });
  }
}

/** The container's users are not those of the node, so they have only the permissions of others. */
function accessNote({ source }: PlannedVolume): Text | undefined {
  const needed = source?.isReadOnly ? 0o4 : 0o6;
  if (!source || (statSync(source.path).mode & needed) === needed) return undefined;
  return msg`[launch.sourceAccess] the container can use '${source.path}' only as far as its permissions allow all users. To keep the owners instead, add 'idmap=passthrough' to the mount point`;
}

const defaultVolumeGiB = 8;

/** A volume without a size is no larger than the system disk, which the plan has fitted to the storage. */
export const volumeSizeGiB = ({ sizeGiB }: PlannedVolume, diskGiB: number | undefined): number =>
  sizeGiB ?? Math.min(defaultVolumeGiB, diskGiB ?? defaultVolumeGiB);

export interface ArchiveContent {
  readonly isApplication: boolean;
  readonly volumes: readonly PlannedVolume[];
}

/**
 * Adds the volumes that an image declares, or that the catalog lists for it, to those of the request. A volume is mounted before the image is unpacked,
 * so its path must not lead through one of the image's symbolic links, such as /var/run.
 */
export async function inspectArchive(
  services: GuestServices,
  location: string,
  request: LaunchRequest,
  task: LaunchTask,
): Promise<ArchiveContent> {
  const requested = parseVolumes(request.volume);
  for (const note of requested.flatMap((volume) => accessNote(volume) ?? [])) task.log(note);
  const options = {
    scratch: services.paths.run,
    reservations: services.storage.reservations,
    signal: task.signal,
  };
  const archive = await pathOf(services, location);
  const identity = await archiveIdentity(archive);
  const volumes = await withImage(archive, options, async ({ info, readTree }) => {
    const isCovered = ({ path }: PlannedVolume) =>
      requested.some((other) => path.startsWith(`${other.path}/`));
    const ofImage: PlannedVolume[] = [
      ...info.volumes.slice(0, lxcMountPoints).map((path) => ({ path, sizeGiB: undefined })),
      ...parseVolumes(catalogVolumes(info.reference)).filter((volume) => !isCovered(volume)),
    ];
    const declared = request['image-volumes'] === false ? [] : ofImage;
    const all = [...requested, ...declared];
    if (all.length === 0) return [];
    const wanted = all.map(({ path, source }) => ({
      path,
      isFile: !!source && statSync(source.path).isFile(),
    }));
    const realPaths = await realPathsIn(services.paths, { identity, readTree }, wanted);
    const byPath = new Map<string, PlannedVolume>();
    for (const [index, volume] of all.entries()) {
      const path = realPaths[index];
      const problem = msg`[launch.volumeImpossible] no volume can be mounted at '${volume.path}' in this image`;
      if (path && canMountAt(path)) byPath.set(path, byPath.get(path) ?? { ...volume, path });
      else if (requested.includes(volume)) throw new ParameterError({ volume: problem });
      else task.log(problem);
    }
    return [...byPath.values()];
  });
  return { isApplication: volumes !== undefined, volumes: volumes ?? requested };
}

/** Returns the options of the new container that follow from the request. */
export function applicationValues(
  { env = [], restart, cmd, user }: LaunchRequest,
  volumes: readonly PlannedVolume[],
  place: { readonly storage: string | undefined; readonly disk: number | undefined },
): RawParams {
  const mountPoints = volumes.map((volume, index) => [
    `mp${index}`,
    volume.source
      ? `${volume.source.path},mp=${volume.path}${volume.source.isReadOnly ? ',ro=1' : ''}`
      : `${place.storage}:${Number(volumeSizeGiB(volume, place.disk).toFixed(10))},mp=${volume.path},backup=1`,
  ]);
  return {
    ...Object.fromEntries(mountPoints),
    ...(env.length > 0 ? { env: distinctVariables(env).join('\0') } : {}),
    ...(cmd ? { cmd } : {}),
    ...(user ? { 'run-as': user } : {}),
    ...(restart ? { restart } : {}),
    // With these policies, Docker also starts a container after the host has booted.
    ...(restart === 'always' || restart === 'unless-stopped' ? { onboot: true } : {}),
  };
}
