/** Asks the registries for newer images of an application or a stack. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { formatImageReference, parseImageReference } from '@ryokan/api/schema/images/image-reference.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { loadGuest } from '../guests/guest.ts';
import { isStack, runScript } from '../guests/stack/commands.ts';
import { listContainerIds } from '../guests/stack/layout.ts';
import { checkImage } from '../launch/lxc/image-check.ts';
import type { LaunchClient } from '../launch/types.ts';
import { authorizeRegistryQuery } from '../storage/sources/oci/cache.ts';
import { remoteImageId } from '../storage/sources/oci/pull.ts';

const maxStackImages = 50;

/** Prints the name and the ID of each image in use. Compose labels those that it has built, which no registry has. */
const listImagesScript = `${listContainerIds} | xargs -r docker inspect -f '{{.Config.Image}} {{.Image}}' | sort -u |
while read -r name id; do
  docker image inspect -f '{{json .Config.Labels}}' "$id" | grep -q '"com.docker.compose.project"' || echo "$name $id"
done`;

/** Returns the references that have a newer image. Rejects if any registry does not respond. */
export async function findNewerImages(
  services: GuestServices,
  client: LaunchClient,
  vmid: number,
  signal: AbortSignal,
): Promise<string[]> {
  if (!isStack(loadGuest(services, vmid).config.properties)) {
    const { reference, newer } = await checkImage(services, client, vmid, signal);
    return newer ? [reference] : [];
  }
  const output = await runScript({ services, vmid, signal }, listImagesScript);
  const images = [...output.matchAll(/^(\S{1,300}) (sha256:[0-9a-f]{64})$/gm)];
  if (images.length > maxStackImages)
    throw new RyokanError(
      'unsupported',
      msg`[patch.tooManyImages] the stack has more than ${maxStackImages} images. Update them with 'ryokan apply ${vmid} --pull'`,
    );
  const newer = new Set<string>();
  for (const [, name = '', current] of images) {
    const reference = parseImageReference(name);
    // An image that is named by its digest never changes.
    if (!reference || reference.digest !== undefined) continue;
    authorizeRegistryQuery(client.caller, services.settings.node, reference);
    if ((await remoteImageId(services, client, { reference, current }, signal)) !== current)
      newer.add(formatImageReference(reference));
  }
  return [...newer];
}
