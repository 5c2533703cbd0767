/** API methods for replacing a disk of an md array, a btrfs file system or a ZFS pool. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Node, Texts, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const audit = { perm: '/', privs: ['Sys.Audit'] } as const;

const memberStates = ['ok', 'errors', 'failed', 'missing', 'spare', 'rebuilding', 'unbootable'] as const;
export type MemberState = (typeof memberStates)[number];

export const disksMembers = defineMethod({
  id: 'disks.members',
  verb: 'GET',
  path: '/nodes/{node}/disks/members',
  extension: true,
  description:
    'Members of the md arrays, btrfs file systems and ZFS pools of a node, including missing ones.',
  params: Type.Object({ node: Node() }),
  returns: Type.Array(
    Type.Object({
      member: Type.String({ description: 'ID of the member, as TYPE/ARRAY/MEMBER.' }),
      array: Type.String({ description: 'Type and name of the array.' }),
      system: Bit('The array is the system mirror that the installer has created.'),
      state: Enum(memberStates, {
        description: 'errors: works, but has had errors. unbootable: has the data, but no boot loader.',
      }),
      disk: Optional(Type.String({ description: 'The disk that holds the member.' })),
      label: Optional(Type.String({ description: 'Model and serial number, or the last known path.' })),
    }),
  ),
  permission: audit,
  proxyTo: 'node',
  cli: {
    command: 'pvenode disk members',
    columns: ['member', 'state', 'disk', 'label'],
    ifEmpty: 'No members of md arrays, btrfs file systems or ZFS pools were found.',
  },
});

const params = Type.Object({
  node: Node(),
  member: Type.String({
    pattern: '(?:md|btrfs|zfs)/[\\w.: -]+/[\\w.-]+',
    maxLength: 300,
    description: "The member to replace, from 'pvenode disk members'.",
  }),
  disk: Type.String({
    pattern: '/dev/[a-zA-Z0-9/]+',
    description:
      "The new disk, which must be empty. The member's own disk completes an interrupted replacement.",
  }),
});

export const disksReplacePlan = defineMethod({
  id: 'disks.replacePlan',
  verb: 'GET',
  path: '/nodes/{node}/disks/replace',
  extension: true,
  description: 'Checks the replacement of a disk and lists its steps. Changes nothing.',
  params,
  returns: Type.Object({
    steps: Type.Array(Type.String()),
    warnings: Type.Array(Type.String()),
    texts: Texts(),
  }),
  permission: { perm: '/', privs: ['Sys.Modify'] },
  proxyTo: 'node',
});

export const disksReplace = defineMethod({
  id: 'disks.replace',
  verb: 'POST',
  path: '/nodes/{node}/disks/replace',
  extension: true,
  description:
    'Replaces a member of an array with an empty disk and waits for the rebuild. For the system mirror, also creates the partitions and installs the boot loaders.',
  params,
  returns: Type.String(),
  permission: { perm: '/', privs: ['Sys.Modify'] },
  proxyTo: 'node',
  task: { type: 'diskreplace', id: 'disk' },
});
