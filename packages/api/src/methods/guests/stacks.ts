/** API methods for stacks: containers and VMs that run a Compose project. `launch.create` creates them. */

import { defineMethod } from '../../method.ts';
import { maxComposeFilesLength } from '../../schema/images/stack.ts';
import { Enum, Node, type Static, Texts, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;
const guest = { node: Node(), vmid: Vmid() };
const path = '/nodes/{node}/stacks/{vmid}';
const common = { proxyTo: 'node', extension: true } as const;
/** These methods amount to running commands as root. For a VM, the handler also requires VM.GuestAgent.Unrestricted. */
const asRootInGuest = { perm: '/vms/{vmid}', privs: ['VM.Console'] } as const;

export const defaultStackWaitSeconds = 600;

const ServiceName = () =>
  Type.String({
    pattern: '\\w[\\w.-]*',
    maxLength: 128,
    description: 'Name of a service in the Compose file.',
  });

export const stackProjectParams = {
  compose: Optional(
    Type.String({ minLength: 1, maxLength: 131_072, secret: true, description: 'Text of compose.yaml.' }),
  ),
  'compose-env': Optional(
    Type.String({ maxLength: 65_536, secret: true, description: 'Text of the file .env beside it.' }),
  ),
  'compose-files': Optional(
    Type.String({
      maxLength: maxComposeFilesLength,
      secret: true,
      description: 'Other files of the project, as a tar.gz archive in base64.',
    }),
  ),
};

export const stackStartParams = {
  forward: Optional(
    Type.Boolean({
      description:
        'In a private network, forward ports of the node to the ports that a stack publishes. Default: true.',
    }),
  ),
  wait: Optional(
    Type.Integer({
      minimum: 1,
      maximum: 86_400,
      description: `Seconds within which the services of a stack must become healthy. Default: ${defaultStackWaitSeconds}.`,
    }),
  ),
};

const changeParams = {
  ...stackProjectParams,
  upload: Optional(
    Type.String({
      pattern: '[0-9a-f]{16}',
      description:
        'Name of a folder in /srv/.stack/staged of the guest, with files too large for compose-files.',
    }),
  ),
  sync: Optional(
    Type.Boolean({
      default: false,
      description:
        "The files are those of the project's folder. An override file that was sent before and is missing now is put aside, and the variables of --env stay in .env.",
    }),
  ),
};

const stackPort = Type.Object({
  port: Type.Integer({ description: 'The published port of the guest.' }),
  target: Type.Integer({ description: 'The port of the service.' }),
  proto: Enum(['tcp', 'udp']),
  'node-port': Optional(Type.Integer({ description: 'The port of the node that is forwarded to it.' })),
  address: Optional(Type.String({ description: 'Address and port to connect to, if other computers can.' })),
});

const stackService = Type.Object({
  name: Type.String(),
  container: Type.String({ description: "Name of Docker's container." }),
  image: Type.String(),
  state: Enum(['healthy', 'running', 'starting', 'unhealthy', 'restarting', 'completed', 'stopped'], {
    description: 'running: the service has no health check. completed: it has done its work and exited.',
  }),
  'exit-code': Optional(Type.Integer()),
  ports: Type.Array(stackPort),
});
export type StackService = Static<typeof stackService>;

export const stackStatus = defineMethod({
  id: 'stacks.status',
  verb: 'GET',
  path,
  description: 'Lists the services of a running stack, with their health and ports.',
  params: Type.Object(guest),
  returns: Type.Object({ services: Type.Array(stackService) }),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Audit'] },
  ...common,
});

export const stackFiles = defineMethod({
  id: 'stacks.files',
  verb: 'GET',
  path: `${path}/files`,
  description: 'Returns the Compose file and the file .env of a running stack.',
  params: Type.Object(guest),
  returns: Type.Object({ compose: Type.String(), 'compose-env': Type.String(), digest: Type.String() }),
  permission: asRootInGuest,
  ...common,
});

export const stackLogs = defineMethod({
  id: 'stacks.logs',
  verb: 'GET',
  path: `${path}/logs`,
  description: 'Returns what the services of a running stack have printed.',
  params: Type.Object({
    ...guest,
    service: Optional(ServiceName()),
    lines: Optional(
      Type.Integer({ minimum: 0, maximum: 10_000, description: 'Lines of each service. Default: 100.' }),
    ),
    failed: Optional(
      Type.Boolean({ description: 'Return the last lines of what made the latest launch or change fail.' }),
    ),
  }),
  returns: Type.Object({ text: Type.String({ description: 'At most 512 KiB.' }) }),
  permission: asRootInGuest,
  ...common,
});

export const stackRestart = defineMethod({
  id: 'stacks.restart',
  verb: 'POST',
  path: `${path}/restart`,
  description: 'Restarts one service of a running stack.',
  params: Type.Object({ ...guest, service: ServiceName() }),
  returns: Type.String(),
  permission: asRootInGuest,
  task: { type: 'stackrestart', id: 'vmid' },
  ...common,
});

export const stackPreview = defineMethod({
  id: 'stacks.preview',
  verb: 'POST',
  path: `${path}/preview`,
  description:
    'Lets Compose check changed files in the guest, and returns the differences and warnings. The stack is not changed.',
  params: Type.Object({ ...guest, ...changeParams }),
  returns: Type.Object({
    changes: Type.Array(
      Type.Object({
        path: Type.String(),
        diff: Optional(Type.String({ description: 'Unified diff of the Compose file or of .env.' })),
      }),
    ),
    warnings: Type.Array(Type.Object({ message: Type.String(), texts: Texts() })),
  }),
  permission: asRootInGuest,
  ...common,
});

export const stackApply = defineMethod({
  id: 'stacks.apply',
  verb: 'POST',
  path: `${path}/apply`,
  description:
    'Applies changed files or newer images to a running stack, after a snapshot. Goes back if the services do not become healthy. No volume is removed.',
  params: Type.Object({
    ...guest,
    ...changeParams,
    digest: Optional(
      Type.String({ maxLength: 64, description: 'Refuse if the files no longer have this digest.' }),
    ),
    pull: Optional(Type.Boolean({ description: 'Also get newer images with the same tags.' })),
    snapshot: Optional(
      Type.Boolean({
        default: true,
        description: 'Take a snapshot. Without one, only files and images go back, and the data does not.',
      }),
    ),
    ...stackStartParams,
    resume: Optional(
      Type.Boolean({
        default: false,
        description: 'Complete an interrupted change. The node does this itself.',
      }),
    ),
  }),
  returns: Type.String(),
  // The handler also checks VM.Snapshot.
  permission: { perm: '/vms/{vmid}', privs: ['VM.Console', 'VM.PowerMgmt'] },
  task: { type: 'stackapply', id: 'vmid' },
  ...common,
});
