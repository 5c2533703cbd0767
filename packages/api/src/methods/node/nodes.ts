/** API methods for a single node, including its status, time, NAT bridge and shell. */
import { defineMethod } from '../../method.ts';
import { ConsoleAccess, SpiceAccess } from '../../schema/resource.ts';
import { Bit, Bytes, Enum, Format, Node, Null, Texts, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const nodeOnly = Type.Object({ node: Node() });
const audit = { perm: '/nodes/{node}', privs: ['Sys.Audit'] } as const;
const modify = { perm: '/nodes/{node}', privs: ['Sys.Modify'] } as const;

export const nodesList = defineMethod({
  id: 'nodes.list',
  verb: 'GET',
  path: '/nodes',
  description: 'Lists the nodes of the cluster.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      node: Type.String(),
      id: Type.String(),
      type: Type.String(),
      status: Enum(['unknown', 'online', 'offline']),
      cpu: Optional(Type.Number()),
      maxcpu: Optional(Type.Integer()),
      mem: Optional(Bytes()),
      maxmem: Optional(Bytes()),
      disk: Optional(Bytes()),
      maxdisk: Optional(Bytes()),
      uptime: Optional(Type.Integer()),
      level: Optional(Type.String()),
      ssl_fingerprint: Optional(Type.String()),
    }),
  ),
  permission: { user: 'all' },
});

export const nodeIndex = defineMethod({
  id: 'nodes.index',
  verb: 'GET',
  path: '/nodes/{node}',
  description: 'Lists the paths below a node.',
  params: nodeOnly,
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: { user: 'all' },
  proxyTo: 'node',
});

export const nodeVersion = defineMethod({
  id: 'nodes.version',
  verb: 'GET',
  path: '/nodes/{node}/version',
  description: 'Version of the software on the node.',
  params: nodeOnly,
  returns: Type.Object({
    version: Type.String(),
    release: Type.String(),
    repoid: Type.String(),
    product: Optional(Type.String()),
    'ui-version': Optional(Type.String({ description: 'Version of the Web UI.' })),
  }),
  permission: { user: 'all' },
  proxyTo: 'node',
});

export const nodeStatus = defineMethod({
  id: 'nodes.status',
  verb: 'GET',
  path: '/nodes/{node}/status',
  description: 'Status of the node: usage, versions and hardware.',
  params: nodeOnly,
  returns: Type.Object({
    cpu: Type.Number({ description: 'CPU usage, 0 to 1.' }),
    wait: Type.Number(),
    idle: Type.Integer(),
    uptime: Type.Integer(),
    loadavg: Type.Array(Type.String()),
    memory: Type.Object({ total: Bytes(), used: Bytes(), free: Bytes(), available: Bytes() }),
    ksm: Type.Optional(Type.Object({ shared: Bytes('Memory saved by merging identical pages.') })),
    swap: Type.Object({ total: Bytes(), used: Bytes(), free: Bytes() }),
    rootfs: Type.Object({ total: Bytes(), used: Bytes(), free: Bytes(), avail: Bytes() }),
    cpuinfo: Type.Object({
      model: Type.String(),
      cpus: Type.Integer(),
      cores: Type.Integer(),
      sockets: Type.Integer(),
      vendor: Optional(Type.String()),
      family: Optional(Type.String()),
      mhz: Optional(Type.String()),
      hvm: Optional(Type.String()),
      flags: Optional(Type.String()),
      user_hz: Optional(Type.Integer()),
    }),
    kversion: Type.String(),
    'current-kernel': Type.Object({
      sysname: Type.String(),
      release: Type.String(),
      version: Type.String(),
      machine: Type.String(),
    }),
    'boot-info': Type.Object({ mode: Enum(['efi', 'legacy-bios']), secureboot: Optional(Bit()) }),
    pveversion: Type.String(),
    qemuversion: Optional(Type.String()),
    accelerator: Type.Object(
      { name: Enum(['kvm', 'tcg']), reason: Type.String(), texts: Texts() },
      { description: 'Accelerator for guests, detected by a self-test when the node starts.' },
    ),
  }),
  permission: audit,
  proxyTo: 'node',
});

export const nodeAcceleratorSet = defineMethod({
  id: 'nodes.accelerator.set',
  verb: 'PUT',
  path: '/nodes/{node}/accelerator',
  description:
    'Sets the accelerator for guests of this node. auto: KVM if its test succeeds, otherwise emulation (TCG); kvm and tcg override the test.',
  params: Type.Object({ node: Node(), accelerator: Enum(['auto', 'kvm', 'tcg']) }),
  returns: Type.Object({ accelerator: Enum(['kvm', 'tcg']), reason: Type.String(), tookMs: Type.Integer() }),
  permission: modify,
  proxyTo: 'node',
  extension: true,
  cli: { command: 'ryokan accelerator', args: ['accelerator'] },
});

