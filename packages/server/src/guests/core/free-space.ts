/** Free space check that runs before volumes are allocated and filled. */
import { noSpace } from '../../storage/images/image-names.ts';
import type { GuestServices } from './guest-services.ts';

/**
 * Throws 'no-space' if the storage has less than `bytes` available. `what` is the subject of the error
 * message.
 */
export async function assertStorageFreeSpace(
  { storage }: Pick<GuestServices, 'storage'>,
  name: string,
  what: string,
  bytes: number,
): Promise<void> {
  const available = await storage.availableBytes(name, bytes);
  if (bytes > available) throw noSpace(what, name, bytes, available);
}
