/** Datacenter-wide API methods for the version, resources, tasks, next free VMID, options and live events. */

import { defineMethod } from '../../method.ts';
import { clusterOptionFields, guestOptionFields } from '../../schema/cluster-options.ts';
import { keyboards } from '../../schema/qemu-config.ts';
import { Resource, TaskListRow } from '../../schema/resource.ts';
import { Bit, Digest, Enum, Format, Node, Null, Subdirs, Type, Vmid } from '../../schema/types.ts';
import { structuredOptionResults } from './cluster-option-results.ts';

const Optional = Type.Optional;

export const rootIndex = defineMethod({
  id: 'index',
  verb: 'GET',
  path: '/',
  description: 'Lists the top-level paths of the API.',
  params: Type.Object({}),
  returns: Subdirs(),
  permission: { user: 'all' },
});

export const version = defineMethod({
  id: 'version',
  verb: 'GET',
  path: '/version',
  description: 'Version of the API and of the product.',
  params: Type.Object({}),
  returns: Type.Object({
    release: Type.String(),
    version: Type.String(),
    repoid: Type.String(),
    product: Optional(Type.String()),
    console: Optional(Type.String()),
  }),
  permission: { user: 'all' },
  cli: { command: 'pveversion' },
});

export const clusterIndex = defineMethod({
  id: 'cluster.index',
  verb: 'GET',
  path: '/cluster',
  description: 'Lists the paths below /cluster.',
  params: Type.Object({}),
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: { user: 'all' },
});

export const clusterResources = defineMethod({
  id: 'cluster.resources',
  verb: 'GET',
  path: '/cluster/resources',
  description: 'Nodes, guests and storages that the caller may view, with their status.',
  params: Type.Object({ type: Optional(Enum(['vm', 'storage', 'node', 'sdn'])) }),
  returns: Type.Array(Resource),
  permission: { user: 'all' },
});

export const nodePeerUpdates = defineMethod({
  id: 'nodes.news',
  verb: 'GET',
  path: '/nodes/{node}/news',
  description:
    'Stream of the resources and tasks of this node for the other nodes of the cluster: everything first, then what changes.',
  params: Type.Object({ node: Node() }),
  returns: Null(),
  permission: { user: 'root' },
  extension: true,
  transport: 'events',
});

export const clusterTasks = defineMethod({
  id: 'cluster.tasks',
  verb: 'GET',
  path: '/cluster/tasks',
  description: 'Recent and running tasks of all nodes.',
  params: Type.Object({}),
  returns: Type.Array(TaskListRow),
  permission: { user: 'all' },
});

export const clusterLog = defineMethod({
  id: 'cluster.log',
  verb: 'GET',
  path: '/cluster/log',
  description:
    'Cluster log, newest entries first: logins, started and finished tasks. Without Sys.Syslog on /, only entries of the caller.',
  params: Type.Object({
    max: Optional(Type.Integer({ minimum: 1, default: 50, description: 'Maximum number of entries.' })),
  }),
  returns: Type.Array(
    Type.Object({
      id: Type.String({ description: 'uid:node' }),
      uid: Type.Integer(),
      time: Type.Integer({ renderer: 'timestamp' }),
      pri: Type.Integer({ description: 'Syslog priority: 3 error, 6 information.' }),
      tag: Type.String(),
      pid: Type.String(),
      node: Type.String(),
      user: Type.String(),
      msg: Type.String(),
    }),
  ),
  permission: { user: 'all' },
});

export const backupInfoIndex = defineMethod({
  id: 'cluster.backup-info.index',
  verb: 'GET',
  path: '/cluster/backup-info',
  description: 'Lists the paths below /cluster/backup-info.',
  params: Type.Object({}),
  returns: Subdirs(),
  permission: { user: 'all' },
});

export const clusterNextid = defineMethod({
  id: 'cluster.nextid',
  verb: 'GET',
  path: '/cluster/nextid',
  description: 'Returns the next free VMID, or checks that the given VMID is free.',
  params: Type.Object({ vmid: Optional(Vmid()) }),
  returns: Type.String({ description: 'A free VMID.' }),
  permission: { user: 'all' },
});

