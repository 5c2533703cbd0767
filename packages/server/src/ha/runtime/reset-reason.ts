/**
 * Identifies guests whose disk writes can still arrive after their processes are killed. The host kernel
 * caches these writes. Once the network returns, the kernel would flush them and overwrite the data that the
 * guest wrote on its new node. For these guests, the guard lets the watchdog reset the node.
 */

import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { type Guest, loadGuest } from '../../guests/guest.ts';
import { isShared } from '../../storage/storage-config.ts';

/** Matches the cache modes that bypass the host's page cache. */
const direct = /(?:^|,)cache=(?:none|directsync)(?:,|$)/;

/** Returns why killing the guest is not enough, or undefined if it is enough. */
export function resetReason(
  services: Pick<GuestServices, 'store' | 'storage' | 'paths'>,
  vmid: number,
): Text | undefined {
  const { store, storage } = services;
  if (!guestOwner(store, vmid)) return undefined;
  try {
    const guest = loadGuest(services, vmid);
    const shared = guest
      .disks()
      .filter(({ volid }) => isShared(storage.config(parseVolumeId(volid).storage)));
    if (shared.length === 0) return undefined;
    if (guest.driver.type === 'lxc')
      return msg(
        'ha.containerReset',
      )`CT ${vmid} has volumes on a shared storage. When its node loses contact with the cluster, the node is reset with all of its guests`;
    const cached = shared.find(({ key }) => {
      const text = guest.config.properties[key] ?? '';
      return /(?:^|,)cache=/.test(text) && !direct.test(text);
    });
    if (!cached) return misalignedReason(services, guest, shared);
    return msg(
      'ha.cachedReset',
    )`Disk ${cached.key} of VM ${vmid} is cached by its node. When the node loses contact with the cluster, it is reset with all of its guests. The cache mode none avoids that`;
  } catch {
    // A storage or the config cannot be read, so assume that a reset is needed.
    return msg('ha.unknownReset')`The disks of guest ${vmid} cannot be determined`;
  }
}

/** A raw file that is misaligned for direct I/O is opened with the page cache, whatever its cache mode. */
function misalignedReason(
  { paths }: Pick<GuestServices, 'paths'>,
  { vmid, driver }: Guest,
  disks: readonly { readonly key: string; readonly volid: string }[],
): Text | undefined {
  const cached = disks.find(
    ({ volid }) =>
      volid.endsWith('.raw') && driver.lifecycle.cachesWrites?.(paths, vmid, parseVolumeId(volid).name),
  );
  if (!cached) return undefined;
  return msg(
    'ha.misalignedReset',
  )`Disk ${cached.key} of VM ${vmid} is cached by its node. When the node loses contact with the cluster, it is reset with all of its guests. To avoid that, resize the disk to a multiple of 4 KiB and restart the VM`;
}
