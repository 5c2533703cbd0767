/** Limits a pulled private image to the users who may use the login of its registry. */
import { open } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseImageReference } from '@ryokan/api/schema/images/image-reference.ts';
import { msg } from '@ryokan/api/text.ts';
import { compressionOf } from '../../../host/archive-compression.ts';
import type { IncomingServices } from '../uploads/incoming.ts';
import { readImageInfo } from './image.ts';
import { mayUseLogin, type RegistryUser } from './registries.ts';

/** Throws 'forbidden' if the template is a private image that the user could not pull. */
export async function authorizePrivateImage(
  { store, storage, paths }: IncomingServices,
  user: RegistryUser,
  volid: string,
): Promise<void> {
  // A pull writes an uncompressed .tar file. Reading a compressed archive would delay the request.
  if (!volid.endsWith('.tar') || user.can('/', ['Sys.Modify'])) return;
  const path = await storage.path(volid);
  await using file = await open(path, 'r');
  if (await compressionOf(file)) return;
  const info = await readImageInfo(path, { scratch: paths.run, reservations: storage.reservations });
  const registry = parseImageReference(info?.reference ?? '')?.registry;
  if (!info?.isPrivate || registry === undefined || mayUseLogin(store, registry, user)) return;
  throw new RyokanError(
    'forbidden',
    msg`[oci.privateImage] '${volid}' is a private image, and the login for '${registry}' is not shared with you. Ask an administrator to run 'ryokan registry set ${registry} --shared'`,
  );
}
