/** API methods that list the Debian packages of a node. */
import { defineMethod } from '../../method.ts';
import { Enum, Node, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const nodeOnly = Type.Object({ node: Node() });

const packageFields = {
  Package: Type.String(),
  Title: Type.String(),
  Description: Type.String(),
  Arch: Type.String(),
  Origin: Type.String(),
  Priority: Type.String(),
  Section: Type.String(),
  Version: Type.String({ description: 'Version that an upgrade would install.' }),
  OldVersion: Optional(Type.String({ description: 'Installed version.' })),
};

export const nodeAptIndex = defineMethod({
  id: 'nodes.apt.index',
  verb: 'GET',
  path: '/nodes/{node}/apt',
  description: 'Directory of the package lists.',
  params: nodeOnly,
  returns: Type.Array(Type.Object({ id: Type.String() })),
  permission: { user: 'all' },
});

export const nodeAptUpdates = defineMethod({
  id: 'nodes.apt.updates',
  verb: 'GET',
  path: '/nodes/{node}/apt/update',
  description: 'Lists the available updates, as of the last `apt update` on the node.',
  params: nodeOnly,
  returns: Type.Array(Type.Object(packageFields)),
  permission: { perm: '/nodes/{node}', privs: ['Sys.Modify'] },
  proxyTo: 'node',
});

export const nodeAptVersions = defineMethod({
  id: 'nodes.apt.versions',
  verb: 'GET',
  path: '/nodes/{node}/apt/versions',
  description: 'Lists the installed packages of Ryokan, the kernel and the programs that run guests.',
  params: nodeOnly,
  returns: Type.Array(
    Type.Object({
      ...packageFields,
      CurrentState: Enum(['Installed', 'UnPacked', 'HalfConfigured', 'HalfInstalled']),
    }),
  ),
  permission: { perm: '/nodes/{node}', privs: ['Sys.Audit'] },
  proxyTo: 'node',
});
