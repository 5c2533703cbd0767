/** Looks up the account that QEMU runs as. */
import { findGroup, guestUser, requireUser } from '../../host/process/users.ts';

/**
 * Uses the `kvm` group, which owns /dev/kvm, as the primary group if it exists. Node.js drops supplementary
 * groups when it switches users.
 */
export function guestAccount(): { uid: number; gid: number } {
  const { uid, gid } = requireUser(guestUser);
  return { uid, gid: findGroup('kvm')?.gid ?? gid };
}
