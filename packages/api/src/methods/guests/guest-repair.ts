/** API methods for reading and repairing a corrupt guest config. */
import { defineMethod } from '../../method.ts';
import { Digest, Node, Null, Texts, Type, Vmid } from '../../schema/types.ts';

const guest = { node: Node(), vmid: Vmid() };
const permission = { perm: '/', privs: ['Sys.Modify'] } as const;

function documentMethods(kind: 'qemu' | 'lxc') {
  const path = `/nodes/{node}/${kind}/{vmid}/document`;
  const read = defineMethod({
    id: `${kind}.document`,
    verb: 'GET',
    path,
    description:
      'Returns the text of the configuration file, even if it is damaged, and the lines that cannot be read.',
    params: Type.Object(guest),
    returns: Type.Object({
      text: Type.String(),
      digest: Type.String(),
      problems: Type.Array(Type.Object({ line: Type.Integer(), problem: Type.String(), texts: Texts() })),
    }),
    permission,
    proxyTo: 'node',
    extension: true,
  });
  const repair = defineMethod({
    id: `${kind}.document.repair`,
    verb: 'PUT',
    dryRun: 'documents',
    path,
    description: `Replaces a damaged configuration file. If the file can be read, change its options instead${kind === 'lxc' ? '; only root@pam can also edit it here, to change raw LXC lines' : ''}.`,
    params: Type.Object({
      ...guest,
      text: Type.String({
        confidential: true,
        maxLength: 1024 * 1024,
        description: 'The complete, valid text.',
      }),
      digest: Type.Optional(Digest()),
    }),
    returns: Null(),
    permission,
    proxyTo: 'node',
    extension: true,
  });
  return { read, repair };
}

export const qemuDocument = documentMethods('qemu');
export const lxcDocument = documentMethods('lxc');
