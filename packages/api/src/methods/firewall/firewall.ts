/** API methods for the firewalls of the datacenter, nodes, VNets and guests. */
import { defineMethod } from '../../method.ts';
import {
  groupName,
  guestBooleanOptions,
  logLevel,
  nodeBooleanOptions,
  nodeValueOptions,
  policy,
} from '../../schema/firewall.ts';
import { VnetId } from '../../schema/sdn/networks.ts';
import { Bit, Enum, Node, Null, Texts, type TProperties, Type, Vmid } from '../../schema/types.ts';
import {
  aliasMethods,
  digest,
  firewallSublevel,
  index,
  type Level,
  logMethod,
  optionMethods,
  references,
  ruleMethods,
  setMethods,
  switches,
} from './firewall-builders.ts';

const Optional = Type.Optional;

const guestLevel = <const T extends 'qemu' | 'lxc'>(type: T) =>
  ({
    id: `${type}.firewall`,
    base: `/nodes/{node}/${type}/{vmid}/firewall`,
    params: { node: Node(), vmid: Vmid() },
    read: { perm: '/vms/{vmid}', privs: ['VM.Audit'] },
    write: { perm: '/vms/{vmid}', privs: ['VM.Config.Network'] },
    proxyTo: 'node',
  }) as const satisfies Level<TProperties>;

const guestSwitch = switches(guestBooleanOptions);
const guestTexts = {
  policy_in: policy('Default inbound policy. Default: DROP.'),
  policy_out: policy('Default outbound policy. Default: ACCEPT.'),
  log_level_in: logLevel('Log level for packets that the default inbound policy drops or rejects.'),
  log_level_out: logLevel('Log level for packets that the default outbound policy drops or rejects.'),
};

const enforcement = Type.Object(
  {
    state: Enum(['active', 'at-start', 'partial', 'inactive'], {
      description: 'at-start: the guest is stopped. partial: only some network devices are filtered.',
    }),
    devices: Type.Array(
      Type.Object({
        name: Type.String(),
        state: Enum(['on', 'off', 'not-loaded', 'no-bridge'], {
          description:
            'not-loaded: everything is enabled, but the current rules are not loaded for the device.',
        }),
      }),
    ),
    policy_in: Type.String(),
    policy_out: Type.String(),
    affected: Optional(
      Type.Object(
        {
          nodes: Type.Array(Type.String()),
          guests: Type.Array(Type.Integer()),
          hidden: Type.Integer({ description: 'Number of further guests that the caller may not see.' }),
        },
        { description: 'What else enabling the datacenter firewall would filter. Requires Sys.Modify on /.' },
      ),
    ),
  },
  { description: 'Whether the rules are in effect. Missing if the guest does not exist.' },
);

function guestMethods<const T extends 'qemu' | 'lxc'>(type: T) {
  const level = guestLevel(type);
  const program = type === 'qemu' ? 'qm' : 'pct';
  return {
    index: index(level),
    rules: ruleMethods(firewallSublevel(level, 'rules'), 'a guest'),
    aliases: aliasMethods(level),
    ipset: setMethods(level),
    refs: references(level),
    options: optionMethods(
      level,
      { ...guestSwitch.shown, ...guestTexts },
      { ...guestSwitch.settable, ...guestTexts },
    ),
    log: logMethod(level, { perm: '/vms/{vmid}', privs: ['VM.Console'] }),
    status: defineMethod({
      id: `${type}.firewall.status`,
      verb: 'GET',
      path: `/nodes/{node}/${type}/{vmid}/firewall/status`,
      description: 'Whether the firewall is active for a guest, with the problems found.',
      params: Type.Object(level.params),
      returns: Type.Object({
        datacenter: Bit('The firewall is enabled for the datacenter.'),
        guest: Bit('The firewall is enabled for the guest.'),
        enforcement: Optional(enforcement),
        cards: Type.Array(Type.String(), {
          description: 'Network devices of the running guest to which rules apply, for example net0.',
        }),
        problems: Type.Array(Type.String(), {
          description: 'Skipped rules with the reason, and errors from loading the rules.',
        }),
        notes: Type.Array(Type.String(), {
          description: 'Firewall features that the kernel of this node does not support.',
        }),
        texts: Texts(),
      }),
      permission: level.read,
      proxyTo: 'node',
      extension: true,
      cli: { command: `${program} firewall status`, args: ['vmid'] },
    }),
    enable: defineMethod({
      id: `${type}.firewall.enable`,
      verb: 'POST',
      path: `/nodes/{node}/${type}/{vmid}/firewall/enable`,
      description:
        'Enables the firewall for a guest and for all of its network devices that are on a bridge.',
      params: Type.Object({
        node: Node(),
        vmid: Vmid(),
        datacenter: Optional(
          Type.Boolean({
            default: false,
            description:
              'Also enable it for the datacenter, which affects nodes and other guests. Requires Sys.Modify on /.',
          }),
        ),
      }),
      returns: Null(),
      permission: level.write,
      proxyTo: 'node',
      extension: true,
      cli: { command: `${program} firewall enable`, args: ['vmid'] },
    }),
  };
}

export const guestFirewall = guestMethods('qemu');
export const containerFirewall = guestMethods('lxc');

const nodeLevel = {
  id: 'nodes.firewall',
  base: '/nodes/{node}/firewall',
  params: { node: Node() },
  read: { perm: '/nodes/{node}', privs: ['Sys.Audit'] },
  write: { perm: '/nodes/{node}', privs: ['Sys.Modify'] },
  proxyTo: 'node',
} as const satisfies Level<TProperties>;

const nodeSwitch = switches(nodeBooleanOptions);

