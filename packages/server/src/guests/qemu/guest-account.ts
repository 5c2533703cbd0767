/** Looks up the account that QEMU runs as. */
import { guestGroupId, guestUser, requireUser } from '../../host/process/users.ts';

/** The highest VMID still gets a number below 2^31. */
const firstVmGroupId = 1_100_000_000;

/**
 * Returns the group that only the processes of one VM have. It has no name, and owns only the VM's tap devices.
 * The VM's migration tunnels also use the number as their user ID.
 */
export const vmGroupId = (vmid: number): number => firstVmGroupId + vmid;

export function guestAccount(): { uid: number; gid: number } {
  const user = requireUser(guestUser);
  return { uid: user.uid, gid: guestGroupId(user) };
}
