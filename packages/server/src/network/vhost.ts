/**
 * Detects vhost-net. It lets the kernel handle the packets of a virtio network device without copying them
 * through QEMU.
 */
import { closeSync, constants, openSync, statSync } from 'node:fs';

const device = '/dev/vhost-net';

/**
 * Returns true if this user and group can use vhost-net. Debian grants the device to the kvm group. The
 * device is also opened as a test, because it can exist even if its kernel module cannot be loaded.
 */
export function canUseVhost(user: { readonly uid: number; readonly gid: number }): boolean {
  try {
    const { mode, uid, gid } = statSync(device);
    const allowed = uid === user.uid ? (mode >> 6) & 6 : gid === user.gid ? (mode >> 3) & 6 : mode & 6;
    if (allowed !== 6) return false;
    closeSync(openSync(device, constants.O_RDWR));
    return true;
  } catch {
    return false;
  }
}
