/** API methods for the pools of the managed Ceph cluster and for its CRUSH rules. */
import { defineMethod } from '../../method.ts';
import { PropertyString } from '../../schema/property-string.ts';
import { Bit, Bytes, Enum, Node, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
/** The command line would otherwise print a field named `size` as bytes. */
const Copies = () => Type.Integer({ renderer: 'plain' });

const base = '/nodes/{node}/ceph/pool';
const audit = { perm: '/', privs: ['Sys.Audit', 'Datastore.Audit'], any: true } as const;
const modify = { perm: '/', privs: ['Sys.Modify'] } as const;

/** Name of an object in Ceph. It cannot start with a hyphen, which a command would take for an option. */
export const CephName = (description: string, options: { readonly default?: string } = {}) =>
  Type.String({ pattern: '[^-:/\\s][^:/\\s]*', maxLength: 200, description, ...options });

const name = CephName('Name of the pool.');
const AnyObject = (description: string) =>
  Optional(Type.Unsafe<Record<string, unknown>>({ type: 'object', additionalProperties: true, description }));

export const cephErasureCodingFields = Type.Object({
  k: Type.Integer({ minimum: 2, description: 'Number of data chunks.' }),
  m: Type.Integer({ minimum: 1, description: 'Number of coding chunks. This many chunks may be lost.' }),
  'failure-domain': Optional(
    CephName('CRUSH bucket type that holds at most one chunk.', { default: 'host' }),
  ),
  'device-class': Optional(CephName('Only use OSDs of this device class.')),
  profile: Optional(CephName('Use this existing erasure code profile instead of creating one.')),
});

/** Settings of a new pool that the request does not specify. They match Proxmox VE. */
export const cephPoolDefaults = {
  application: 'rbd',
  size: 3,
  min_size: 2,
  pg_num: 128,
  pg_autoscale_mode: 'warn',
} as const;

function poolSettings(defaults: Partial<typeof cephPoolDefaults>) {
  const described = (key: keyof typeof defaults, description: string) => ({
    description,
    ...(key in defaults ? { default: defaults[key] } : {}),
  });
  return {
    application: Optional(
      Enum(['rbd', 'cephfs', 'rgw'], described('application', 'The application that uses the pool.')),
    ),
    size: Optional(
      Type.Integer({ minimum: 1, maximum: 7, ...described('size', 'Number of copies of each object.') }),
    ),
    min_size: Optional(
      Type.Integer({
        minimum: 1,
        maximum: 7,
        ...described('min_size', 'The pool blocks I/O while fewer copies are available.'),
      }),
    ),
    crush_rule: Optional(CephName('The CRUSH rule that places the copies.')),
    pg_num: Optional(
      Type.Integer({ minimum: 1, maximum: 32_768, ...described('pg_num', 'Number of placement groups.') }),
    ),
    pg_num_min: Optional(
      Type.Integer({
        maximum: 32_768,
        description: 'Minimum number of placement groups for the autoscaler.',
      }),
    ),
    pg_autoscale_mode: Optional(
      Enum(
        ['on', 'off', 'warn'],
        described('pg_autoscale_mode', 'Whether Ceph adjusts the number of placement groups.'),
      ),
    ),
    target_size: Optional(
      Type.String({
        pattern: '(\\d+(\\.\\d+)?)([KMGT])?',
        description: 'Expected size of the pool for the autoscaler, such as `500G`.',
      }),
    ),
    target_size_ratio: Optional(
      Type.Number({ description: 'Expected size relative to the other pools, for the autoscaler.' }),
    ),
  };
}

const override = (what: string) =>
  Optional(Type.Boolean({ default: false, extension: true, description: `${what} Only for root@pam.` }));
const allowSingleCopy = override(
  'Accept settings with which Ceph acknowledges writes to a single copy, or cannot place all copies.',
);

export const cephPoolList = defineMethod({
  id: 'ceph.pool.list',
  verb: 'GET',
  path: base,
  description: 'Ceph pools with their settings and usage.',
  params: Type.Object({ node: Node() }),
  returns: Type.Array(
    Type.Object({
      pool: Type.Integer({ description: 'ID of the pool.' }),
      pool_name: Type.String(),
      type: Enum(['replicated', 'erasure', 'unknown']),
      size: Copies(),
      min_size: Type.Integer(),
      pg_num: Type.Integer(),
      pg_num_min: Optional(Type.Integer()),
      pg_num_final: Optional(Type.Integer({ description: 'The number that the autoscaler recommends.' })),
      pg_autoscale_mode: Optional(Type.String()),
      target_size: Optional(Bytes()),
      target_size_ratio: Optional(Type.Number()),
      crush_rule: Type.Integer(),
      crush_rule_name: Optional(Type.String()),
      percent_used: Optional(Type.Number({ description: 'From 0 to 1.', renderer: 'fraction' })),
      bytes_used: Optional(Bytes('Space used by all copies.')),
      application_metadata: AnyObject('One key for each application that uses the pool.'),
      autoscale_status: AnyObject('Absent if no manager responds.'),
    }),
  ),
  permission: audit,
  proxyTo: 'node',
  cli: {
    command: 'pveceph pool ls',
    aliases: ['pveceph lspools'],
    columns: [
      ...['pool_name', 'size', 'min_size', 'pg_num', 'pg_num_min', 'pg_num_final', 'pg_autoscale_mode'],
      ...['target_size', 'target_size_ratio', 'crush_rule_name', 'percent_used', 'bytes_used'],
    ],
  },
});

export const cephPoolCreate = defineMethod({
  id: 'ceph.pool.create',
  verb: 'POST',
  path: base,
  description: 'Creates a Ceph pool.',
  params: Type.Object({
    node: Node(),
    name,
    ...poolSettings(cephPoolDefaults),
    'erasure-coding': Optional(
      PropertyString(cephErasureCodingFields, {
        description:
          'Create the erasure-coded pool NAME-data and the replicated pool NAME-metadata. `size`, `min_size` and `crush_rule` apply to the latter.',
      }),
    ),
    add_storages: Optional(
      Type.Boolean({
        description:
          'Also add a storage with the name of the pool. Requires Datastore.Allocate. Default: only with `erasure-coding`.',
      }),
    ),
    override: allowSingleCopy,
  }),
  returns: Type.String(),
  permission: modify,
  proxyTo: 'node',
  task: { type: 'cephcreatepool', id: 'name' },
  cli: { command: 'pveceph pool create', aliases: ['pveceph createpool'], args: ['name'] },
});

export const cephPoolIndex = defineMethod({
  id: 'ceph.pool.index',
  verb: 'GET',
  path: `${base}/{name}`,
  description: 'Directory of a Ceph pool.',
  params: Type.Object({ node: Node(), name }),
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: audit,
});

export const cephPoolUpdate = defineMethod({
  id: 'ceph.pool.update',
  verb: 'PUT',
  path: `${base}/{name}`,
  description: 'Changes the settings of a Ceph pool.',
  params: Type.Object({ node: Node(), name, ...poolSettings({}), override: allowSingleCopy }),
  returns: Type.String(),
  permission: modify,
  proxyTo: 'node',
  task: { type: 'cephsetpool', id: 'name' },
  cli: { command: 'pveceph pool set', args: ['name'] },
});

export const cephPoolDestroy = defineMethod({
  id: 'ceph.pool.destroy',
  verb: 'DELETE',
  path: `${base}/{name}`,
  description: 'Destroys a Ceph pool. Refuses a pool that contains data.',
  params: Type.Object({
    node: Node(),
    name,
    force: Optional(
      Type.Boolean({
        default: false,
        description: 'Ignored, because clients send it as a matter of routine. See `override`.',
      }),
    ),
    remove_storages: Optional(
      Type.Boolean({
        default: false,
        description: 'Also remove the storages that use the pool. Requires Datastore.Allocate.',
      }),
    ),
    remove_ecprofile: Optional(
      Type.Boolean({ default: true, description: 'Also remove the erasure code profile of the pool.' }),
    ),
    override: override('Destroy the pool even if it contains data or cannot be read.'),
  }),
  returns: Type.String(),
  permission: modify,
  proxyTo: 'node',
  task: { type: 'cephdestroypool', id: 'name' },
  cli: { command: 'pveceph pool destroy', aliases: ['pveceph destroypool'], args: ['name'] },
});

export const cephPoolStatus = defineMethod({
  id: 'ceph.pool.status',
  verb: 'GET',
  path: `${base}/{name}/status`,
  description: 'Settings of a Ceph pool.',
  params: Type.Object({
    node: Node(),
    name,
    verbose: Optional(
      Type.Boolean({ default: false, description: 'Include usage, applications and the autoscaler status.' }),
    ),
  }),
  returns: Type.Object({
    id: Type.Integer(),
    name: Type.String(),
    size: Copies(),
    min_size: Type.Integer(),
    pg_num: Type.Integer(),
    pgp_num: Type.Integer(),
    pg_num_min: Optional(Type.Integer()),
    pg_autoscale_mode: Optional(Type.String()),
    crush_rule: Optional(Type.String()),
    target_size: Optional(Bytes()),
    target_size_ratio: Optional(Type.Number()),
    noscrub: Bit(),
    'nodeep-scrub': Bit(),
    nodelete: Bit(),
    nopgchange: Bit(),
    nosizechange: Bit(),
    write_fadvise_dontneed: Bit(),
    hashpspool: Bit(),
    use_gmt_hitset: Bit(),
    fast_read: Bit(),
    application: Optional(Type.String()),
    application_list: Optional(Type.Array(Type.String())),
    statistics: AnyObject('Usage as reported by `ceph df`.'),
    autoscale_status: AnyObject('Absent if no manager responds.'),
  }),
  permission: audit,
  proxyTo: 'node',
  cli: { command: 'pveceph pool get', args: ['name'] },
});

export const cephRules = defineMethod({
  id: 'ceph.rules',
  verb: 'GET',
  path: '/nodes/{node}/ceph/rules',
  description: 'Names of the CRUSH rules.',
  params: Type.Object({ node: Node() }),
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: audit,
  proxyTo: 'node',
});
