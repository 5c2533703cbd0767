/** API methods for the lifecycle and config of containers. */

import { defineMethod } from '../../method.ts';
import { lxcConfigFields, lxcCreateFields, lxcUpdateFields, lxcVolumeKeys } from '../../schema/lxc-config.ts';
import { haFreezeFields } from '../../schema/resource.ts';
import { ServiceState } from '../../schema/traits/service-check.ts';
import { Bit, Bytes, Digest, Enum, Format, Node, Texts, Type } from '../../schema/types.ts';
import { audit, guest, guestMethodParts, guestOnly } from '../guests/guest-methods.ts';
import { pressureFields } from '../guests/pressure.ts';
import { permanent } from '../storage/trash.ts';

const Optional = Type.Optional;
const shared = guestMethodParts('lxc');
const base = '/nodes/{node}/lxc/{vmid}';
const skiplock = Optional(Type.Boolean({ description: 'Ignore the lock of the container (root@pam only).' }));
const withoutQuorum = Optional(
  Type.Boolean({
    default: false,
    description:
      'Start the container without a quorum. First make sure that it is not running on another node, because two running copies destroy its disks.',
  }),
);

const status = {
  vmid: Type.Integer(),
  type: Enum(['lxc']),
  name: Optional(Type.String()),
  status: Enum(['stopped', 'running']),
  lock: Optional(Type.String()),
  'display-name': Optional(Type.String()),
  tags: Optional(Type.String()),
  uid: Optional(Type.String({ description: 'Permanent ID of the guest.' })),
  template: Optional(Bit()),
  frozen: Optional(Bit('Present if the container is suspended.')),
  pid: Optional(Type.Integer({ description: 'Process ID of the init process on the node.' })),
  uptime: Optional(Type.Integer()),
  cpu: Optional(Type.Number()),
  cpus: Optional(Type.Number()),
  mem: Optional(Bytes()),
  maxmem: Optional(Bytes()),
  swap: Optional(Bytes()),
  maxswap: Optional(Bytes()),
  disk: Optional(Bytes()),
  maxdisk: Optional(Bytes()),
  diskread: Optional(Bytes()),
  diskwrite: Optional(Bytes()),
  ...pressureFields,
  ...haFreezeFields,
  service: Type.Optional(ServiceState),
  netin: Optional(Bytes()),
  netout: Optional(Bytes()),
  error: Optional(Type.String({ description: 'Why the configuration cannot be read.' })),
  warning: Optional(Type.String({ description: 'Why the container stopped unexpectedly, and what to do.' })),
  texts: Texts(),
};

export const lxcList = defineMethod({
  ...shared.list,
  description: 'Containers of the node.',
  params: Type.Object({ node: Node() }),
  returns: Type.Array(Type.Object(status)),
  cli: { command: 'pct list', columns: ['vmid', 'status', 'lock', 'name'] },
});

export const lxcCreate = defineMethod({
  ...shared.create,
  description: 'Creates a container from a template.',
  params: Type.Object({ ...guest, ...lxcCreateFields, ...lxcConfigFields }),
  task: { type: 'vzcreate', id: 'vmid', when: { param: 'restore', type: 'vzrestore' } },
  cli: { command: 'pct create', args: ['vmid', 'ostemplate'] },
});

export const lxcIndex = defineMethod(shared.index);

export const lxcDestroy = defineMethod({
  ...shared.destroy,
  description: 'Moves a container and all its volumes to the trash.',
  params: Type.Object({
    ...guest,
    force: Optional(
      Type.Boolean({ default: false, description: 'Stop the container first if it is running.' }),
    ),
    purge: Optional(
      Type.Boolean({
        default: false,
        description: 'Also remove it from backup jobs, replication, HA and permissions.',
      }),
    ),
    permanent,
    'destroy-unreferenced-disks': Optional(
      Type.Boolean({
        description: 'Also remove volumes of the container that its configuration does not refer to.',
      }),
    ),
  }),
});

export const lxcConfigGet = defineMethod({
  ...shared.configGet,
  params: Type.Object({
    ...guest,
    current: Optional(Type.Boolean({ default: false, description: 'Without pending changes.' })),
    snapshot: Optional(
      Format('pve-configid', { maxLength: 40, description: 'Configuration of this snapshot.' }),
    ),
  }),
});

export const lxcConfigSet = defineMethod({
  ...shared.configSet,
  params: Type.Object({ ...guest, ...lxcUpdateFields, ...lxcConfigFields }),
  permission: {
    perm: '/vms/{vmid}',
    any: true,
    privs: ['VM.Config.Disk', 'VM.Config.CPU', 'VM.Config.Memory', 'VM.Config.Network', 'VM.Config.Options'],
  },
});

