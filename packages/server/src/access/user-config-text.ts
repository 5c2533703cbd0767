/**
 * Serializes `user.cfg`. See user-config.ts for the format. The output is sorted so that equal content always
 * produces identical text.
 */
import { type AclNode, ruleKey, type UserConfigView, type View } from './user-config.ts';

export function formatUserConfig(config: UserConfigView): string {
  const sections = [
    [...userLines(config)],
    sorted(config.groups).map(([id, group]) =>
      line('group', id, list(group.users), encode(group.comment), ...later(group.laterFields)),
    ),
    sorted(config.pools).map(([id, pool]) => {
      const vms = [...pool.vms].sort((a, b) => a - b);
      return line(
        'pool',
        id,
        encode(pool.comment),
        vms.join(','),
        list(pool.storages),
        ...(pool.networks?.length || pool.laterFields ? [(pool.networks ?? []).join(',')] : []),
        ...later(pool.laterFields),
      );
    }),
    sorted(config.roles).map(([id, privs]) =>
      line(
        'role',
        id,
        list([...privs, ...(config.unknownPrivileges.get(id) ?? [])]),
        ...later(config.laterFields.get(id)),
      ),
    ),
    sorted(config.acl).flatMap(([path, node]) => aclLines(config, path, node)),
    config.unknown,
  ];
  return sections.map((lines) => lines.map((text) => `${text}\n`).join('')).join('\n');
}

function* userLines(config: UserConfigView): Iterable<string> {
  for (const [id, user] of sorted(config.users)) {
    const names = [encode(user.firstname), encode(user.lastname), user.email, encode(user.comment)];
    yield line(
      'user',
      id,
      flag(user.enable),
      String(user.expire),
      ...names,
      user.keys,
      ...later(user.laterFields),
    );
    for (const [token, info] of sorted(user.tokens)) {
      yield line(
        'token',
        `${id}!${token}`,
        String(info.expire),
        flag(info.privsep),
        encode(info.comment),
        ...later(info.laterFields),
      );
    }
  }
}

/** Formats the ACL of one path. Subjects with the same roles, propagate flag and later fields share a line. */
function aclLines(config: UserConfigView, path: string, node: View<AclNode>): string[] {
  const lines: string[] = [];
  for (const propagate of [false, true]) {
    for (const [prefix, entries] of [
      ['@', node.groups],
      ['', node.users],
      ['', node.tokens],
    ] as const) {
      const byRoles = new Map<string, string[]>();
      for (const [name, flags] of sorted(entries)) {
        const subject = prefix + name;
        const roles = [...flags.keys()].filter((role) => flags.get(role) === propagate);
        const laterOf = (role: string) => config.laterFields.get(ruleKey(path, subject, role));
        for (const fields of new Set(roles.map(laterOf))) {
          const tail = [list(roles.filter((role) => laterOf(role) === fields)), ...later(fields)].join(':');
          byRoles.set(tail, [...(byRoles.get(tail) ?? []), subject]);
        }
      }
      for (const [tail, names] of sorted(byRoles)) {
        lines.push(line('acl', flag(propagate), path, names.join(','), tail));
      }
    }
  }
  return lines;
}

function sorted<V>(map: ReadonlyMap<string, V>): [string, V][] {
  return [...map].sort(([a], [b]) => (a < b ? -1 : 1));
}

const line = (...fields: string[]): string => `${fields.join(':')}:`;
const later = (fields: string | undefined): string[] => (fields ? [fields] : []);
const flag = (value: boolean): string => (value ? '1' : '0');
const list = (values: Iterable<string>): string => [...values].sort().join(',');

const isPlain = /^[\x20-\x24\x26-\x39\x3b-\x7e]*$/;

/** Percent-encodes control characters, non-ASCII characters (as UTF-8), `:` and `%`. */
function encode(text: string): string {
  if (isPlain.test(text)) return text;
  return text.replace(/[^\x20-\x24\x26-\x39\x3b-\x7e]+/gu, (part) =>
    [...Buffer.from(part, 'utf8')]
      .map((byte) => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`)
      .join(''),
  );
}
