/** Images that are plain files: uploads on a storage, files of the node, and URLs. Each guest gets its own copy. */
import { createHash } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { posix } from 'node:path';
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ImageSettings } from '@ryokan/api/methods/guests/launch.ts';
import { storageDownload } from '@ryokan/api/methods/storage/uploads.ts';
import {
  isDiskImageName,
  parseVolumeId,
  sanitizeFileName,
  uploadFileName,
} from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { mayReadVolume } from '../../storage/core/volume-access.ts';
import { describeDisk } from '../../storage/sources/import/describe-disk.ts';
import { isImageArchive } from '../../storage/sources/oci/image.ts';
import { volumeIfPresent } from '../../storage/sources/uploads/incoming.ts';
import { preferTrustedStorages } from '../name-trust.ts';
import { storagesFor, usableStorages } from '../places.ts';
import type { LaunchTask } from '../steps.ts';
import type { FileSource, LaunchRequest, Offer } from '../types.ts';
import { withAlternatives } from './alternatives.ts';
import { withDownloadLock } from './cache.ts';
import { cloudImage, cloudImageIds } from './catalog.ts';

export const isUrl = (image: string): boolean => /^https?:\/\//i.test(image);

const fileNameOf = (location: string): string => posix.basename(location);
const extension = /(?:\.(?:qcow2|img|raw|vmdk|vdi|vhdx?|tar|gz|xz|zst|bz2|zip)){1,3}$/i;

const offerOf = (location: string, container = false): Offer & { source: FileSource } => ({
  image: location,
  type: container ? 'lxc' : 'qemu',
  description: fileNameOf(location),
  cached: 1,
  source: { kind: 'file', location },
});

/** Includes the `.img` files among the ISO images, where many tools put cloud images. */
export async function uploadOffers(
  services: GuestServices,
  caller: Caller,
  problems: AnyText[],
): Promise<Offer[]> {
  const lists = (['import', 'iso'] as const).flatMap((content) =>
    storagesFor(services, content)
      .filter((storage) => mayReadVolume(caller, { storage, content }))
      .filter((storage) => services.storage.config(storage).type !== 'esxi')
      .map((storage) =>
        services.storage.list(storage, { content }).catch((error: unknown) => {
          problems.push(textOf(error));
          return [];
        }),
      ),
  );
  return (await Promise.all(lists))
    .flat()
    .flatMap(({ volid }) => (isDiskImageName(volid) ? [offerOf(volid)] : []));
}

/** An upload is known by its volume ID, and by its file name with or without the extension. */
export const isUploadNamed = ({ image, description }: Offer, name: string): boolean =>
  [image, description, description.replace(extension, '')].includes(name);

export async function pathOffer(caller: Caller, path: string, container: boolean): Promise<Offer> {
  if (!caller.isRoot)
    throw new RyokanError(
      'forbidden',
      msg`[launch.pathNeedsRoot] only root@pam can launch a file by its path. Upload the file, and launch the volume`,
    );
  if (!(await stat(path).catch(() => undefined))?.isFile())
    throw new ParameterError({ image: msg`[launch.noSuchFile] '${path}' is not a file on the node` });
  // The launch of a disk reports a file that cannot be read.
  if (!container && (await isImageArchive(path).catch(() => false))) return offerOf(path, true);
  // The path becomes a value in the property string of the disk.
  if (!container && path.includes(','))
    throw new ParameterError({
      image: msg`[launch.commaInPath] the path '${path}' contains a comma. Rename it`,
    });
  return offerOf(path, container);
}

