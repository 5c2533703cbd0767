/** Builders for the firewall API methods, which are the same at the datacenter, node and guest levels. */
import { defineMethod, type Method, type Permission } from '../../method.ts';
import {
  alias,
  aliasRow,
  changedRule,
  firewallName,
  listedRule,
  logLines,
  logQuery,
  newRule,
  referenceRow,
  rulePosition,
  setAddress,
  setMember,
  setMemberRow,
  setRow,
  singleRule,
} from '../../schema/firewall.ts';
import {
  Bit,
  Digest,
  Enum,
  Format,
  Null,
  type TObject,
  type TProperties,
  type TSchema,
  Type,
} from '../../schema/types.ts';

const Optional = Type.Optional;
export const digest = Optional(Digest());

/** A firewall level, with its path prefix and the permissions for reading and changing it. */
export interface Level<P extends TProperties> {
  readonly id: string;
  readonly base: string;
  readonly params: P;
  readonly read: Permission;
  readonly write: Permission;
  readonly proxyTo?: 'node';
}

/** A method that takes the parameters of its level in addition to its own. */
type LevelMethod<P extends TProperties, E extends TProperties, R extends TSchema> = Omit<
  Method<TObject, R>,
  'params'
> & { readonly params: TObject<P & E> };

/** Defines a method on a level, with the level's parameters plus `others`. */
function define<P extends TProperties, E extends TProperties, R extends TSchema>(
  level: Level<P>,
  others: E,
  method: Omit<Method<TObject, R>, 'params'>,
): LevelMethod<P, E, R> {
  const params = Type.Object({ ...level.params, ...others });
  const proxy = level.proxyTo ? { proxyTo: level.proxyTo } : {};
  return defineMethod({ ...method, ...proxy, params } as Method) as unknown as LevelMethod<P, E, R>;
}

export function index<P extends TProperties>(level: Level<P>) {
  return define(
    level,
    {},
    {
      id: `${level.id}.index`,
      verb: 'GET',
      path: level.base,
      description: 'Lists the paths below the firewall.',
      returns: Type.Array(Type.Object({ name: Type.String() })),
      permission: { user: 'all' },
    },
  );
}

/**
 * Defines the methods for a list of rules. The list is at `level.base` itself, because the rules of a
 * security group are directly below the group's path.
 */
export function ruleMethods<P extends TProperties>(level: Level<P>, ownerLabel: string) {
  const { id, base, read, write } = level;
  return {
    list: define(
      level,
      {},
      {
        id: `${id}.list`,
        verb: 'GET',
        path: base,
        description: `Lists the rules of ${ownerLabel}, in the order in which they are evaluated.`,
        returns: Type.Array(listedRule),
        permission: read,
      },
    ),
    create: define(
      level,
      { ...newRule },
      {
        id: `${id}.create`,
        verb: 'POST',
        dryRun: 'documents',
        path: base,
        description: `Creates a rule of ${ownerLabel} at position 0. It is disabled unless 'enable' is set.`,
        returns: Null(),
        permission: write,
      },
    ),
    get: define(
      level,
      { pos: rulePosition },
      {
        id: `${id}.get`,
        verb: 'GET',
        path: `${base}/{pos}`,
        description: `Returns a rule of ${ownerLabel}.`,
        returns: singleRule,
        permission: read,
      },
    ),
    update: define(
      level,
      { ...changedRule },
      {
        id: `${id}.update`,
        verb: 'PUT',
        dryRun: 'documents',
        path: `${base}/{pos}`,
        description: `Changes or moves a rule of ${ownerLabel}.`,
        returns: Null(),
        permission: write,
      },
    ),
    remove: define(
      level,
      { pos: rulePosition, digest },
      {
        id: `${id}.delete`,
        verb: 'DELETE',
        dryRun: 'documents',
        path: `${base}/{pos}`,
        description: `Removes a rule of ${ownerLabel}.`,
        returns: Null(),
        permission: write,
      },
    ),
  };
}

export function aliasMethods<P extends TProperties>(level: Level<P>) {
  const { read, write } = level;
  const id = `${level.id}.aliases`;
  const base = `${level.base}/aliases`;
  const name = firewallName('Name of the alias.');
  return {
    list: define(
      level,
      {},
      {
        id: `${id}.list`,
        verb: 'GET',
        path: base,
        description: 'Lists the aliases of addresses and networks.',
        returns: Type.Array(aliasRow),
        permission: read,
      },
    ),
    create: define(
      level,
      { name, ...alias },
      {
        id: `${id}.create`,
        verb: 'POST',
        dryRun: 'documents',
        path: base,
        description: 'Creates an alias for an address or a network.',
        returns: Null(),
        permission: write,
      },
    ),
    get: define(
      level,
      { name },
      {
        id: `${id}.get`,
        verb: 'GET',
        path: `${base}/{name}`,
        description: 'Returns an alias.',
        returns: aliasRow,
        permission: read,
      },
    ),
    update: define(
      level,
      { name, ...alias, rename: Optional(firewallName('New name of the alias.')), digest },
      {
        id: `${id}.update`,
        verb: 'PUT',
        dryRun: 'documents',
        path: `${base}/{name}`,
        description: 'Changes an alias.',
        returns: Null(),
        permission: write,
      },
    ),
    remove: define(
      level,
      { name, digest },
      {
        id: `${id}.delete`,
        verb: 'DELETE',
        dryRun: 'documents',
        path: `${base}/{name}`,
        description:
          'Removes an alias. Rules that still refer to it keep their last loaded addresses and are reported as problems.',
        returns: Null(),
        permission: write,
      },
    ),
  };
}

