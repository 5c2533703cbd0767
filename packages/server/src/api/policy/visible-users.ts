import type { Privilege } from '@ryokan/api/privileges.ts';
import type { UserConfigView } from '../../access/user-config.ts';
import type { Call } from '../handler-table.ts';

/**
 * Returns a filter for the users that the caller may see. Callers see themselves. They also see the members
 * of each group on which they have one of the given privileges. A privilege on `/access/groups` covers all
 * users.
 */
export function visibleUsers(
  config: UserConfigView,
  call: Call,
  privileges: readonly Privilege[],
): (user: string) => boolean {
  if (call.can('/access/groups', privileges, true)) return () => true;
  const members = new Set<string>();
  for (const [id, group] of config.groups) {
    if (!call.can(`/access/groups/${id}`, privileges, true)) continue;
    for (const user of group.users) members.add(user);
  }
  return (user) => user === call.user || members.has(user);
}
