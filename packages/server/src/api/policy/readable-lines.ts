/**
 * Which lines of a document a caller may read. A change can touch lines about others (who leaves a group changes its
 * line, rules for several users share one), and a dry run shows no more of them than the calls that read them.
 */
import type { Privilege } from '@ryokan/api/privileges.ts';
import { userCfg } from '../../access/access-documents.ts';
import { splitTokenId, type UserConfigView } from '../../access/user-config.ts';
import { canModifyPath } from '../authorize.ts';
import type { Call } from '../handler-table.ts';
import { visibleUsers } from './visible-users.ts';

type Reads = (line: string) => boolean;

/** Permission to see a group: as GET /access/groups. */
export const seesGroup: readonly Privilege[] = ['User.Modify', 'Sys.Audit', 'Group.Allocate'];

/** All rules, or those on paths where the caller gives out rights: as GET /access/acl. */
export function visibleRules(call: Call): (path: string) => boolean {
  const seesAll = call.can('/access', ['Sys.Audit', 'Permissions.Modify'], true);
  return (path) => seesAll || canModifyPath(path, call);
}

/** `path`: the document. `config`: users, groups and rules as they are. */
export function readableLines(path: string, config: UserConfigView, call: Call): Reads {
  if (path === userCfg) return readableAccess(config, call);
  const vmid = /^nodes\/[^/]+\/(?:qemu-server|lxc)\/(\d+)\.conf$|^firewall\/(\d+)\.fw$/.exec(path);
  if (!vmid) return () => true;
  const mayRead = call.can(`/vms/${vmid[1] ?? vmid[2]}`, ['VM.Audit']);
  return () => mayRead;
}

function readableAccess(config: UserConfigView, call: Call): Reads {
  const seesUser = visibleUsers(config, call, ['User.Modify', 'Sys.Audit']);
  const seesRule = visibleRules(call);
  const readers: Readonly<Record<string, (fields: readonly string[]) => boolean>> = {
    user: ([id = '']) => seesUser(id) || !config.users.has(id),
    token: ([id = '']) => seesUser(splitTokenId(id)?.user ?? id),
    group: ([id]) => call.can(`/access/groups/${id}`, seesGroup, true),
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
