import { type Guest, guestDisplayName } from '../api/rows.ts';

/** Shows `VM 100 (web-1)` with the emphasis on the name. */
export function GuestName({ guest }: { guest: Pick<Guest, 'type' | 'vmid' | 'name' | 'display-name'> }) {
  const number = guestDisplayName({ type: guest.type, vmid: guest.vmid });
  const name = guestDisplayName(guest).slice(number.length);
  return (
    <>
      <span className={name ? 'ry-tree-vmid' : undefined}>{number}</span>
      {name}
    </>
  );
}