export const nodeTime = defineMethod({
  id: 'nodes.time',
  verb: 'GET',
  path: '/nodes/{node}/time',
  description: 'Time and time zone of the node.',
  params: nodeOnly,
  returns: Type.Object({ time: Type.Integer(), localtime: Type.Integer(), timezone: Type.String() }),
  permission: audit,
  proxyTo: 'node',
  cli: { command: 'pvenode time get' },
});

export const nodeNatBridge = defineMethod({
  id: 'nodes.network.nat-bridge',
  verb: 'POST',
  path: '/nodes/{node}/network/nat-bridge',
  description:
    'Creates an isolated bridge with a private subnet, DHCP and NAT. The network configuration of the host is not changed.',
  params: Type.Object({
    node: Node(),
    iface: Optional(Format('pve-bridge-id', { default: 'vmbr0' })),
    cidr: Optional(
      Format('CIDRv4', {
        description:
          'Address of the bridge with its prefix length, for example 10.10.10.1/24. Default: a free subnet.',
      }),
    ),
  }),
  returns: Type.String(),
  permission: modify,
  proxyTo: 'node',
  task: { type: 'natbridge', id: 'iface' },
  extension: true,
  cli: { command: 'ryokan nat-bridge create' },
});

export const nodeNatBridgeRemove = defineMethod({
  id: 'nodes.network.nat-bridge.remove',
  verb: 'DELETE',
  path: '/nodes/{node}/network/nat-bridge',
  description: 'Removes the NAT bridge with its DHCP server and firewall rules.',
  params: Type.Object({ node: Node(), iface: Optional(Format('pve-bridge-id', { default: 'vmbr0' })) }),
  returns: Type.String(),
  permission: modify,
  proxyTo: 'node',
  task: { type: 'natbridgerm', id: 'iface' },
  extension: true,
  cli: { command: 'ryokan nat-bridge remove' },
});

export const nodeNatBridgeLeases = defineMethod({
  id: 'nodes.network.nat-bridge.leases',
  verb: 'GET',
  path: '/nodes/{node}/network/nat-bridge',
  description: 'Status of the NAT bridge and its DHCP leases.',
  params: nodeOnly,
  returns: Type.Object({
    iface: Optional(Type.String()),
    cidr: Optional(Type.String()),
    active: Bit(),
    leases: Type.Array(
      Type.Object({
        ip: Type.String(),
        mac: Type.String(),
        hostname: Optional(Type.String()),
        expires: Type.Integer(),
      }),
    ),
  }),
  permission: audit,
  proxyTo: 'node',
  extension: true,
  cli: { command: 'ryokan nat-bridge status' },
});

export const nodeWarnings = defineMethod({
  id: 'nodes.warnings',
  verb: 'GET',
  path: '/nodes/{node}/warnings',
  description: 'Warnings about this node that require attention.',
  params: nodeOnly,
  returns: Type.Array(
    Type.Object({
      id: Type.String(),
      severity: Enum(['info', 'warning', 'danger']),
      text: Type.String(),
      evidence: Optional(Type.String({ description: 'What was observed.' })),
      remedy: Optional(Type.String({ description: 'What to do about it.' })),
      subject: Optional(Type.String({ description: 'The affected object, such as guest/100.' })),
      texts: Texts(),
      action: Optional(Type.String({ description: 'ID of the API method that resolves the warning.' })),
    }),
  ),
  permission: audit,
  proxyTo: 'node',
  extension: true,
});

export const nodeReviews = defineMethod({
  id: 'nodes.reviews',
  verb: 'GET',
  path: '/nodes/{node}/reviews',
  description:
    'Storages, directory mappings and hook scripts from an earlier version that root@pam has not approved yet. They continue to work.',
  params: nodeOnly,
  returns: Type.Array(
    Type.Object({
      kind: Enum(['storage', 'mapping', 'hookscript']),
      id: Type.String({ description: 'ID of the storage or mapping, or volume ID of the hook script.' }),
      paths: Type.Array(Type.String(), {
        description: 'Folders outside the locations that do not require approval.',
      }),
      approve: Type.String({ description: 'Command with which root approves it.' }),
    }),
  ),
  permission: audit,
  proxyTo: 'node',
  extension: true,
});

const shellParams = {
  node: Node(),
  cmd: Optional(Enum(['login', 'upgrade', 'ceph_install'], { default: 'login' })),
  'cmd-opts': Optional(Type.String({ confidential: true, requires: 'cmd' })),
};

export const nodeTermproxy = defineMethod({
  id: 'nodes.termproxy',
  verb: 'POST',
  path: '/nodes/{node}/termproxy',
  description: 'Opens a shell on the node and returns the data to connect a terminal.',
  params: Type.Object(shellParams),
  returns: ConsoleAccess,
  permission: { perm: '/nodes/{node}', privs: ['Sys.Console'] },
  proxyTo: 'node',
});

