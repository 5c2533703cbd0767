/**
 * Decides which lines of a config document a caller may read. A change can affect lines about other users,
 * because group and ACL lines list several users. A dry run must not reveal more than the corresponding GET
 * methods do.
 */
import type { Privilege } from '@ryokan/api/privileges.ts';
import { userCfg } from '../../access/access-documents.ts';
import { splitTokenId, type UserConfigView } from '../../access/user-config.ts';
import { quotasPath } from '../../guests/core/quota/quotas.ts';
import { canModifyPath } from '../authorize.ts';
import type { Call } from '../handler-table.ts';
import { visibleUsers } from './visible-users.ts';

type LineFilter = (line: string) => boolean;

/** Privileges that allow seeing a group, as in GET /access/groups. */
export const groupViewPrivileges: readonly Privilege[] = ['User.Modify', 'Sys.Audit', 'Group.Allocate'];

/**
 * Returns a filter for the ACL paths that the caller may see, as in GET /access/acl. Auditors see all paths.
 * Other users see only the paths on which they may grant permissions.
 */
export function visibleRules(call: Call): (path: string) => boolean {
  const seesAll = call.can('/access', ['Sys.Audit', 'Permissions.Modify'], true);
  return (path) => seesAll || canModifyPath(path, call);
}

/**
 * Returns a filter for the lines of the document at `path`. `config` is the current user config. `isSubject` is true
 * if the caller was authorized for the lines that change. Otherwise they can be about others, as in a job that lists
 * several guests.
 */
export function readableLines(
  path: string,
  config: UserConfigView,
  call: Call,
  isSubject: boolean,
): LineFilter {
  if (path === userCfg) return readableAccess(config, call);
  if (path === quotasPath) return () => call.canEverywhere(['Pool.Audit']);
  const vmid = /^nodes\/[^/]+\/(?:qemu-server|lxc)\/(\d+)\.conf$|^firewall\/(\d+)\.fw$/.exec(path);
  if (!vmid) return () => isSubject || call.can('/', ['Sys.Audit']);
  const mayRead = call.can(`/vms/${vmid[1] ?? vmid[2]}`, ['VM.Audit']);
  return () => mayRead;
}

function readableAccess(config: UserConfigView, call: Call): LineFilter {
  const seesUser = visibleUsers(config, call, ['User.Modify', 'Sys.Audit']);
  const seesRule = visibleRules(call);
  const readers: Readonly<Record<string, (fields: readonly string[]) => boolean>> = {
    user: ([id = '']) => seesUser(id) || !config.users.has(id),
    token: ([id = '']) => seesUser(splitTokenId(id)?.user ?? id),
    group: ([id]) => call.can(`/access/groups/${id}`, groupViewPrivileges, true),
    pool: ([id]) => call.can(`/pool/${id}`, ['Pool.Audit']),
    role: () => true,
    acl: ([, path = '']) => seesRule(path),
  };
  return (line) => {
    const [kind = '', ...fields] = line.split(':');
    return Object.hasOwn(readers, kind)
      ? (readers[kind]?.(fields) ?? false)
      : call.can('/access', ['Sys.Audit']);
  };
}
