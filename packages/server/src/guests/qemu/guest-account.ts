/** Looks up the account that QEMU runs as. */
import { guestGroupId, guestUser, requireUser } from '../../host/process/users.ts';

export function guestAccount(): { uid: number; gid: number } {
  const user = requireUser(guestUser);
  return { uid: user.uid, gid: guestGroupId(user) };
}
