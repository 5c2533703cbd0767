/** Asks the registry whether it has a newer image for an application. Nothing checks unless a user asks. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { formatImageReference, parseImageReference } from '@ryokan/api/schema/images/image-reference.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { readGuest } from '../../guests/core/guest-store.ts';
import { imageSource } from '../../guests/lxc/application/image-settings.ts';
import { isApplication } from '../../guests/lxc/application/kind.ts';
import type { EgressPolicy } from '../../host/net/egress-policy.ts';
import { authorizeRegistryQuery, isInCatalog } from '../../storage/sources/oci/cache.ts';
import { remoteImageId, requireReference } from '../../storage/sources/oci/pull.ts';

/** The container's owner can set any reference, so the query runs with the caller's own permissions and logins. */
export async function checkImage(
  services: GuestServices,
  client: { readonly caller: Caller; readonly reach: EgressPolicy },
  vmid: number,
  signal: AbortSignal,
) {
  const { node } = services.settings;
  const source = imageSource(readGuest(services.store, 'lxc', node, vmid).file.properties);
  if (source.reference === undefined)
    throw new RyokanError(
      'state',
      msg`[launch.notFromRegistry] CT ${vmid} has no image from a registry, so there is nothing to check`,
    );
  const reference = requireReference(source.reference);
  authorizeRegistryQuery(client.caller, node, reference);
  const latest = await remoteImageId(services, client, { reference, current: source.digest }, signal);
  const newer: 0 | 1 = latest !== undefined && latest === source.digest ? 0 : 1;
  return { reference: formatImageReference(reference), current: source.digest, latest, newer };
}

/** Returns true for an application whose check needs Sys.AccessNetwork. */
export function hasImageOutsideCatalog(properties: ConfigProperties): boolean {
  const reference = isApplication(properties) && parseImageReference(imageSource(properties).reference ?? '');
  return reference ? !isInCatalog(reference) : false;
}

/** For modules that may not import the code of one guest type. */
export const isApplicationGuest = (properties: ConfigProperties): boolean => isApplication(properties);
