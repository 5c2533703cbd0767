/** Limits of the UEFI firmware. This file imports no schema, because the CLI loads it at every start. */

/** Debian builds OVMF without drivers for the LSI, MegaRAID and PVSCSI controllers. */
export const uefiBootsFrom = (scsihw = 'lsi'): boolean => scsihw.startsWith('virtio');
