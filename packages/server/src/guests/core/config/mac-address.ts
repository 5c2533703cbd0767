/** Generates MAC addresses for new network devices. */
import { randomBytes } from 'node:crypto';
import { datacenterOption } from '../../../config-store/documents/datacenter-options.ts';
import type { ConfigStore } from '../../../config-store/store.ts';

/** OUI registered to Proxmox Server Solutions, and the public API's default for the `mac_prefix` option. */
const defaultPrefix = 'BC:24:11';
const octets = 6;

/** Returns a random address with the datacenter's prefix that no guest in the cluster uses. */
export function generateUniqueMac(store: ConfigStore): string {
  const prefix = (datacenterOption(store, 'mac_prefix') ?? defaultPrefix)
    .toUpperCase()
    .split(':')
    .filter((part) => part !== '');
  for (;;) {
    const tail = [...randomBytes(octets - prefix.length)].map((byte) => byte.toString(16).padStart(2, '0'));
    const address = [...prefix, ...tail].join(':').toUpperCase();
    // Check for duplicates, because with only 24 random bits, a cluster with 5,000 network devices has a 50%
    // chance of a collision.
    const taken = new RegExp(address, 'i');
    if (!store.list('nodes/').some((doc) => taken.test(doc.text))) return address;
  }
}
