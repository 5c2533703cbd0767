/** API methods for updating the nodes of a cluster one at a time. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Format, Null, Texts, Type } from '../../schema/types.ts';
import { acceptedDigest, allowRemovals } from '../node/packages.ts';

const Optional = Type.Optional;
const path = '/cluster/update';
const permission = { perm: '/', privs: ['Sys.Modify', 'Sys.PowerMgmt', 'VM.Migrate'] } as const;
const task = { type: 'clusterupdate' };

const consents = {
  'shutdown-guests': Optional(
    Type.Boolean({
      default: false,
      description:
        'Shut down guests that cannot migrate, and start them again after the update of their node.',
    }),
  ),
  'allow-removals': allowRemovals,
};

const options = {
  nodes: Optional(Format('pve-node-list', { description: 'Nodes to update. Default: all.' })),
  reboot: Optional(
    Enum(['auto', 'always', 'never'], {
      default: 'auto',
      description: 'auto: only nodes that need a reboot.',
    }),
  ),
  ...consents,
};

const Guests = () =>
  Type.Array(
    Type.Object({
      vmid: Type.Integer(),
      type: Enum(['qemu', 'lxc']),
      action: Enum(['migrate', 'restart', 'shutdown'], {
        description: 'migrate: keeps running; restart: restarts on the target; shutdown: stays on its node.',
      }),
      target: Optional(Type.String({ description: 'HA may choose another node for an HA guest.' })),
      ha: Optional(Bit()),
    }),
  );

export const clusterUpdatePlan = defineMethod({
  id: 'cluster.update.plan',
  verb: 'GET',
  path: `${path}/plan`,
  extension: true,
  description: 'Shows what a cluster update would do, as of the last refresh of the package lists.',
  params: Type.Object(options),
  returns: Type.Object({
    digest: Type.String({ description: 'Identifies the updates of all nodes.' }),
    nodes: Type.Array(
      Type.Object({
        node: Type.String(),
        skip: Bit('There is nothing to do on this node.'),
        updates: Type.Integer(),
        security: Type.Integer(),
        removals: Type.Array(Type.String()),
        held: Optional(Type.Array(Type.String(), { description: 'Packages whose updates apt keeps back.' })),
        'lists-outdated': Optional(Bit('The node may have more updates than its package lists show.')),
        'reboot-required': Bit('The node already needs a reboot. The updates may also cause that.'),
        'reboot-expected': Optional(
          Bit('The node will reboot. Otherwise its guests move only if a package asks for a reboot.'),
        ),
        'kernel-warning': Optional(
          Type.String({ description: 'The new kernel has failed its trial, or will boot without one.' }),
        ),
        guests: Guests(),
        blockers: Type.Array(Type.String(), { description: 'Reasons why the update cannot start.' }),
        texts: Texts(),
      }),
      { description: 'In the order of the update.' },
    ),
  }),
  permission,
});

export const clusterUpdateStatus = defineMethod({
  id: 'cluster.update.status',
  verb: 'GET',
  path,
  extension: true,
  description: 'Returns the progress of the current or last cluster update.',
  params: Type.Object({}),
  returns: Type.Object({
    state: Enum(['none', 'running', 'failed', 'stopped', 'canceled', 'done']),
    coordinator: Optional(Type.String({ description: 'Node that runs the update.' })),
    upid: Optional(Type.String({ description: 'Latest task of the update.' })),
    user: Optional(Type.String()),
    starttime: Optional(Type.Integer({ renderer: 'timestamp' })),
    updated: Optional(Type.Integer({ renderer: 'timestamp', description: 'Time of the last progress.' })),
    error: Optional(Type.String()),
    warnings: Optional(
      Type.Array(Type.String(), { description: 'Problems that have not stopped the update.' }),
    ),
    nodes: Type.Array(
      Type.Object({
        node: Type.String(),
        step: Enum(['waiting', 'drain', 'install', 'reboot', 'verify', 'return', 'done']),
        rebooted: Bit(),
        maintenance: Bit('The update has enabled maintenance mode and not yet disabled it.'),
        held: Optional(Type.Array(Type.String(), { description: 'Packages whose updates apt keeps back.' })),
        guests: Guests(),
      }),
    ),
    texts: Texts(),
  }),
  permission: { perm: '/', privs: ['Sys.Audit'] },
});

export const clusterUpdateStart = defineMethod({
  id: 'cluster.update.start',
  verb: 'POST',
  path,
  extension: true,
  description:
    'Updates one node at a time: installs the updates and verifies it. If it must reboot, its guests migrate away and back. Stops at the first failure. A new task continues after a reboot of the coordinating node, so poll the status for the result.',
  params: Type.Object({ ...options, digest: acceptedDigest }),
  returns: Type.String(),
  permission,
  task,
});

export const clusterUpdateResume = defineMethod({
  id: 'cluster.update.resume',
  verb: 'POST',
  path: `${path}/resume`,
  extension: true,
  description:
    'Resumes a cluster update at the step where it stopped, with refreshed package lists. This node becomes the coordinator.',
  params: Type.Object(consents),
  returns: Type.String(),
  permission,
  task,
});

export const clusterUpdateCancel = defineMethod({
  id: 'cluster.update.cancel',
  verb: 'DELETE',
  path,
  extension: true,
  description: 'Cancels an unfinished cluster update. Guests and maintenance mode stay as they are.',
  params: Type.Object({}),
  returns: Null(),
  permission,
  dryRun: 'documents',
});
