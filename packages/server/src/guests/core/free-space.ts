/** Volumes that are about to be filled: what cannot fit is refused before anything is made. */
import { noSpace } from '../../storage/images/image-names.ts';
import type { GuestServices } from './guest-services.ts';

/** `what` begins the message. Rejects with 'no-space'. */
export async function demandFree(
  { storage }: Pick<GuestServices, 'storage'>,
  name: string,
  what: string,
  bytes: number,
): Promise<void> {
  const { available } = await storage.summary(name);
  if (bytes > available) throw noSpace(what, name, bytes, available);
}
