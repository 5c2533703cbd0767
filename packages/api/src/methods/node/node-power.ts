/** API methods for rebooting and shutting down a node, preparing HA for that, and testing the watchdog. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Node, Null, Texts, Type } from '../../schema/types.ts';
import { CephOverride } from '../ceph/override.ts';

const permission = { perm: '/nodes/{node}', privs: ['Sys.PowerMgmt'] } as const;

export const nodePower = defineMethod({
  id: 'nodes.power',
  verb: 'POST',
  path: '/nodes/{node}/status',
  description: 'Restarts or shuts down the machine of the node; its guests are shut down first.',
  params: Type.Object({
    node: Node(),
    command: Enum(['reboot', 'shutdown'], { description: 'What to do.' }),
    override: CephOverride(
      'Reboot even if Ceph cannot spare the node. A shutdown is never refused for that.',
    ),
  }),
  returns: Null(),
  permission,
  proxyTo: 'node',
  cli: { command: 'pvenode power', args: ['command'] },
});

export const nodeQuorumImpact = defineMethod({
  id: 'nodes.quorumImpact',
  verb: 'GET',
  path: '/nodes/{node}/quorum-impact',
  extension: true,
  description: 'Reports whether the cluster would lose its quorum if the node rebooted or shut down now.',
  params: Type.Object({
    node: Node(),
    reset: Type.Optional(
      Type.Boolean({
        description: 'Assume a reset, as in the watchdog test, in which no vote is handed over.',
      }),
    ),
  }),
  returns: Type.Object({
    warning: Type.Optional(Type.String({ description: 'Present if the quorum would be lost.' })),
    texts: Texts(),
  }),
  permission: { perm: '/nodes/{node}', any: true, privs: ['Sys.PowerMgmt', 'Sys.Audit'] },
});

export const nodeLeaveHa = defineMethod({
  id: 'nodes.leaveHa',
  verb: 'POST',
  path: '/nodes/{node}/leave-ha',
  extension: true,
  description:
    'Prepares HA for the shutdown of this node according to the shutdown policy: its guests are migrated, or wait for the node. Its vote moves to a node that has none. Repeat until `done` is 1.',
  params: Type.Object({
    node: Node(),
    ending: Enum(['reboot', 'poweroff', 'cluster', 'none'], {
      description:
        'What is about to happen. cluster: all nodes shut down, and the caller stops their guests. none: cancel.',
    }),
  }),
  returns: Type.Object({ done: Bit('HA no longer needs this node.') }),
  permission,
  proxyTo: 'node',
  cli: { command: 'pvenode leave-ha', args: ['ending'] },
});

export const nodeTestWatchdog = defineMethod({
  id: 'nodes.testWatchdog',
  verb: 'POST',
  path: '/nodes/{node}/test-watchdog',
  extension: true,
  description:
    'Tests the watchdog by letting it reset the node within seconds. High availability requires this test once for each node. No guest can be running.',
  params: Type.Object({
    node: Node(),
    override: CephOverride('Reset the node even if Ceph cannot spare it.'),
  }),
  returns: Null(),
  permission,
  proxyTo: 'node',
  cli: { command: 'pvenode test-watchdog' },
});