export const nodeVncshell = defineMethod({
  id: 'nodes.vncshell',
  verb: 'POST',
  path: '/nodes/{node}/vncshell',
  description: 'Opens a shell on the node for VNC clients. The ticket is the password.',
  params: Type.Object({
    ...shellParams,
    websocket: Optional(
      Type.Boolean({ description: 'Always true: VNC is only available through the WebSocket.' }),
    ),
    width: Optional(Type.Integer({ minimum: 16, maximum: 4096, description: 'Screen size in pixels.' })),
    height: Optional(Type.Integer({ minimum: 16, maximum: 2160, description: 'Screen size in pixels.' })),
  }),
  returns: ConsoleAccess,
  permission: { perm: '/nodes/{node}', privs: ['Sys.Console'] },
  proxyTo: 'node',
});

export const nodeSpiceshell = defineMethod({
  id: 'nodes.spiceshell',
  verb: 'POST',
  path: '/nodes/{node}/spiceshell',
  description:
    'Opens a shell on the node for a SPICE viewer. Returns the values of a .vv file, valid for 30 seconds.',
  params: Type.Object({
    ...shellParams,
    proxy: Optional(
      Format('address', { description: 'Name or address of the node that the viewer connects to.' }),
    ),
  }),
  returns: SpiceAccess,
  permission: { perm: '/nodes/{node}', privs: ['Sys.Console'] },
  proxyTo: 'node',
});

export const nodeVncwebsocket = defineMethod({
  id: 'nodes.vncwebsocket',
  verb: 'GET',
  path: '/nodes/{node}/vncwebsocket',
  description: 'Opens a WebSocket to a console of the node.',
  params: Type.Object({
    node: Node(),
    port: Type.Integer({ minimum: 5900, maximum: 5999 }),
    vncticket: Type.String({ secret: true, maxLength: 512 }),
  }),
  returns: Null(),
  permission: { perm: '/nodes/{node}', privs: ['Sys.Console'] },
  proxyTo: 'node',
  transport: 'websocket',
});

const bulkParams = {
  node: Node(),
  vms: Optional(Format('pve-vmid-list', { description: 'Only guests with these VMIDs.' })),
  'max-workers': Optional(
    Type.Integer({ minimum: 1, maximum: 64, description: 'Maximum number of guests at the same time.' }),
  ),
};

export const nodeStartall = defineMethod({
  id: 'nodes.startall',
  verb: 'POST',
  path: '/nodes/{node}/startall',
  description: 'Starts all guests with the option onboot, in their startup order.',
  params: Type.Object({
    ...bulkParams,
    force: Optional(
      Type.Boolean({ default: false, description: 'Include guests without the option onboot.' }),
    ),
  }),
  returns: Type.String(),
  permission: { user: 'all' },
  proxyTo: 'node',
  task: { type: 'startall' },
  cli: { command: 'pvenode startall' },
});

export const nodeRecoverGuests = defineMethod({
  id: 'nodes.recover-guests',
  verb: 'POST',
  path: '/nodes/{node}/recover-guests',
  description:
    'Recovers the guests of a powered-off node on this node. Guests with disks on local storages are not moved.',
  params: Type.Object({
    node: Node(),
    source: Format('pve-node', { description: 'The node that is powered off.' }),
    'powered-off': Type.Boolean({
      description:
        'Must be 1 to confirm that the source node is powered off. If its guests are still running there, both copies destroy their disks.',
    }),
    'address-reused': Optional(
      Type.Boolean({
        default: false,
        description:
          'Confirms that the machine that responds at the address of the source node is another one.',
      }),
    ),
    vms: Optional(Format('pve-vmid-list', { description: 'Only these guests.' })),
    start: Optional(
      Type.Boolean({ default: false, description: 'Start the guests that have the option onboot.' }),
    ),
  }),
  returns: Type.String(),
  permission: { perm: '/', privs: ['VM.Migrate', 'Sys.Modify'] },
  proxyTo: 'node',
  task: { type: 'recoverguests', id: 'source' },
  cli: { command: 'pvecm recover-guests', args: ['source'] },
  extension: true,
});

export const nodeStopall = defineMethod({
  id: 'nodes.stopall',
  verb: 'POST',
  path: '/nodes/{node}/stopall',
  description: 'Shuts down all guests, in reverse startup order.',
  params: Type.Object({
    ...bulkParams,
    'force-stop': Optional(
      Type.Boolean({ default: true, description: 'Stop guests that do not shut down within the timeout.' }),
    ),
    timeout: Optional(
      Type.Integer({
        minimum: 0,
        maximum: 7200,
        default: 180,
        description: 'Shutdown timeout for each guest in seconds.',
      }),
    ),
    'at-once': Optional(
      Type.Boolean({
        default: false,
        extension: true,
        description: 'Shut down all selected guests concurrently, and give none of them more than `timeout`.',
      }),
    ),
  }),
  returns: Type.String(),
  permission: { user: 'all' },
  proxyTo: 'node',
  task: { type: 'stopall' },
  cli: { command: 'pvenode stopall' },
});