export function setMethods<P extends TProperties>(level: Level<P>) {
  const { read, write } = level;
  const id = `${level.id}.ipset`;
  const base = `${level.base}/ipset`;
  const name = firewallName('Name of the IP set.');
  return {
    list: define(
      level,
      {},
      {
        id: `${id}.list`,
        verb: 'GET',
        path: base,
        description: 'Lists the IP sets.',
        returns: Type.Array(setRow),
        permission: read,
      },
    ),
    create: define(
      level,
      {
        name,
        comment: Optional(Type.String({ description: 'Comment.' })),
        rename: Optional(
          firewallName("Existing IP set to rename to 'name'. With the same name, only the comment changes."),
        ),
        digest,
      },
      {
        id: `${id}.create`,
        verb: 'POST',
        dryRun: 'documents',
        path: base,
        description: "Creates an IP set. With 'rename', renames an existing IP set or changes its comment.",
        returns: Null(),
        permission: write,
      },
    ),
    remove: define(
      level,
      {
        name,
        force: Optional(Type.Boolean({ description: 'Remove the IP set together with its entries.' })),
      },
      {
        id: `${id}.delete`,
        verb: 'DELETE',
        dryRun: 'documents',
        path: `${base}/{name}`,
        description: "Removes an IP set. Without 'force', it must be empty.",
        returns: Null(),
        permission: write,
      },
    ),
    members: define(
      level,
      { name },
      {
        id: `${id}.members.list`,
        verb: 'GET',
        path: `${base}/{name}`,
        description: 'Lists the entries of an IP set.',
        returns: Type.Array(setMemberRow),
        permission: read,
      },
    ),
    add: define(
      level,
      { name, cidr: setAddress, ...setMember },
      {
        id: `${id}.members.create`,
        verb: 'POST',
        dryRun: 'documents',
        path: `${base}/{name}`,
        description: 'Adds an address, a network or an alias to an IP set.',
        returns: Null(),
        permission: write,
      },
    ),
    member: define(
      level,
      { name, cidr: setAddress },
      {
        id: `${id}.members.get`,
        verb: 'GET',
        path: `${base}/{name}/{cidr}`,
        description: 'Returns an entry of an IP set.',
        returns: setMemberRow,
        permission: read,
      },
    ),
    change: define(
      level,
      { name, cidr: setAddress, ...setMember, digest },
      {
        id: `${id}.members.update`,
        verb: 'PUT',
        dryRun: 'documents',
        path: `${base}/{name}/{cidr}`,
        description: 'Changes an entry of an IP set.',
        returns: Null(),
        permission: write,
      },
    ),
    take: define(
      level,
      { name, cidr: setAddress, digest },
      {
        id: `${id}.members.delete`,
        verb: 'DELETE',
        dryRun: 'documents',
        path: `${base}/{name}/{cidr}`,
        description: 'Removes an entry from an IP set.',
        returns: Null(),
        permission: write,
      },
    ),
  };
}

export function references<P extends TProperties>(level: Level<P>) {
  return define(
    level,
    { type: Optional(Enum(['alias', 'ipset'])) },
    {
      id: `${level.id}.refs`,
      verb: 'GET',
      path: `${level.base}/refs`,
      description: 'Lists the aliases and IP sets that rules can refer to.',
      returns: Type.Array(referenceRow),
      permission: level.read,
    },
  );
}

export function optionMethods<P extends TProperties, G extends TProperties, S extends TProperties>(
  level: Level<P>,
  shown: G,
  settable: S,
) {
  return {
    get: define(
      level,
      {},
      {
        id: `${level.id}.options.get`,
        verb: 'GET',
        path: `${level.base}/options`,
        description: 'Returns the firewall options that are set.',
        returns: Type.Object({ ...shown, digest: Type.String() }),
        permission: level.read,
      },
    ),
    set: define(
      level,
      {
        ...settable,
        delete: Optional(Format('pve-configid-list', { description: 'Options to reset to their defaults.' })),
        digest,
      },
      {
        id: `${level.id}.options.set`,
        verb: 'PUT',
        dryRun: 'documents',
        path: `${level.base}/options`,
        description: 'Changes the firewall options.',
        returns: Null(),
        permission: level.write,
      },
    ),
  };
}

export function logMethod<P extends TProperties>(level: Level<P>, permission: Permission) {
  return define(
    level,
    { ...logQuery },
    {
      id: `${level.id}.log`,
      verb: 'GET',
      path: `${level.base}/log`,
      description: 'Firewall log, oldest entries first.',
      returns: logLines,
      permission,
    },
  );
}

export const firewallSublevel = <P extends TProperties>(level: Level<P>, name: string): Level<P> => ({
  ...level,
  id: `${level.id}.${name}`,
  base: `${level.base}/${name}`,
});

/** Builds schemas for on/off options, which are booleans in parameters and 0 or 1 in results. */
export function switches<K extends string>(texts: Readonly<Record<K, string>>) {
  const keys = Object.keys(texts) as K[];
  const of = <V>(make: (text: string) => V) =>
    Object.fromEntries(keys.map((key) => [key, make(texts[key])])) as Record<K, V>;
  return {
    shown: of((text) => Optional(Bit(text))),
    settable: of((text) => Optional(Type.Boolean({ description: text }))),
  };
}
