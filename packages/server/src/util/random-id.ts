import { randomInt } from 'node:crypto';

const base32 = 'abcdefghijklmnopqrstuvwxyz234567';

/** Returns a random ID in the format that Proxmox VE uses for guests and clusters. */
export const randomId = (): string =>
  Array.from({ length: 20 }, () => base32[randomInt(base32.length)]).join('');