export const clusterStatus = defineMethod({
  id: 'cluster.status',
  verb: 'GET',
  path: '/cluster/status',
  description: 'Status of the cluster: its nodes and whether it has quorum.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      id: Type.String(),
      type: Enum(['cluster', 'node']),
      name: Type.String(),
      ip: Optional(Type.String()),
      level: Optional(Type.String()),
      local: Optional(Type.Integer()),
      nodeid: Optional(Type.Integer()),
      online: Optional(Type.Integer()),
      nodes: Optional(Type.Integer()),
      quorate: Optional(Type.Integer()),
      'cluster-id': Optional(
        Type.String({ description: 'Random ID of the cluster, or of a standalone node.' }),
      ),
      version: Optional(Type.Integer()),
    }),
  ),
  permission: { perm: '/', privs: ['Sys.Audit'] },
});

/** Languages that the public API accepts. The Web UI supports only English and Japanese. */
const languages =
  'ar ca da de en es eu fa fr hr he it ja ka kr nb nl nn pl pt_BR ru sl sv tr ukr zh_CN zh_TW'.split(' ');

const optionFields = {
  ...guestOptionFields,
  ...clusterOptionFields,
  keyboard: Optional(Enum(keyboards, { description: 'Default keyboard layout of consoles.' })),
  language: Optional(Enum(languages, { description: 'Stored for other API clients; has no effect.' })),
  console: Optional(Enum(['applet', 'vv', 'html5', 'xtermjs'])),
  description: Optional(
    Type.String({ confidential: true, maxLength: 65536, description: 'Notes of the datacenter.' }),
  ),
  email_from: Optional(Format('email-opt')),
  hsts: Optional(
    Type.Integer({
      minimum: 0,
      maximum: 63_072_000,
      description:
        'Lifetime in seconds of the HTTP header Strict-Transport-Security, with which browsers accept only TLS with a trusted certificate. 0 revokes it; without a value, the header is not sent.',
    }),
  ),
  http_proxy: Optional(
    Type.String({
      secret: 'url-password',
      pattern: 'https?://.*',
      description:
        'HTTP proxy for file downloads, template builds, OCI registries, apt, ACME and webhooks, and for other HTTP servers that cannot be reached directly.',
    }),
  ),
  mac_prefix: Optional(Type.String({ pattern: '[0-9A-Fa-f][02468aceACE](:[0-9A-Fa-f]{2}){0,2}:?' })),
  'trash-days': Optional(
    Type.Integer({
      minimum: 0,
      maximum: 365,
      default: 3,
      description:
        'Days for which the trash keeps removed guests and disks, and what a restore or rollback replaces. 0 turns it off (extension).',
    }),
  ),
  'next-id': Optional(
    Type.String({
      description:
        'Range for automatically selected VMIDs, for example lower=100,upper=1000000. unique=1 skips VMIDs that were used before, and enforce=1 also refuses them.',
    }),
  ),
};

export const clusterOptionsGet = defineMethod({
  id: 'cluster.options.get',
  verb: 'GET',
  path: '/cluster/options',
  description: 'Datacenter options.',
  params: Type.Object({}),
  returns: Type.Object({
    ...optionFields,
    ...structuredOptionResults,
    migration_unsecure: Optional(Bit()),
    'allowed-tags': Optional(Type.Array(Type.String(), { description: 'Tags that the caller may set.' })),
    digest: Optional(Type.String()),
  }),
  permission: { user: 'all' },
});

export const clusterOptionsSet = defineMethod({
  id: 'cluster.options.set',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/cluster/options',
  description: 'Changes datacenter options.',
  params: Type.Object({
    ...optionFields,
    delete: Optional(Format('pve-configid-list', { description: 'Options to reset to their defaults.' })),
    digest: Optional(Digest()),
  }),
  returns: Null(),
  permission: { perm: '/', privs: ['Sys.Modify'] },
});

export const clusterEvents = defineMethod({
  id: 'cluster.events',
  verb: 'GET',
  path: '/cluster/events',
  description:
    'Stream of server-sent events for changes of resources, tasks, configuration and warnings. With `task`, it includes the log of that task.',
  params: Type.Object({ task: Optional(Format('pve-upid')) }),
  returns: Null(),
  permission: { user: 'all' },
  extension: true,
  transport: 'events',
});
