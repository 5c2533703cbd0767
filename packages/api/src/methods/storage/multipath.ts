/** API methods for the multipath settings of the datacenter. Each node applies them in the background. */
import { defineMethod } from '../../method.ts';
import { Digest, Format, Null, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const base = '/cluster/multipath';
const audit = { perm: '/', privs: ['Sys.Audit'] } as const;
const modify = { perm: '/', privs: ['Sys.Modify'] } as const;
const digest = Optional(Digest());

/** The pattern excludes what multipath(8) would take for an option or a device number. */
const wwid = Type.String({
  pattern: '(?!-|[0-9]+:-?[0-9])[a-zA-Z0-9._:-]+',
  maxLength: 128,
  description: 'Worldwide ID of the LUN.',
});

export const multipathSettings = {
  alias: Optional(
    Type.String({
      pattern: '[a-zA-Z0-9][a-zA-Z0-9._-]*',
      maxLength: 64,
      description: 'Name of the device in /dev/mapper.',
    }),
  ),
  nodes: Optional(Format('pve-node-list', { description: 'Nodes that use the LUN. Default: all.' })),
  'no-path-retry': Optional(
    Type.String({
      pattern: 'queue|fail|[0-9]{1,9}',
      description:
        'What happens to I/O without a path: `queue`, `fail`, or fail after this many path checks.',
    }),
  ),
  'paths-expected': Optional(
    Type.Integer({ minimum: 1, description: 'With fewer paths, the LUN is reported as degraded.' }),
  ),
};

export const multipathIndex = defineMethod({
  id: 'cluster.multipath.index',
  verb: 'GET',
  path: base,
  description: 'Directory of the multipath settings.',
  params: Type.Object({}),
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: { user: 'all' },
});

export const multipathList = defineMethod({
  id: 'cluster.multipath.list',
  verb: 'GET',
  path: `${base}/wwid`,
  description: 'LUNs for which the nodes create a multipath device.',
  params: Type.Object({}),
  returns: Type.Array(Type.Object({ wwid, ...multipathSettings })),
  permission: audit,
});

export const multipathRead = defineMethod({
  id: 'cluster.multipath.read',
  verb: 'GET',
  path: `${base}/wwid/{wwid}`,
  description: 'Multipath settings of a LUN.',
  params: Type.Object({ wwid }),
  returns: Type.Object({ wwid, ...multipathSettings, digest: Type.String() }),
  permission: audit,
});

export const multipathCreate = defineMethod({
  id: 'cluster.multipath.create',
  verb: 'POST',
  path: `${base}/wwid`,
  description: 'Makes the nodes create a multipath device for a LUN.',
  params: Type.Object({ wwid, ...multipathSettings, digest }),
  returns: Null(),
  permission: modify,
  dryRun: 'documents',
});

export const multipathUpdate = defineMethod({
  id: 'cluster.multipath.update',
  verb: 'PUT',
  path: `${base}/wwid/{wwid}`,
  description: 'Changes the multipath settings of a LUN.',
  params: Type.Object({
    wwid,
    ...multipathSettings,
    delete: Optional(Format('pve-configid-list', { description: 'Settings to remove.' })),
    digest,
  }),
  returns: Null(),
  permission: modify,
  dryRun: 'documents',
});

export const multipathDelete = defineMethod({
  id: 'cluster.multipath.delete',
  verb: 'DELETE',
  path: `${base}/wwid/{wwid}`,
  description: 'Removes the multipath settings of a LUN. Its multipath device remains.',
  params: Type.Object({ wwid, digest }),
  returns: Null(),
  permission: modify,
  dryRun: 'documents',
});

export const multipathOverridesRead = defineMethod({
  id: 'cluster.multipath.overrides.read',
  verb: 'GET',
  path: `${base}/overrides`,
  description: 'Sections of multipath.conf that apply to all nodes.',
  params: Type.Object({}),
  returns: Type.Object({ overrides: Type.String(), digest: Type.String() }),
  permission: audit,
});

export const multipathOverridesUpdate = defineMethod({
  id: 'cluster.multipath.overrides.update',
  verb: 'PUT',
  path: `${base}/overrides`,
  description: 'Replaces the sections of multipath.conf that apply to all nodes.',
  params: Type.Object({
    overrides: Optional(
      Type.String({
        confidential: true,
        maxLength: 128 * 1024,
        description:
          'The sections defaults, devices, overrides, blacklist and blacklist_exceptions. Omit it to remove them.',
      }),
    ),
    digest,
  }),
  returns: Null(),
  permission: modify,
  dryRun: 'documents',
});
