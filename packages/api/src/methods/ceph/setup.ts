/** API methods for installing Ceph, setting it up on the whole cluster and removing it. All are extensions. */
import { defineMethod } from '../../method.ts';
import { Bit, Bytes, Enum, Format, Node, Null, type Static, Texts, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const path = '/cluster/ceph/setup';
const audit = { perm: '/', privs: ['Sys.Audit'] } as const;

export const defaultCephPool = 'ceph-vm';
export const cephSetupSteps = ['install', 'init', 'monitors', 'managers', 'osds', 'pool', 'verify'] as const;

/** Returns false for partitions and USB disks, which the setup takes only if the user selects them one by one. */
export const isIncludedInAllDisks = ({ type }: { readonly type: string }): boolean =>
  !['partition', 'usb'].includes(type);

const Inventory = Type.Object({
  version: Optional(Type.String({ description: 'Version of Ceph. Absent if Ceph is not installed.' })),
  installed: Bit('All packages that the setup needs are installed.'),
  blocker: Optional(Type.String({ description: 'Why this node cannot take part in the setup.' })),
  memory: Bytes('Total memory.'),
  'memory-available': Bytes(),
  clock: Type.Number({ description: 'Time of the response, in ms since the epoch.' }),
  'request-clock': Optional(Type.Number({ description: 'Time at which the request arrived.' })),
  synchronized: Bit('A time service keeps the clock synchronized.'),
  addresses: Type.Array(
    Type.Object({
      iface: Type.String(),
      address: Type.String(),
      network: Type.String(),
      mtu: Type.Integer(),
      speed: Optional(Type.Integer({ description: 'Speed of the slowest physical link, in Mbit/s.' })),
      'cluster-link': Bit('All links of the cluster (etcd) share hardware with this interface.'),
    }),
  ),
  disks: Type.Array(
    Type.Object({
      devpath: Type.String(),
      size: Bytes(),
      type: Type.String({ description: 'hdd, ssd, nvme, usb or partition.' }),
      model: Optional(Type.String()),
      serial: Optional(Type.String()),
      wwn: Optional(Type.String()),
      osd: Bit('The disk already holds an OSD of this Ceph cluster. All other listed disks are unused.'),
      'system-disk': Bit('The same device also holds the data of Ryokan and etcd.'),
    }),
  ),
  texts: Texts(),
});
export type CephInventory = Static<typeof Inventory>;

export const cephInventory = defineMethod({
  id: 'ceph.setup.inventory',
  verb: 'GET',
  path: '/nodes/{node}/ceph/inventory',
  description: 'Packages, networks, unused disks, memory and clock of a node, for the setup of Ceph.',
  params: Type.Object({ node: Node() }),
  returns: Inventory,
  permission: audit,
  proxyTo: 'node',
  extension: true,
});

export const cephProbe = defineMethod({
  id: 'ceph.setup.probe',
  verb: 'GET',
  path: '/nodes/{node}/ceph/probe',
  description: 'Tests whether full-size packets reach another node of the cluster at one of its addresses.',
  params: Type.Object({
    node: Node(),
    peer: Format('pve-node', { description: 'The other node.' }),
    address: Format('ip', { description: 'Its address, in a network to which this node is attached.' }),
  }),
  returns: Type.Object({
    result: Enum(['ok', 'unreachable', 'large-packets-lost']),
  }),
  permission: { user: 'root' },
  proxyTo: 'node',
  extension: true,
});

export const cephInstall = defineMethod({
  id: 'ceph.setup.install',
  verb: 'POST',
  path: '/nodes/{node}/ceph/install',
  description:
    "Installs Ceph from the node's apt repositories. For a newer release than Debian's, add its repository first.",
  params: Type.Object({
    node: Node(),
    version: Optional(
      Type.String({
        pattern: '[a-z]+',
        maxLength: 32,
        description: 'Code name of a release, such as reef. Fails if the repositories offer another one.',
      }),
    ),
    repository: Optional(
      Enum(['manual', 'offline', 'enterprise', 'no-subscription', 'test'], {
        default: 'manual',
        description: 'Accepted for compatibility. Ryokan always uses the configured repositories.',
      }),
    ),
  }),
  returns: Type.String(),
  permission: { perm: '/', privs: ['Sys.Modify'] },
  proxyTo: 'node',
  task: { type: 'cephinstall' },
  extension: true,
  cli: { command: 'pveceph install' },
});

const choices = {
  network: Optional(
    Format('CIDR', {
      description: 'Network of Ceph. Default: the only network that all nodes are attached to.',
    }),
  ),
  'cluster-network': Optional(
    Format('CIDR', { description: 'Separate network for the replication between OSDs.' }),
  ),
  disks: Optional(
    Type.String({
      minLength: 1,
      maxLength: 16_384,
      description: "Unused disks, as in 'pve1:/dev/sdb,pve2:/dev/sdb', or 'all' for every unused disk.",
    }),
  ),
  name: Optional(
    Format('pve-storage-id', { default: defaultCephPool, description: 'Name of the pool and its storage.' }),
  ),
  encrypted: Optional(Type.Boolean({ default: false, description: 'Encrypt the OSDs.' })),
};
const Choices = Type.Object(choices);
export type CephSetupChoices = Static<typeof Choices>;

export const cephSetupState = defineMethod({
  id: 'ceph.setup.state',
  verb: 'GET',
  path,
  description: 'Networks and disks that the guided setup of Ceph can use, and its unfinished run.',
  params: Type.Object({}),
  returns: Type.Object({
    configured: Bit('Ceph has monitors. The setup can then only continue an unfinished run.'),
    networks: Type.Array(
      Type.Object({
        network: Type.String(),
        nodes: Type.Array(Type.String(), { description: 'Nodes with an address in the network.' }),
        complete: Bit('All nodes have an address in the network.'),
        mtu: Type.Integer({ description: 'Smallest MTU.' }),
        speed: Optional(Type.Integer({ description: 'Speed of the slowest link, in Mbit/s.' })),
        'cluster-link': Bit('The cluster (etcd) depends on the same links.'),
      }),
      { description: 'The most suitable network comes first.' },
    ),
    nodes: Type.Array(
      Type.Object({
        node: Type.String(),
        inventory: Optional(Inventory),
        error: Optional(Type.String({ description: 'Why the node has not reported its inventory.' })),
        texts: Texts(),
      }),
    ),
    run: Optional(
      Type.Object({
        state: Enum(['running', 'failed']),
        step: Enum(cephSetupSteps),
        upid: Type.String(),
        choices: Choices,
        error: Optional(Type.String()),
        texts: Texts(),
      }),
    ),
  }),
  permission: audit,
  extension: true,
});

export const cephSetupPlan = defineMethod({
  id: 'ceph.setup.plan',
  verb: 'GET',
  path: `${path}/plan`,
  description:
    'Checks a choice of network and disks, and shows the capacity and the failures that Ceph survives.',
  params: Choices,
  returns: Type.Object({
    ready: Bit('No check blocks the setup.'),
    network: Optional(Type.String()),
    checks: Type.Array(
      Type.Object({
        check: Enum(['nodes', 'network', 'mtu', 'link', 'clocks', 'memory', 'disks', 'storage']),
        result: Enum(['ok', 'warning', 'blocker']),
        text: Type.String(),
        texts: Texts(),
      }),
    ),
    nodes: Type.Array(
      Type.Object({
        node: Type.String(),
        install: Bit('The packages will be installed.'),
        monitor: Bit(),
        manager: Bit(),
        disks: Type.Array(Type.String()),
      }),
    ),
    'failure-domain': Enum(['host', 'osd'], { description: 'Each of the three copies is on another one.' }),
    raw: Bytes('Sum of all disks.'),
    usable: Bytes('Data that fits before Ceph warns of nearly full disks.'),
    'usable-after-failure': Bytes(
      'Data that still fits after Ceph has recovered from the worst single failure.',
    ),
    survives: Type.Array(Type.String(), { description: 'What happens after each kind of failure.' }),
    texts: Texts(),
  }),
  permission: audit,
  extension: true,
  cli: { command: 'pveceph plan' },
});

export const cephSetupStart = defineMethod({
  id: 'ceph.setup.start',
  verb: 'POST',
  path,
  description:
    'Sets up Ceph on all nodes: packages, monitors, managers, OSDs, and a pool with its storage. Completed steps of an unfinished run are kept.',
  params: Type.Object({
    ...choices,
    resume: Optional(
      Type.Boolean({ default: false, description: 'Continue the unfinished run with its choices.' }),
    ),
  }),
  returns: Type.String(),
  // The setup creates OSDs, which only root@pam may do.
  permission: { user: 'root' },
  task: { type: 'cephsetup' },
  extension: true,
  cli: { command: 'pveceph setup' },
});

export const cephSetupDiscard = defineMethod({
  id: 'ceph.setup.discard',
  verb: 'DELETE',
  path,
  description: 'Forgets the unfinished run of the setup. Everything that it has created stays.',
  params: Type.Object({}),
  returns: Null(),
  permission: { perm: '/', privs: ['Sys.Modify', 'Datastore.Allocate'] },
  dryRun: 'documents',
  extension: true,
});

export const cephPurge = defineMethod({
  id: 'ceph.setup.purge',
  verb: 'POST',
  path: '/nodes/{node}/ceph/purge',
  description:
    'Removes the monitors, managers, keys and configuration of Ceph from all nodes. Pools, OSDs and metadata servers must be destroyed first. On a node that was offline, it removes what is left.',
  params: Type.Object({
    node: Node(),
    crash: Optional(Type.Boolean({ default: false, description: 'Also remove the crash reports.' })),
    logs: Optional(Type.Boolean({ default: false, description: 'Also remove the logs.' })),
    override: Optional(
      Type.Boolean({
        default: false,
        description:
          'Purge even if Ceph still has data or does not respond. All its data becomes unreadable.',
      }),
    ),
  }),
  returns: Type.String(),
  permission: { user: 'root' },
  proxyTo: 'node',
  task: { type: 'cephpurge' },
  extension: true,
  cli: { command: 'pveceph purge' },
});
