/** API methods for the logins and TLS settings of OCI registries, and for checking an image for a newer version. */
import { defineMethod } from '../../method.ts';
import { registryPattern } from '../../schema/images/image-reference.ts';
import { Bit, Format, Node, Null, type Static, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;

const Registry = () =>
  Type.String({
    pattern: registryPattern,
    maxLength: 200,
    description: 'Host name as in image references, such as docker.io or registry.example.com:5000.',
  });

const registrySettings = Type.Object({
  username: Optional(
    Type.String({ pattern: '[^\\s:]+', maxLength: 256, description: 'User name at the registry.' }),
  ),
  password: Optional(
    Type.String({ minLength: 1, maxLength: 16384, secret: true, description: 'Password or access token.' }),
  ),
  shared: Optional(
    Type.Boolean({
      description:
        'Let everyone who may pull images use the login. Default: only users with Sys.Modify on /.',
    }),
  ),
  ca: Optional(
    Type.String({
      maxLength: 32768,
      confidential: true,
      description: 'Certificate of a private CA in PEM format, trusted for this registry only.',
    }),
  ),
  insecure: Optional(
    Type.Boolean({
      description:
        'Accept plain HTTP and any certificate. Others on the network can then read the login and change images.',
    }),
  ),
});
export type RegistrySettings = Static<typeof registrySettings>;

export const registryList = defineMethod({
  id: 'cluster.registries.list',
  verb: 'GET',
  path: '/cluster/registries',
  description: 'Lists the OCI registries that have a login or TLS settings. Passwords are never returned.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      registry: Type.String(),
      username: Optional(Type.String()),
      shared: Bit(),
      ca: Optional(Type.String()),
      insecure: Bit(),
    }),
  ),
  permission: { perm: '/', privs: ['Sys.Audit'] },
  extension: true,
  cli: { command: 'ryokan registry list', columns: ['registry', 'username', 'shared', 'insecure'] },
});

export const registrySet = defineMethod({
  id: 'cluster.registries.set',
  verb: 'PUT',
  path: '/cluster/registries/{registry}',
  description: 'Stores or changes the login and the TLS settings of an OCI registry.',
  params: Type.Object({
    registry: Registry(),
    ...registrySettings.properties,
    delete: Optional(Format('pve-configid-list', { description: 'Settings to reset.' })),
  }),
  returns: Null(),
  permission: { perm: '/', privs: ['Sys.Modify'] },
  dryRun: 'documents',
  extension: true,
  cli: { command: 'ryokan registry set', args: ['registry'] },
});

export const registryRemove = defineMethod({
  id: 'cluster.registries.remove',
  verb: 'DELETE',
  path: '/cluster/registries/{registry}',
  description: 'Removes the login and the TLS settings of an OCI registry. Pulled images are kept.',
  params: Type.Object({ registry: Registry() }),
  returns: Null(),
  permission: { perm: '/', privs: ['Sys.Modify'] },
  dryRun: 'documents',
  extension: true,
  cli: { command: 'ryokan registry remove', args: ['registry'] },
});

export const imageCheck = defineMethod({
  id: 'lxc.checkImage',
  verb: 'GET',
  path: '/nodes/{node}/lxc/{vmid}/image-check',
  description:
    'Asks the registry whether it has a newer image for an application. Requires Sys.AccessNetwork on the node, unless the image is in the catalog.',
  params: Type.Object({ node: Node(), vmid: Vmid() }),
  returns: Type.Object({
    reference: Type.String(),
    current: Optional(Type.String({ description: 'ID of the image that the container has, if known.' })),
    latest: Optional(
      Type.String({ description: 'ID of the image in the registry, if it is known without a pull.' }),
    ),
    newer: Bit('The registry has another image than the container.'),
  }),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Audit'] },
  proxyTo: 'node',
  extension: true,
});
