/** Recognizes bridges that connect only guests, such as the NAT bridge, `lxcbr0` and `docker0`. */
import { readdirSync } from 'node:fs';

/** Matches the names of the bridge ports of guests, including those of Docker and libvirt. */
export const guestPort = /^(?:tap|veth|vnet|fwpr|fwln|ifb)/;

export function isGuestOnlyBridge(name: string): boolean {
  try {
    return readdirSync(`/sys/class/net/${name}/brif`).every((port) => guestPort.test(port));
  } catch {
    // The interface is not a bridge, or has just been deleted.
    return false;
  }
}
