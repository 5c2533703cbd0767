/** `qm` and `pct` take only VMIDs, as in Proxmox VE. This adds the VMID to their error if the user has typed a name. */
import type { ParsedArguments } from '../../arguments.ts';
import type { Session } from '../../session.ts';
import { guestLabel, listGuests, matchingGuests } from './find-guest.ts';

/** Returns an empty string if there is nothing to suggest. Never rejects, so that the original error is shown. */
export async function vmidHint(session: Session, { params }: ParsedArguments): Promise<string> {
  const names = [params.vmid ?? []].flat().filter((typed) => /[^\d,; ]/.test(typed) && typed !== 'auto');
  if (names.length === 0) return '';
  const guests = await listGuests(session).catch(() => []);
  return names
    .flatMap((name) => matchingGuests(guests, name))
    .map(
      (guest) => `\nThis command takes a VMID. Use ${guest.vmid} for ${guestLabel(guest)} on ${guest.node}`,
    )
    .join('');
}