export const nodeFirewall = {
  index: index(nodeLevel),
  options: optionMethods(
    nodeLevel,
    { ...nodeSwitch.shown, ...nodeValueOptions },
    { ...nodeSwitch.settable, ...nodeValueOptions },
  ),
  rules: ruleMethods(firewallSublevel(nodeLevel, 'rules'), 'a node'),
  log: logMethod(nodeLevel, { perm: '/nodes/{node}', privs: ['Sys.Syslog'] }),
  keep: defineMethod({
    id: 'nodes.firewall.keep',
    verb: 'PUT',
    path: '/nodes/{node}/firewall/pending-change',
    description:
      'Keeps changes of the firewall rules of the datacenter and the node that were made in the Web UI. They are reverted after 30 seconds unless this is called over a connection that is newer than the change.',
    params: Type.Object({ node: Node() }),
    returns: Null(),
    permission: nodeLevel.write,
    proxyTo: 'node',
    extension: true,
  }),
};

const clusterLevel = {
  id: 'cluster.firewall',
  base: '/cluster/firewall',
  params: {},
  read: { perm: '/', privs: ['Sys.Audit'] },
  write: { perm: '/', privs: ['Sys.Modify'] },
} as const satisfies Level<TProperties>;

const groupLevel = {
  ...firewallSublevel(clusterLevel, 'groups'),
  id: 'cluster.firewall.group.rules',
  base: '/cluster/firewall/groups/{group}',
  params: { group: groupName() },
} as const satisfies Level<TProperties>;

const clusterTexts = {
  enable: Optional(
    Type.Integer({
      minimum: 0,
      description: 'Enables the firewall for the datacenter. Default: 0 (disabled).',
    }),
  ),
  log_ratelimit: Optional(
    Type.String({ description: 'Rate limit for log messages, for example enable=1,rate=1/second,burst=5.' }),
  ),
  policy_in: policy('Default inbound policy of nodes. Default: DROP.'),
  policy_out: policy('Default outbound policy of nodes. Default: ACCEPT.'),
  policy_forward: Optional(
    Enum(['ACCEPT', 'DROP'], { description: 'Default policy for forwarded packets. Default: ACCEPT.' }),
  ),
};
const clusterSwitch = switches({
  ebtables: 'Enable rules on the Ethernet layer, which filter spoofed ARP and MAC addresses. Default: on.',
});

/** The handlers require SDN.Audit or SDN.Allocate on the VNet for reading, and SDN.Allocate for changes. */
const vnetLevel = {
  id: 'cluster.sdn.vnets.firewall',
  base: '/cluster/sdn/vnets/{vnet}/firewall',
  params: { vnet: VnetId() },
  read: { user: 'all' },
  write: { user: 'all' },
} as const satisfies Level<TProperties>;

const vnetSwitch = switches({
  enable: 'Filter the traffic in the VNet, if the firewall is enabled for the datacenter. Default: off.',
});
const vnetTexts = {
  policy_forward: clusterTexts.policy_forward,
  log_level_forward: nodeValueOptions.log_level_forward,
};

export const vnetFirewall = {
  index: index(vnetLevel),
  options: optionMethods(
    vnetLevel,
    { ...vnetSwitch.shown, ...vnetTexts },
    { ...vnetSwitch.settable, ...vnetTexts },
  ),
  rules: ruleMethods(firewallSublevel(vnetLevel, 'rules'), 'a VNet'),
};

export const clusterFirewall = {
  index: index(clusterLevel),
  options: optionMethods(
    clusterLevel,
    { ...clusterSwitch.shown, ...clusterTexts },
    { ...clusterSwitch.settable, ...clusterTexts },
  ),
  rules: ruleMethods(firewallSublevel(clusterLevel, 'rules'), 'the datacenter'),
  aliases: aliasMethods(clusterLevel),
  ipset: setMethods(clusterLevel),
  refs: references(clusterLevel),
  groups: {
    list: defineMethod({
      id: 'cluster.firewall.groups.list',
      verb: 'GET',
      path: '/cluster/firewall/groups',
      description: 'Lists the security groups.',
      params: Type.Object({}),
      returns: Type.Array(
        Type.Object({ group: Type.String(), comment: Optional(Type.String()), digest: Type.String() }),
      ),
      permission: { user: 'all' },
    }),
    create: defineMethod({
      id: 'cluster.firewall.groups.create',
      verb: 'POST',
      dryRun: 'documents',
      path: '/cluster/firewall/groups',
      description:
        "Creates a security group. With 'rename', renames an existing group or changes its comment.",
      params: Type.Object({
        group: groupName(),
        comment: Optional(Type.String({ description: 'Comment.' })),
        rename: Optional(
          groupName("Existing group to rename to 'group'. With the same name, only the comment changes."),
        ),
        digest,
      }),
      returns: Null(),
      permission: clusterLevel.write,
    }),
    remove: defineMethod({
      id: 'cluster.firewall.groups.delete',
      verb: 'DELETE',
      dryRun: 'documents',
      path: '/cluster/firewall/groups/{group}',
      description: 'Removes an empty security group.',
      params: Type.Object({ group: groupName() }),
      returns: Null(),
      permission: clusterLevel.write,
    }),
    rules: ruleMethods(groupLevel, 'a security group'),
  },
  macros: defineMethod({
    id: 'cluster.firewall.macros',
    verb: 'GET',
    path: '/cluster/firewall/macros',
    description: 'Lists the macros: predefined services for rules.',
    params: Type.Object({}),
    returns: Type.Array(Type.Object({ macro: Type.String(), descr: Type.String() })),
    permission: { user: 'all' },
  }),
};
