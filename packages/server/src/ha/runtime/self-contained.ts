/**
 * Decides which frozen guests may continue for a clean shutdown, although another node may have started them. See
 * docs/decisions/0022-riding-out-outages.md.
 */
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { loadGuest } from '../../guests/guest.ts';
import { isShared } from '../../storage/core/config/storage-config.ts';

/** These can reach other machines past the guest's network devices. */
const outsideKey = /^(?:args|lxc|lock|(?:hostpci|virtiofs|usb|dev)\d+)$/;
const networkKey = /^net\d+$/;
/** A bind mount can be on a network file system. */
const isBindMount = (key: string, value: string): boolean =>
  /^mp\d+$/.test(key) && /(?:^|,volume=|^volume=)\//.test(value);

/** Returns whether the guest can affect nothing outside this node once its tap or veth devices are down. */
export function isSelfContained(
  services: Pick<GuestServices, 'store' | 'storage' | 'paths'>,
  vmid: number,
): boolean {
  try {
    const { driver, config } = loadGuest(services, vmid);
    if (driver.lifecycle.moveTarget?.(services.paths, vmid)) return false;
    // A hotplugged device remains pending until the guest already uses it.
    return [config.properties, config.pending.properties].every(
      (properties) =>
        Object.entries(properties).every(
          ([key, value]) =>
            !outsideKey.test(key) &&
            !isBindMount(key, value) &&
            // Without a bridge, QEMU itself sends the guest's packets.
            (!networkKey.test(key) || /(?:^|,)bridge=/.test(value)),
        ) &&
        driver.config
          .disksOf(properties)
          .every(({ volid }) => !isShared(services.storage.config(parseVolumeId(volid).storage))),
    );
  } catch {
    // The guest has a host disk, or its config or a storage cannot be read.
    return false;
  }
}