/** The download is an ordinary volume. Its name has a hash of the URL, by which a later launch finds it. */
export async function urlOffer(
  services: GuestServices,
  caller: Caller,
  request: LaunchRequest,
): Promise<Offer> {
  const { image: url, container = false } = request;
  if (!caller.can('/', ['Sys.Audit', 'Sys.Modify']))
    caller.authorize(`/nodes/${request.node}`, ['Sys.AccessNetwork']);
  if (!URL.canParse(url)) throw new ParameterError({ image: msg`[launch.badUrl] this is not a valid URL` });
  const content = container ? 'vztmpl' : 'import';
  const usable = await usableStorages(services, caller, content, { privilege: 'Datastore.AllocateTemplate' });
  const storages = preferTrustedStorages(services.store, caller, usable);
  if (storages.length === 0)
    throw new RyokanError(
      'state',
      msg`[launch.noDownloadStorage] no active storage with the content '${content}' is available to you for the download. Ask an administrator for Datastore.AllocateTemplate on one`,
    );
  const hash = createHash('sha256')
    .update(`${url} ${request.checksum?.toLowerCase()}`)
    .digest('hex')
    .slice(0, 12);
  const name = sanitizeFileName(new URL(url).pathname);
  // The format of a disk is detected from its content, so any extension will do.
  const [ending = '.img'] = extension.exec(name) ?? [];
  const stem = `${name.replace(extension, '').slice(0, 100) || 'image'}-${hash}`;
  const volumes = await Promise.all(storages.map((storage) => services.storage.list(storage, { content })));
  const [earlier] = volumes
    .flat()
    .filter(({ volid }) => !request.refresh && fileNameOf(volid).startsWith(stem))
    .sort((a, b) => (b.ctime ?? 0) - (a.ctime ?? 0));
  const file = uploadFileName(content, `${stem}${request.refresh ? `-${Date.now()}` : ''}${ending}`);
  const offer = offerOf(earlier?.volid ?? `${storages[0]}:${content}/${file}`, container);
  return { ...offer, cached: earlier ? 1 : 0, source: { ...offer.source, url } };
}

/** The caller's own permissions and the rules for URLs apply, as for any download to a storage. */
export async function downloadFile(
  services: GuestServices,
  { location, url }: FileSource,
  { checksum }: LaunchRequest,
  task: LaunchTask,
): Promise<void> {
  if (url === undefined) return;
  const { storage, name } = parseVolumeId(location);
  const [content, filename = ''] = name.split('/');
  const verification = checksum && {
    checksum,
    'checksum-algorithm': checksum.length === 64 ? 'sha256' : 'sha512',
  };
  await withDownloadLock(services, filename, task, async () => {
    // With a checksum, the download verifies an existing file instead.
    if (checksum || !(await volumeIfPresent(services.storage, location)))
      return task
        .step(storageDownload, { storage, content, filename, url, ...verification })
        .catch(withAlternatives(task.signal));
    task.log(
      msg`[launch.earlierDownload] using the earlier download '${location}'. The option 'refresh' downloads it again`,
    );
  });
}

/** Returns the firmware that a disk image needs. Throws if the file is not a usable disk image. */
export async function firmwareOf(
  { storage, paths }: GuestServices,
  { location }: FileSource,
  signal: AbortSignal,
): Promise<ImageSettings['bios']> {
  const path = location.startsWith('/') ? location : await storage.path(location);
  const { disks, warnings = [] } = await describeDisk({ name: location, path }, paths.run, signal);
  const damage = warnings.find(({ type }) => type === 'disk-damaged')?.value;
  if (damage)
    throw new RyokanError(
      'unsupported',
      msg`[launch.damagedImage] '${location}' cannot be launched: ${damage}`,
    );
  return disks.efidisk0 ? 'ovmf' : undefined;
}

/** cloud-init creates the login under any name. A file that is named after a distribution gets the usual one. */
export function settingsOfFile(
  { store }: GuestServices,
  { location }: FileSource,
): Pick<ImageSettings, 'user' | 'cpu'> {
  const letters = (text: string) => text.toLowerCase().replace(/[^a-z0-9]/g, '');
  const name = letters(fileNameOf(location));
  const images = cloudImageIds(store).flatMap((id) => cloudImage(store, id) ?? []);
  const release = images.find(({ id }) => name.startsWith(letters(id)));
  const { user = 'cloud' } = release ?? images.find(({ id }) => name.startsWith(id.replace(/-.*/, ''))) ?? {};
  return { user, ...(release?.cpu ? { cpu: release.cpu } : {}) };
}
