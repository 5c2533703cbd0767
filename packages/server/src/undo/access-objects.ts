/** Users, groups, roles, pools and permissions as objects. */
import { RyokanError } from '@ryokan/api/errors.ts';
import * as access from '@ryokan/api/methods/access/access.ts';
import { poolCreate, poolDelete, poolUpdate } from '@ryokan/api/methods/access/pools.ts';
import { quotaSet } from '@ryokan/api/methods/access/quotas.ts';
import { portRangeRemove, portRangeSet } from '@ryokan/api/methods/network/guest-network.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { aclEntries } from '../access/acl.ts';
import { groupsOf } from '../access/permissions.ts';
import { type Pool, parseUserConfig, type Token, type UserConfig } from '../access/user-config.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { StoreView } from '../config-store/hooks/transaction-hooks.ts';
import {
  type ConfigObject,
  type ConfigObjects,
  type FieldChange,
  type Fields,
  fieldsOf,
  request,
  setAndDelete,
} from './objects.ts';

type Entry = readonly [key: string, object: ConfigObject];

export const accessPaths: readonly string[] = [
  catalog.users.path(),
  catalog.poolQuotas.path(),
  catalog.portRanges.path(),
];

export function accessObjects(store: StoreView): ConfigObjects {
  const config = parseUserConfig(store.get(catalog.users.path())?.text ?? '');
  return new Map([
    ...roles(config),
    ...groups(config),
    ...users(config),
    ...[...config.pools].map(poolObject),
    ...[...config.pools].flatMap(poolMembers),
    ...poolLimits(store),
    ...permissions(config),
  ]);
}

/** Each member of a set is a field of its own, so that a later change of another member is no conflict. */
const memberFields = (prefix: string, names: Iterable<string>): Fields =>
  Object.fromEntries([...names].map((name) => [prefix + name, '1']));

const membersIn = (prefix: string, fields: Fields): string =>
  Object.keys(fields)
    .filter((key) => key.startsWith(prefix))
    .map((key) => key.slice(prefix.length))
    .join(',');

/** These methods have no `delete`. An empty string clears a field. */
const setOrClear = ({ set, removed }: FieldChange): Fields => ({
  ...Object.fromEntries(removed.map((key) => [key, ''])),
  ...set,
});

const roles = (config: UserConfig): Entry[] =>
  [...config.roles].map(([roleid, privileges]) => [
    `role/${roleid}`,
    {
      label: msg`[undo.role] the role '${roleid}'`,
      fields: memberFields('', privileges),
      create: () => request(access.roleCreate, { roleid, privs: [...privileges].join(',') }),
      update: ({ target }) => request(access.roleUpdate, { roleid, privs: membersIn('', target) }),
      remove: () => request(access.roleDelete, { roleid }),
    },
  ]);

const groups = (config: UserConfig): Entry[] =>
  [...config.groups].map(([groupid, { comment }]) => [
    `group/${groupid}`,
    {
      label: msg`[undo.group] the group '${groupid}'`,
      fields: fieldsOf({ comment }),
      create: () => request(access.groupCreate, { groupid, comment }),
      update: (change) => request(access.groupUpdate, { ...setOrClear(change), groupid }),
      remove: () => request(access.groupDelete, { groupid }),
    },
  ]);

const groupPrefix = 'group ';

function users(config: UserConfig): Entry[] {
  return [...config.users].flatMap(([userid, user]) => {
    const { enable, expire, firstname, lastname, email, comment, keys, tokens } = user;
    const values = fieldsOf({ enable, expire, firstname, lastname, email, comment });
    const memberOf = [...groupsOf(config, userid)];
    // Without the second factors, the password of a directory or host account would be enough to log in.
    const hadSecondFactor = keys !== '';
    const object: ConfigObject = {
      label: msg`[undo.user] the user '${userid}'`,
      fields: { ...values, ...memberFields(groupPrefix, memberOf) },
      parents: memberOf.map((group) => `group/${group}`),
      note: hadSecondFactor
        ? msg`[undo.userDisabled] The user returns disabled, and without password, second factors, SSH keys and API tokens.`
        : msg`[undo.userWithoutSecrets] The user returns without password, SSH keys and API tokens.`,
      create: () =>
        request(access.userCreate, {
          ...values,
          ...fieldsOf({ groups: memberOf.join(','), enable: enable && !hadSecondFactor }),
          userid,
        }),
      update(change) {
        const changed = Object.entries(setOrClear(change));
        const plain = changed.filter(([key]) => !key.startsWith(groupPrefix));
        const list = plain.length < changed.length ? { groups: membersIn(groupPrefix, change.target) } : {};
        return request(access.userUpdate, { ...Object.fromEntries(plain), ...list, userid });
      },
      remove: () => request(access.userDelete, { userid }),
    };
    return [[`user/${userid}`, object] as const, ...[...tokens].map((token) => tokenObject(userid, token))];
  });
}

