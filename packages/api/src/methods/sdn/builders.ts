/** Shared parts of the SDN method definitions. */
import { defineMethod, type Permission } from '../../method.ts';
import { optionalFlag, optionalFormat } from '../../schema/sdn/networks.ts';
import {
  Bit,
  Digest,
  Enum,
  Null,
  type Static,
  type TObject,
  type TSchema,
  Type,
} from '../../schema/types.ts';

const Optional = Type.Optional;

/** The handler filters the result, or looks up the zone to find the ACL path. */
export const anyUser: Permission = { user: 'all' };
export const allocate = (perm: string): Permission => ({ perm, privs: ['SDN.Allocate'] });
export const audit = (perm: string): Permission => ({ perm, privs: ['SDN.Audit'] });
export const auditOrAllocate = (perm: string): Permission => ({
  perm,
  privs: ['SDN.Audit', 'SDN.Allocate'],
  any: true,
});

export const lockParams = {
  'lock-token': Optional(
    Type.String({ maxLength: 128, secret: true, description: 'Token of the SDN lock, if it is held.' }),
  ),
};
export const createParams = { ...lockParams, digest: Optional(Digest()) };
export const updateParams = {
  ...createParams,
  delete: optionalFormat('pve-configid-list', 'Options to remove.'),
};
export const viewParams = {
  pending: optionalFlag('Return the applied values, with the changes in `pending` and `state`.'),
  running: optionalFlag('Return the applied configuration.'),
};

type ResultValue<T> = T extends boolean ? 0 | 1 : T;

export type SdnRow<T> = { [K in keyof T]: ResultValue<T[K]> } & {
  digest?: string;
  state?: 'new' | 'changed' | 'deleted';
  /** New values by option. A removed option has the value `deleted`. */
  pending?: Record<string, unknown>;
};

/** Returns the result schema for an object with these options. */
export function rowOf<S extends TObject>(object: S) {
  const options: Record<string, TSchema> = {};
  for (const [key, schema] of Object.entries<TSchema>(object.properties))
    if (!schema.secret) options[key] = schema.type === 'boolean' ? Optional(Bit(schema.description)) : schema;
  return Type.Unsafe<SdnRow<Static<S>>>(
    Type.Object({
      ...options,
      digest: Optional(Type.String()),
      state: Optional(Enum(['new', 'changed', 'deleted'])),
      pending: Optional(Type.Object({}, { additionalProperties: true })),
    }),
  );
}

interface Operation<P> {
  readonly params: P;
  readonly permission: Permission;
}

/** Defines the five methods of a collection. `path` is below /cluster/sdn, and `item` is below `path`. */
export function objectMethods<
  R extends TSchema,
  L extends TObject,
  G extends TObject,
  C extends TObject,
  U extends TObject,
  D extends TObject,
>(spec: {
  readonly id: string;
  readonly path: string;
  readonly item: string;
  readonly nouns: readonly [one: string, many: string];
  /** The word after `ryokan sdn`, and the columns of its list. */
  readonly cli: { readonly noun: string; readonly columns: readonly string[] };
  readonly row: R;
  readonly list: Operation<L>;
  readonly get: Operation<G>;
  readonly create: Operation<C>;
  readonly update: Operation<U>;
  readonly remove: Operation<D>;
}) {
  const id = `cluster.sdn.${spec.id}`;
  const path = `/cluster/sdn/${spec.path}`;
  const item = `${path}/${spec.item}`;
  const [one, many] = spec.nouns;
  const cli = (verb: string, route: string, { params }: Operation<TObject>) => ({
    command: `ryokan sdn ${spec.cli.noun} ${verb}`,
    args: [...route.matchAll(/\{(.+?)\}/g)]
      .map(([, name = '']) => name)
      .filter((name) => name in params.properties),
  });
  const write = { dryRun: 'documents', returns: Null() } as const;
  return {
    list: defineMethod({
      id: `${id}.list`,
      verb: 'GET',
      path,
      description: `Lists the ${many}.`,
      returns: Type.Array(spec.row),
      cli: { ...cli('list', path, spec.list), columns: spec.cli.columns },
      ...spec.list,
    }),
    get: defineMethod({
      id: `${id}.get`,
      verb: 'GET',
      path: item,
      description: `Returns ${one}.`,
      returns: spec.row,
      cli: cli('show', item, spec.get),
      ...spec.get,
    }),
    create: defineMethod({
      id: `${id}.create`,
      verb: 'POST',
      path,
      description: `Creates ${one}.`,
      ...write,
      cli: cli('add', item, spec.create),
      ...spec.create,
    }),
    update: defineMethod({
      id: `${id}.update`,
      verb: 'PUT',
      path: item,
      description: `Changes ${one}.`,
      ...write,
      cli: cli('set', item, spec.update),
      ...spec.update,
    }),
    remove: defineMethod({
      id: `${id}.delete`,
      verb: 'DELETE',
      path: item,
      description: `Removes ${one}.`,
      ...write,
      cli: cli('remove', item, spec.remove),
      ...spec.remove,
    }),
  };
}
