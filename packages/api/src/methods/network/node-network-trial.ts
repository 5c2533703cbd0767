/**
 * API methods for applying a network config provisionally. The change is reverted unless the caller confirms
 * it over the new network.
 */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Node, Null, Texts, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const nodeOnly = Type.Object({ node: Node() });
const audit = { perm: '/nodes/{node}', privs: ['Sys.Audit'] } as const;
const modify = { perm: '/nodes/{node}', privs: ['Sys.Modify'] } as const;

const confirmationCode = (description: string) =>
  Type.String({ minLength: 16, maxLength: 128, pattern: '^[A-Za-z0-9_-]+$', secret: true, description });

export const nodeNetworkApply = defineMethod({
  id: 'nodes.network.apply',
  verb: 'PUT',
  path: '/nodes/{node}/network',
  description:
    'Applies the pending network configuration on trial. It is reverted after 45 seconds unless it is confirmed. Without a confirmation code, the change is confirmed when the caller queries the status of the task over new connections.',
  params: Type.Object({
    node: Node(),
    'regenerate-frr': Optional(
      Type.Boolean({ description: 'Accepted for compatibility. There is no FRR configuration.' }),
    ),
    'confirmation-code': Optional(
      confirmationCode('Secret chosen by the caller to confirm the change (extension).'),
    ),
    'revert-after': Optional(
      Type.Integer({
        minimum: 3,
        maximum: 45,
        default: 45,
        description: 'Seconds until the change is reverted (extension).',
      }),
    ),
  }),
  returns: Type.String(),
  permission: modify,
  proxyTo: 'node',
  task: { type: 'srvreload' },
});

const check = Type.Object({
  kind: Enum(['gateway', 'member', 'storage']),
  target: Type.String(),
  before: Bit('The target responded before the change.'),
  now: Bit('The target responds now.'),
});

export const nodeNetworkChange = defineMethod({
  id: 'nodes.network.change',
  verb: 'GET',
  path: '/nodes/{node}/network/pending-change',
  description:
    'Returns the pending network configuration with its problems, and the state of a change that is on trial.',
  params: nodeOnly,
  returns: Type.Object({
    reason: Optional(Type.Unknown({ description: 'Why the network is read-only here, with its text ID.' })),
    manager: Optional(Type.String({ description: 'Network manager that the node can be migrated from.' })),
    former: Optional(Type.String({ description: 'Network manager that the node was migrated from.' })),
    diff: Type.Array(Type.String(), { description: 'Changed lines, each after + or -.' }),
    stanzas: Type.Array(Type.Array(Type.String()), {
      description: 'The lines of each changed interface, each after +, - or, if it is unchanged, a space.',
    }),
    problems: Type.Array(
      Type.Object({
        severity: Enum(['error', 'warning']),
        text: Type.String(),
        message: Optional(Type.Unknown({ description: 'The text with its ID and values.' })),
        iface: Optional(Type.String()),
      }),
    ),
    trial: Optional(
      Type.Object({
        phase: Enum(['applying', 'waiting', 'keeping', 'kept', 'reverting', 'reverted', 'failed']),
        remaining: Type.Integer({ description: 'Seconds until the change is reverted.' }),
        checks: Type.Array(check),
        log: Type.Array(Type.String()),
        texts: Texts(),
      }),
    ),
  }),
  permission: audit,
  proxyTo: 'node',
  extension: true,
  cli: { command: 'ryokan network status' },
});

export const nodeNetworkKeep = defineMethod({
  id: 'nodes.network.keep',
  verb: 'PUT',
  path: '/nodes/{node}/network/pending-change',
  description:
    'Keeps the network configuration that is on trial. Requires a connection that was opened after the change took effect.',
  params: nodeOnly,
  returns: Null(),
  permission: modify,
  proxyTo: 'node',
  extension: true,
  cli: { command: 'ryokan network keep' },
});

export const nodeNetworkConfirm = defineMethod({
  id: 'nodes.network.confirm',
  verb: 'POST',
  path: '/nodes/{node}/network/pending-change',
  description:
    'Keeps the network configuration that is on trial. Requires the confirmation code instead of a login, so that it can be called at the new address of the node.',
  params: Type.Object({
    node: Node(),
    'confirmation-code': confirmationCode('The code with which the change was applied.'),
  }),
  returns: Null(),
  permission: { user: 'world' },
  extension: true,
});

export const nodeNetworkRevert = defineMethod({
  id: 'nodes.network.revert',
  verb: 'DELETE',
  path: '/nodes/{node}/network/pending-change',
  description: 'Immediately reverts the network configuration that is on trial.',
  params: nodeOnly,
  returns: Null(),
  permission: modify,
  proxyTo: 'node',
  extension: true,
  cli: { command: 'ryokan network revert' },
});

export const nodeNetworkMigrate = defineMethod({
  id: 'nodes.network.migrate',
  verb: 'POST',
  path: '/nodes/{node}/network/migration',
  description:
    'Prepares a configuration for ifupdown2 from the current state of NetworkManager, netplan or systemd-networkd. Applying it replaces that network manager.',
  params: nodeOnly,
  returns: Null(),
  permission: modify,
  proxyTo: 'node',
  extension: true,
  cli: { command: 'ryokan network migrate' },
});

export const nodeNetworkReturn = defineMethod({
  id: 'nodes.network.return',
  verb: 'DELETE',
  path: '/nodes/{node}/network/migration',
  description: 'Prepares the return to the network manager that the node was migrated from.',
  params: nodeOnly,
  returns: Null(),
  permission: modify,
  proxyTo: 'node',
  extension: true,
  cli: { command: 'ryokan network return' },
});

export const nodeNetworkPin = defineMethod({
  id: 'nodes.network.pin',
  verb: 'POST',
  path: '/nodes/{node}/network/pinned-names',
  description:
    'Binds the names of the physical network interfaces to their MAC addresses, so that new devices or kernels do not change them. Confirming a network change does the same.',
  params: nodeOnly,
  returns: Type.String(),
  permission: modify,
  proxyTo: 'node',
  extension: true,
  task: { type: 'netpin' },
  cli: { command: 'ryokan network pin' },
});
