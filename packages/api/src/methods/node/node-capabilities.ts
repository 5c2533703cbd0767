/** API methods for the CPU models, machine types and migration features that a node supports. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Node, Type } from '../../schema/types.ts';

const Optional = Type.Optional;

const arch = Optional(
  Enum(['x86_64', 'aarch64'], { description: 'Processor architecture; guests here have x86_64.' }),
);

export const flagParams = {
  accel: Optional(Enum(['kvm', 'tcg'], { default: 'kvm', description: 'Virtualized or emulated.' })),
  arch,
};
export const flagRows = Type.Array(
  Type.Object({
    name: Type.String(),
    description: Optional(Type.String()),
    'supported-on': Optional(Type.Array(Type.String(), { description: 'Nodes that support it.' })),
  }),
);

export const capabilitiesIndex = defineMethod({
  id: 'nodes.capabilities.index',
  verb: 'GET',
  path: '/nodes/{node}/capabilities',
  description: 'Directory of the capabilities of the node.',
  params: Type.Object({ node: Node() }),
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: { user: 'all' },
  proxyTo: 'node',
});

export const capabilitiesQemuIndex = defineMethod({
  id: 'nodes.capabilities.qemu.index',
  verb: 'GET',
  path: '/nodes/{node}/capabilities/qemu',
  description: 'Directory of the capabilities of QEMU on this node.',
  params: Type.Object({ node: Node() }),
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: { user: 'all' },
  proxyTo: 'node',
});

export const capabilitiesCpu = defineMethod({
  id: 'nodes.capabilities.qemu.cpu',
  verb: 'GET',
  path: '/nodes/{node}/capabilities/qemu/cpu',
  description: 'CPU models for guests, including custom models that the caller can view or use.',
  params: Type.Object({ node: Node(), arch }),
  returns: Type.Array(
    Type.Object({
      name: Type.String({ description: 'Name of the model. Custom models start with custom-.' }),
      vendor: Type.String(),
      custom: Bit(),
    }),
  ),
  permission: { user: 'all' },
  proxyTo: 'node',
});

export const capabilitiesMachines = defineMethod({
  id: 'nodes.capabilities.qemu.machines',
  verb: 'GET',
  path: '/nodes/{node}/capabilities/qemu/machines',
  description: 'Machine types of QEMU on this node.',
  params: Type.Object({ node: Node(), arch }),
  returns: Type.Array(
    Type.Object({ id: Type.String(), type: Enum(['q35', 'i440fx']), version: Type.String() }),
  ),
  permission: { user: 'all' },
  proxyTo: 'node',
});

export const nodeCpuFlags = defineMethod({
  id: 'nodes.capabilities.qemu.cpu-flags',
  verb: 'GET',
  path: '/nodes/{node}/capabilities/qemu/cpu-flags',
  description: 'CPU flags that can be set for a single guest.',
  params: Type.Object({ node: Node(), ...flagParams }),
  returns: flagRows,
  permission: { user: 'all' },
});

export const nodeMigrationCapabilities = defineMethod({
  id: 'nodes.capabilities.qemu.migration',
  verb: 'GET',
  path: '/nodes/{node}/capabilities/qemu/migration',
  description: 'Migration features of the node.',
  params: Type.Object({ node: Node() }),
  returns: Type.Object({
    'has-dbus-vmstate': Bit('Support for additional state, such as tracked connections.'),
  }),
  permission: { perm: '/nodes/{node}', privs: ['Sys.Audit'] },
  proxyTo: 'node',
});