function tokenObject(userid: string, [tokenid, { expire, privsep, comment }]: [string, Token]): Entry {
  const name = `${userid}!${tokenid}`;
  return [
    `token/${name}`,
    {
      label: msg`[undo.token] the API token '${name}'`,
      fields: fieldsOf({ expire, privsep, comment }),
      parents: [`user/${userid}`],
      create() {
        throw new RyokanError(
          'unsupported',
          msg`[undo.tokenGone] a removed API token cannot be brought back, because its secret is deleted. Create a new token`,
        );
      },
      update: (change) => request(access.tokenUpdate, { ...setAndDelete(change), userid, tokenid }),
      remove: () => request(access.tokenDelete, { userid, tokenid }),
    },
  ];
}

/** Drops the tokens that were removed with their user, and their permissions. The note of the user names the loss. */
export function withoutLostTokens(before: ConfigObjects, after: ConfigObjects): ConfigObjects {
  const isLost = (key: string) => key.startsWith('token/') && !after.has(before.get(key)?.parents?.[0] ?? '');
  return new Map([...before].filter(([key, { parents = [] }]) => ![key, ...parents].some(isLost)));
}

const poolObject = ([poolid, { comment }]: [string, Pool]): Entry => [
  `pool/${poolid}`,
  {
    label: msg`[undo.pool] the pool '${poolid}'`,
    fields: fieldsOf({ comment }),
    create: () => request(poolCreate, { poolid, comment }),
    update: (change) => request(poolUpdate, { ...setOrClear(change), poolid }),
    remove: () => request(poolDelete, { poolid }),
  },
];

function poolMembers([poolid, { vms, storages, networks = [] }]: [string, Pool]): Entry[] {
  const member = (label: AnyText, params: object): ConfigObject => ({
    label,
    fields: { pool: poolid },
    parents: [`pool/${poolid}`],
    create: () => request(poolUpdate, { ...params, poolid }),
    update: ({ target }) => request(poolUpdate, { ...params, poolid: target.pool, 'allow-move': true }),
    remove: () => request(poolUpdate, { ...params, poolid, delete: true }),
  });
  const shared = (kind: string, name: string): Entry => [
    `member/${poolid}/${kind}/${name}`,
    member(msg`[undo.member] the membership of '${name}' in the pool '${poolid}'`, { [kind]: name }),
  ];
  return [
    // A guest is in one pool at most, so a move changes one object.
    ...[...vms].map((vmid): Entry => {
      const label = msg`[undo.guestMember] the pool membership of guest ${vmid}`;
      return [`member/${vmid}`, { ...member(label, { vms: String(vmid) }), vmid }];
    }),
    ...[...storages].map((storage) => shared('storage', storage)),
    ...networks.map((network) => shared('network', network)),
  ];
}

/** The removal of a pool also removes these. */
function poolLimits(store: StoreView): Entry[] {
  const textOf = (path: string) => store.get(path)?.text ?? '';
  const quotas = catalog.poolQuotas.inspect(textOf(catalog.poolQuotas.path())).value ?? {};
  const ranges = catalog.portRanges.inspect(textOf(catalog.portRanges.path())).value?.ranges ?? [];
  return [
    ...Object.entries(quotas).flatMap(([poolid, { limits, end }]): Entry[] => {
      const fields = fieldsOf({ ...limits, end });
      const quota: ConfigObject = {
        label: msg`[undo.quota] the quota of the pool '${poolid}'`,
        fields,
        parents: [`pool/${poolid}`],
        create: () => request(quotaSet, { ...fields, poolid }),
        update: (change) => request(quotaSet, { ...setAndDelete(change), poolid }),
        remove: () => request(quotaSet, { poolid, delete: Object.keys(fields).join(',') }),
      };
      return Object.keys(fields).length > 0 ? [[`quota/${poolid}`, quota]] : [];
    }),
    ...ranges.map(({ pool, first, last, limit }): Entry => {
      const fields = fieldsOf({ range: `${first}-${last}`, limit });
      const range: ConfigObject = {
        label: msg`[undo.portRange] the port range ${`${first}-${last}`}`,
        fields,
        parents: [`pool/${pool}`],
        create: () => request(portRangeSet, { ...fields, ...fieldsOf({ pool }) }),
        update: ({ target }) => request(portRangeSet, { ...target, ...fieldsOf({ pool }) }),
        remove: () => request(portRangeRemove, fieldsOf({ pool })),
      };
      return [`ports/${pool}`, range];
    }),
  ];
}

const permissions = (config: UserConfig): Entry[] =>
  aclEntries(config).map(({ path, type, ugid, roleid, propagate }) => {
    const params = { path, roles: roleid, [`${type}s`]: ugid, propagate };
    return [
      `acl/${path}:${type}:${ugid}:${roleid}`,
      {
        label: msg`[undo.permission] the role '${roleid}' of '${ugid}' on '${path}'`,
        fields: fieldsOf({ propagate }),
        parents: [`${type}/${ugid}`, `role/${roleid}`, path.slice(1)],
        vmid: Number(/^\/vms\/(\d+)$/.exec(path)?.[1]) || undefined,
        create: () => request(access.aclUpdate, params),
        update: ({ target }) => request(access.aclUpdate, { ...params, ...target }),
        remove: () => request(access.aclUpdate, { ...params, delete: true }),
      },
    ];
  });
