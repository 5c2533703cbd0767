/** Finds the folders, disks and devices that a guest takes from its host. The same names mean something else here. */

import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { GuestType } from '../../guests/core/guest-store.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { grantGuestFolder } from '../../storage/core/config/allowed-directories.ts';
import { printable } from '../../util/text/printable.ts';
import { isSpiceUsb } from './options.ts';
import { volumeIn } from './overrides.ts';

/** Returns the host path of a bind mount, device mount or passed-through disk. */
function hostPathOf(type: GuestType, key: string, text: string): string | undefined {
  const isDisk = guestDrivers[type].config.isVolumeKey(key) && !text.split(',').includes('media=cdrom');
  return isDisk && volumeIn(text).startsWith('/') ? volumeIn(text) : undefined;
}

/** Devices count too, because a config does not show whether one is a disk or a storage controller. */
export function isHostResource(type: GuestType, key: string, text: string): boolean {
  if (key === 'lxc') return /^lxc\.mount\.entry *[:=] *\/|^lxc\.mount\.fstab/m.test(text);
  if (key === 'args')
    return /(?:^|\s)--?(?:drive|blockdev|virtfs|fsdev|hd[a-d])\s|vfio-pci|usb-host/.test(text);
  if (/^(?:hostpci|usb|virtiofs|dev)\d+$/.test(key)) return !isSpiceUsb(key, text);
  return hostPathOf(type, key, text) !== undefined;
}

export const hostResourcesOf = (type: GuestType, config: ConfigProperties) =>
  Object.entries(config)
    .filter(([key, text]) => isHostResource(type, key, text))
    .map(([key, text]) => ({ key, value: printable(text), path: hostPathOf(type, key, text) }));

/** Approves the bind mounts that the user has chosen, as setting them by hand does. */
export async function grantBindMounts(
  services: GuestServices,
  type: GuestType,
  config: ConfigProperties,
  author: string,
): Promise<void> {
  for (const [key, text] of type === 'lxc' ? Object.entries(config) : []) {
    const path = hostPathOf(type, key, text);
    if (path !== undefined && !path.startsWith('/dev/')) await grantGuestFolder(services, path, author);
  }
}
