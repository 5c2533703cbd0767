/**
 * Finds or pulls the template for a reference. A cached image is an ordinary container template with uncompressed
 * layers. Its name has a hash of the reference and the start of its digest, so nothing is ever overwritten.
 */
import { createHash } from 'node:crypto';
import { utimes } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { formatImageReference, type ImageReference } from '@ryokan/api/schema/images/image-reference.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../../access/caller.ts';
import type { Locks } from '../../../tasks/locks.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { contentOf, isForNode, isOn } from '../../core/config/storage-config.ts';
import { mayReadVolume } from '../../core/volume-access.ts';
import { catalogImages } from '../templates/defaults.ts';
import type { IncomingServices } from '../uploads/incoming.ts';
import { readImageInfo } from './image.ts';
import { rememberImage } from './known-images.ts';
import { downloadImage, requireReference, resolveImage, shortName } from './pull.ts';
import type { RegistryClient } from './skopeo.ts';

export interface CacheServices extends IncomingServices {
  readonly settings: { readonly node: string };
  readonly locks: Locks;
}

type ImageCaller = Pick<Caller, 'can' | 'authorize'>;

function stemOf(reference: ImageReference): string {
  const hash = createHash('sha256').update(formatImageReference(reference)).digest('hex');
  return `${shortName(reference).slice(0, 150)}-${hash.slice(0, 12)}-`;
}

const fileNameOf = (reference: ImageReference, digest: string): string =>
  `${stemOf(reference)}${digest.slice(digest.indexOf(':') + 1).slice(0, 12)}.tar`;

const templateStorages = ({ storage, settings }: CacheServices): string[] =>
  storage
    .configs()
    .filter((config) => isForNode(config, settings.node) && !isOn(config.properties.disable))
    .filter((config) => contentOf(config, ['images', 'rootdir']).includes('vztmpl'))
    .map((config) => config.storage);

/** Returns the versions of an image that the caller may read, the one that the registry offered last first. */
export async function cachedImages(
  services: CacheServices,
  caller: ImageCaller,
  reference: ImageReference,
): Promise<string[]> {
  const lists = templateStorages(services)
    .filter((storage) => mayReadVolume(caller, { storage, content: 'vztmpl' }))
    // An unreachable storage costs only another download.
    .map((storage) => services.storage.list(storage, { content: 'vztmpl' }).catch(() => []));
  return (await Promise.all(lists))
    .flat()
    .filter(({ volid }) => volid.includes(`:vztmpl/${stemOf(reference)}`))
    .sort((a, b) => (b.ctime ?? 0) - (a.ctime ?? 0))
    .map(({ volid }) => volid);
}

/** Like the system templates of the catalog, its images are for everyone: the user does not choose an address. */
export const isInCatalog = (reference: ImageReference): boolean =>
  catalogImages.some((image) => image.reference === formatImageReference(reference));

export function authorizeRegistryQuery(caller: ImageCaller, node: string, reference: ImageReference): void {
  if (!isInCatalog(reference)) caller.authorize(`/nodes/${node}`, ['Sys.AccessNetwork']);
}

/** Throws unless the caller may pull the image. Returns the storage for it: `wanted`, or the one with the most free space. */
export async function authorizePull(
  services: CacheServices,
  caller: ImageCaller,
  reference: ImageReference,
  wanted?: string,
): Promise<string> {
  authorizeRegistryQuery(caller, services.settings.node, reference);
  const privilege = isInCatalog(reference) ? 'Datastore.AllocateSpace' : 'Datastore.AllocateTemplate';
  if (wanted !== undefined) {
    caller.authorize(`/storage/${wanted}`, [privilege]);
    services.storage.assertContentAllowed(wanted, 'vztmpl');
    return wanted;
  }
  const permitted = templateStorages(services).filter((id) => caller.can(`/storage/${id}`, [privilege]));
  const summaries = await Promise.all(permitted.map((id) => services.storage.summary(id)));
  const [best] = summaries.filter(({ active }) => active).sort((a, b) => b.available - a.available);
  if (best) return best.config.storage;
  throw new RyokanError(
    'state',
    msg`[oci.noStorage] no active storage for container templates is available to you for the image. Ask an administrator for ${privilege} on one`,
  );
}

export interface ImageRequest {
  readonly reference: string;
  /** Where to store a download. */
  readonly storage?: string | undefined;
  /** Asks the registry even if the image is cached. */
  readonly refresh?: boolean | undefined;
}

export interface ProvidedImage {
  readonly volid: string;
  /** In its full form. */
  readonly reference: string;
  /** The image ID. */
  readonly digest: string | undefined;
}

/** Checks the permissions for what it has to do. No registry is contacted for a cached image, unless `refresh` is set. */
export async function provideImage(
  services: CacheServices,
  request: ImageRequest,
  client: RegistryClient & { readonly caller: ImageCaller },
  task: TaskContext,
): Promise<ProvidedImage> {
  const reference = requireReference(request.reference);
  const name = formatImageReference(reference);
  const { signal } = task;
  const idOf = async (volid: string) => {
    const options = { scratch: services.paths.run, reservations: services.storage.reservations, signal };
    return (await readImageInfo(await services.storage.path(volid), options))?.id;
  };
  const fromCache = async (): Promise<string | undefined> => {
    const [volid] = request.refresh ? [] : await cachedImages(services, client.caller, reference);
    if (volid === undefined) return undefined;
    task.log(
      msg`[launch.earlierDownload] using the earlier download '${volid}'. The option 'refresh' downloads it again`,
    );
    return volid;
  };
  const fromRegistry = async (): Promise<string> => {
    const storage = await authorizePull(services, client.caller, reference, request.storage);
    task.log(msg`[templates.pulling] pulling ${name}`);
    const image = await resolveImage(services, client, reference, signal);
    const fileName = (digest: string) => fileNameOf(reference, digest);
    const versions = await cachedImages(services, client.caller, reference);
    const volid = versions.find((candidate) => candidate.endsWith(fileName(image.digest)));
    if (volid === undefined) {
      const target = { storage, fileName, decompresses: true };
      return downloadImage(services, client, image, target, task);
    }
    await rememberImage(services.paths, { ...image, id: await idOf(volid) });
    // The tag has moved back to an earlier image.
    if (volid !== versions[0]) await utimes(await services.storage.path(volid), new Date(), new Date());
    task.log(msg`[oci.upToDate] '${volid}' is the current version of the image`);
    return volid;
  };
  const lock = `image-${stemOf(reference)}`;
  if (services.locks.holder(lock))
    task.log(msg`[launch.waitingForDownload] waiting for another task that downloads ${name}`);
  const volid = await services.locks.with(lock, async () => (await fromCache()) ?? fromRegistry(), {
    timeout: 7 * 86_400_000,
    signal,
  });
  return { volid, reference: name, digest: await idOf(volid) };
}
