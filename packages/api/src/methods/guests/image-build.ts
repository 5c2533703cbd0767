/** The API method that builds a cloud image instead of downloading it. */
import { defineMethod } from '../../method.ts';
import { Enum, Node, StorageId, Type } from '../../schema/types.ts';

export const imageBuild = defineMethod({
  id: 'launch.buildImage',
  verb: 'POST',
  path: '/nodes/{node}/build-image',
  description:
    "Builds a cloud image from the node's apt mirror. Launches on this node then use it instead of a download.",
  params: Type.Object({
    node: Node(),
    image: Enum(['debian-13'], { description: 'Name of the catalog entry.' }),
    storage: Type.Optional(
      StorageId('Default: the storage with the most free space. The target of a backup job comes last.'),
    ),
  }),
  returns: Type.String(),
  // Like a change to the catalog, this decides what other users launch.
  permission: { perm: '/', privs: ['Sys.Modify'] },
  proxyTo: 'node',
  task: { type: 'buildimage', id: 'image' },
  extension: true,
  cli: { command: 'ryokan image build', args: ['image'] },
});
