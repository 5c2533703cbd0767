/** API methods for the apt repositories of a node. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Node, Null, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const path = '/nodes/{node}/apt/repositories';
const modifies = { perm: '/nodes/{node}', privs: ['Sys.Modify'] } as const;
const Strings = () => Type.Array(Type.String());
const FileType = () => Enum(['list', 'sources']);
const digest = Optional(
  Type.String({ maxLength: 80, description: 'Rejects the change if the files no longer have this digest.' }),
);

const Repository = Type.Object({
  Types: Type.Array(Enum(['deb', 'deb-src'])),
  URIs: Strings(),
  Suites: Strings(),
  Components: Optional(Strings()),
  Options: Optional(Type.Array(Type.Object({ Key: Type.String(), Values: Strings() }))),
  Comment: Optional(Type.String()),
  FileType: FileType(),
  Enabled: Bit(),
});

export const nodeAptRepositories = defineMethod({
  id: 'nodes.apt.repositories',
  verb: 'GET',
  path,
  description: 'Lists the apt repositories of the node. Credentials in addresses are hidden.',
  params: Type.Object({ node: Node() }),
  returns: Type.Object({
    digest: Type.String(),
    files: Type.Array(
      Type.Object({
        path: Type.String(),
        'file-type': FileType(),
        digest: Type.Array(Type.Integer()),
        repositories: Type.Array(Repository),
      }),
    ),
    errors: Type.Array(Type.Object({ path: Type.String(), error: Type.String() })),
    infos: Type.Array(
      Type.Object({
        path: Type.String(),
        index: Type.String(),
        kind: Type.String(),
        property: Optional(Type.String()),
        message: Type.String(),
      }),
    ),
    'standard-repos': Type.Array(
      Type.Object({
        handle: Type.String(),
        name: Type.String(),
        status: Optional(Bit('Whether the repository is enabled. Absent if it is not configured.')),
      }),
    ),
  }),
  permission: { perm: '/nodes/{node}', privs: ['Sys.Audit'] },
  proxyTo: 'node',
});

export const nodeAptRepositoryAdd = defineMethod({
  id: 'nodes.apt.repositories.add',
  verb: 'PUT',
  path,
  description: 'Adds a standard repository, or enables it if it is already configured.',
  params: Type.Object({
    node: Node(),
    handle: Type.String({ pattern: '[\\w-]+', description: 'A handle from `standard-repos`.' }),
    digest,
  }),
  returns: Null(),
  permission: modifies,
  proxyTo: 'node',
});

export const nodeAptRepositoryChange = defineMethod({
  id: 'nodes.apt.repositories.change',
  verb: 'POST',
  path,
  description: 'Enables or disables a repository.',
  params: Type.Object({
    node: Node(),
    path: Type.String({ description: 'File that contains the repository.' }),
    index: Type.Integer({ description: 'Position of the repository in that file, starting at 0.' }),
    enabled: Optional(Type.Boolean({ description: 'Whether apt uses the repository.' })),
    digest,
  }),
  returns: Null(),
  permission: modifies,
  proxyTo: 'node',
});
