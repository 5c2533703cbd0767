/** API methods for cloud-init of VMs, and for the snippets that can replace its generated files. */
import { defineMethod } from '../../method.ts';
import { Enum, Node, Null, StorageId, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;
const guest = { node: Node(), vmid: Vmid() };
const base = '/nodes/{node}/qemu/{vmid}/cloudinit';
const audit = { perm: '/vms/{vmid}', privs: ['VM.Audit'] } as const;

export const cloudInitPending = defineMethod({
  id: 'qemu.cloudinit.pending',
  verb: 'GET',
  path: base,
  description: 'Cloud-init options with their current and pending values.',
  params: Type.Object(guest),
  returns: Type.Array(
    Type.Object({
      key: Type.String(),
      value: Optional(Type.String()),
      pending: Optional(Type.String()),
      delete: Optional(Type.Integer({ minimum: 0, maximum: 1 })),
    }),
  ),
  permission: audit,
  proxyTo: 'node',
  cli: { command: 'qm cloudinit pending', args: ['vmid'], columns: ['key', 'value', 'pending', 'delete'] },
});

export const cloudInitUpdate = defineMethod({
  id: 'qemu.cloudinit.update',
  verb: 'PUT',
  path: base,
  description: 'Regenerates the cloud-init image. A running guest sees a media change.',
  params: Type.Object(guest),
  returns: Null(),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Config.Cloudinit'] },
  proxyTo: 'node',
  cli: { command: 'qm cloudinit update', args: ['vmid'] },
});

export const cloudInitDump = defineMethod({
  id: 'qemu.cloudinit.dump',
  verb: 'GET',
  path: `${base}/dump`,
  description: 'Returns a generated cloud-init file. Without VM.Config.Cloudinit, the password is hidden.',
  params: Type.Object({
    ...guest,
    type: Enum(['user', 'network', 'meta'], { description: 'File to return.' }),
  }),
  returns: Type.String(),
  permission: audit,
  proxyTo: 'node',
  cli: { command: 'qm cloudinit dump', args: ['vmid', 'type'] },
});

/** Maximum size of a snippet written through the API. It must still fit into a request after URL encoding. */
export const maxSnippetBytes = 128 * 1024;

const snippet = {
  node: Node(),
  storage: StorageId(),
  name: Type.String({ maxLength: 255, description: 'File name: web.yaml.' }),
};
const snippetPath = '/nodes/{node}/storage/{storage}/snippets/{name}';

export const snippetRead = defineMethod({
  id: 'storage.snippet.read',
  verb: 'GET',
  path: snippetPath,
  description: 'Reads a snippet.',
  params: Type.Object(snippet),
  returns: Type.Object({
    content: Type.String(),
    digest: Type.String({ description: 'SHA-1 digest of the content.' }),
  }),
  permission: {
    perm: '/storage/{storage}',
    privs: ['Datastore.Allocate', 'Datastore.AllocateTemplate'],
    any: true,
  },
  proxyTo: 'node',
  extension: true,
});

export const snippetWrite = defineMethod({
  id: 'storage.snippet.write',
  verb: 'PUT',
  path: snippetPath,
  description: 'Creates a snippet or replaces its content. Only root can change the hook script of a guest.',
  params: Type.Object({
    ...snippet,
    content: Type.String({
      confidential: true,
      maxLength: maxSnippetBytes,
      description: 'Content, up to 128 KiB.',
    }),
    digest: Optional(
      Type.String({
        maxLength: 40,
        description:
          'Reject the change if the snippet has another SHA-1 digest; if empty, reject it if the snippet exists.',
      }),
    ),
  }),
  returns: Type.Object({ volid: Type.String(), digest: Type.String() }),
  permission: {
    perm: '/storage/{storage}',
    privs: ['Datastore.AllocateTemplate', 'Datastore.AllocateSpace'],
  },
  proxyTo: 'node',
  extension: true,
});