export const lxcPending = defineMethod(shared.pending);

export const lxcResize = defineMethod({
  ...shared.resize,
  description: 'Enlarges a volume and its file system. The container can be running.',
  params: Type.Object({
    ...guest,
    disk: Enum(lxcVolumeKeys, { description: 'rootfs or mp0, mp1, …' }),
    size: Type.String({
      pattern: '\\+?\\d+(\\.\\d+)?[KMGT]?',
      description: 'New size, or the increase with a leading +.',
    }),
    digest: Optional(Digest()),
  }),
  cli: { command: 'pct resize', args: ['vmid', 'disk', 'size'] },
});

export const lxcFeature = defineMethod({
  id: 'lxc.feature',
  verb: 'GET',
  path: `${base}/feature`,
  description: 'Returns whether the storages of all volumes support a feature.',
  params: Type.Object({
    ...guest,
    feature: Enum(['snapshot', 'clone', 'copy']),
    snapname: Optional(Format('pve-configid', { maxLength: 40, description: 'Name of the snapshot.' })),
  }),
  returns: Type.Object({
    hasFeature: Bit(),
    reason: Optional(Type.String({ description: 'Why the feature is not available, and what to do.' })),
    texts: Texts(),
  }),
  permission: audit,
  proxyTo: 'node',
});

export const lxcStatusIndex = defineMethod(shared.statusIndex);

export const lxcStatusCurrent = defineMethod({
  ...shared.statusCurrent,
  returns: Type.Object({
    ...status,
    ha: Type.Object({ managed: Bit(), state: Optional(Type.String()), group: Optional(Type.String()) }),
  }),
});

export const lxcStart = defineMethod({
  ...shared.action('start', 'vzstart', 'Starts the container.'),
  params: Type.Object({
    ...guest,
    skiplock,
    debug: Optional(Type.Boolean({ default: false, description: 'Write a more detailed log.' })),
    'without-quorum': withoutQuorum,
  }),
});

export const lxcStop = defineMethod({
  ...shared.action('stop', 'vzstop', 'Stops the container immediately by killing all of its processes.'),
  params: Type.Object({
    ...guest,
    skiplock,
    'overrule-shutdown': Optional(
      Type.Boolean({ default: false, description: 'Abort running shutdown tasks of this container first.' }),
    ),
  }),
});

export const lxcShutdown = defineMethod({
  ...shared.action(
    'shutdown',
    'vzshutdown',
    'Shuts down the container by sending a request to its init process.',
  ),
  params: Type.Object({
    ...guest,
    timeout: Optional(Type.Integer({ minimum: 0, default: 60, description: 'Seconds to wait.' })),
    forceStop: Optional(
      Type.Boolean({ default: false, description: 'Stop the container if it does not shut down in time.' }),
    ),
  }),
});

export const lxcReboot = defineMethod({
  ...shared.action(
    'reboot',
    'vzreboot',
    'Shuts down the container and starts it again with pending changes.',
  ),
  params: Type.Object({
    ...guest,
    timeout: Optional(Type.Integer({ minimum: 0, description: 'Seconds to wait.' })),
  }),
});

export const lxcSuspend = defineMethod({
  ...shared.action('suspend', 'vzsuspend', 'Suspends all processes of the container. Its memory is kept.'),
  params: guestOnly,
});

export const lxcResume = defineMethod({
  ...shared.action('resume', 'vzresume', 'Resumes a suspended container.'),
  params: guestOnly,
});

export const lxcInterfaces = defineMethod({
  id: 'lxc.interfaces',
  verb: 'GET',
  path: `${base}/interfaces`,
  description: 'Network interfaces of the running container with their addresses.',
  params: guestOnly,
  returns: Type.Array(
    Type.Object({
      name: Type.String(),
      hwaddr: Type.String(),
      'hardware-address': Type.String(),
      inet: Optional(Type.String({ description: 'First IPv4 address with its prefix.' })),
      inet6: Optional(Type.String({ description: 'First IPv6 address with its prefix.' })),
      'ip-addresses': Type.Array(
        Type.Object({
          'ip-address': Type.String(),
          'ip-address-type': Enum(['inet', 'inet6']),
          prefix: Type.String({ description: 'Prefix length.' }),
        }),
      ),
    }),
  ),
  permission: audit,
  proxyTo: 'node',
});
