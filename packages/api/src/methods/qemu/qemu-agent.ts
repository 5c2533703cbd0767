/** API methods for the QEMU guest agent, including running programs and accessing files in the guest. */
import { defineMethod } from '../../method.ts';
import type { Privilege } from '../../privileges.ts';
import { Bit, Enum, Node, Null, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;
const guest = { node: Node(), vmid: Vmid() };
const params = Type.Object(guest);
const base = '/nodes/{node}/qemu/{vmid}/agent';

/** Requires any of the given privileges on the guest, or unrestricted access to its agent. */
const agentPermission = (...privs: readonly Privilege[]) =>
  ({ perm: '/vms/{vmid}', privs: [...privs, 'VM.GuestAgent.Unrestricted'], any: true }) as const;

export const agentIndex = defineMethod({
  id: 'qemu.agent.index',
  verb: 'GET',
  path: base,
  description: 'Directory of agent operations.',
  params,
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: { user: 'all' },
  proxyTo: 'node',
});

const command = (verb: 'GET' | 'POST', name: string, description: string, privilege: Privilege) =>
  defineMethod({
    id: `qemu.agent.${name}`,
    verb,
    path: `${base}/${name}`,
    description,
    params,
    returns: Type.Object({ result: Type.Unknown() }),
    permission: agentPermission(privilege),
    proxyTo: 'node',
    cli: { command: `qm agent ${name}`, args: ['vmid'] },
  });

const query = (verb: 'GET' | 'POST', name: string, description: string) =>
  command(verb, name, description, 'VM.GuestAgent.Audit');

/** Read-only methods, keyed by guest agent command (see the QEMU guest agent protocol reference). */
export const agentQueries = {
  'guest-ping': query('POST', 'ping', 'Checks whether the guest agent responds.'),
  'guest-info': query('GET', 'info', 'Version and commands of the agent.'),
  'guest-get-osinfo': query('GET', 'get-osinfo', 'Operating system of the guest.'),
  'guest-get-host-name': query('GET', 'get-host-name', 'Host name of the guest.'),
  'guest-get-time': query('GET', 'get-time', 'Clock of the guest.'),
  'guest-get-timezone': query('GET', 'get-timezone', 'Time zone of the guest.'),
  'guest-get-users': query('GET', 'get-users', 'Users logged in on the guest.'),
  'guest-get-vcpus': query('GET', 'get-vcpus', 'CPUs of the guest.'),
  'guest-get-fsinfo': query('GET', 'get-fsinfo', 'File systems of the guest.'),
  'guest-get-cpustats': query('GET', 'get-cpustats', 'CPU times of the guest.'),
  'guest-get-disks': query('GET', 'get-disks', 'Disks of the guest.'),
  'guest-get-diskstats': query('GET', 'get-diskstats', 'I/O statistics of the disks of the guest.'),
  'guest-get-load': query('GET', 'get-load', 'Load averages of the guest.'),
  'guest-get-memory-blocks': query('GET', 'get-memory-blocks', 'Memory blocks of the guest.'),
  'guest-get-memory-block-info': query('GET', 'get-memory-block-info', 'Size of the memory blocks.'),
  'guest-network-get-interfaces': query(
    'GET',
    'network-get-interfaces',
    'Network interfaces and addresses of the guest.',
  ),
  'guest-fsfreeze-status': defineMethod({
    id: 'qemu.agent.fsfreeze-status',
    verb: 'POST',
    path: `${base}/fsfreeze-status`,
    description: 'Reports whether the file systems of the guest are frozen.',
    params,
    returns: Type.Object({ result: Type.Unknown() }),
    permission: agentPermission('VM.GuestAgent.Audit', 'VM.GuestAgent.FileSystemMgmt'),
    proxyTo: 'node',
    cli: { command: 'qm agent fsfreeze-status', args: ['vmid'] },
  }),
} as const;

const manage = (name: string, description: string) =>
  command('POST', name, description, 'VM.GuestAgent.FileSystemMgmt');
const power = (name: string, description: string) => command('POST', name, description, 'VM.PowerMgmt');

/** Methods that change the guest's state, keyed by guest agent command. */
export const agentActions = {
  'guest-fsfreeze-freeze': manage('fsfreeze-freeze', 'Freezes the file systems of the guest.'),
  'guest-fsfreeze-thaw': manage('fsfreeze-thaw', 'Thaws the file systems of the guest.'),
  'guest-fstrim': manage('fstrim', 'Discards unused blocks of the file systems.'),
  'guest-shutdown': power('shutdown', 'Shuts down the guest.'),
  'guest-suspend-disk': power('suspend-disk', 'Hibernates the guest (suspend to disk).'),
  'guest-suspend-hybrid': power('suspend-hybrid', 'Suspends the guest to RAM and disk (hybrid sleep).'),
  'guest-suspend-ram': power('suspend-ram', 'Suspends the guest to RAM.'),
} as const;

export type AgentCommand = keyof typeof agentQueries | keyof typeof agentActions;

export const agentCommandNames = Object.keys({ ...agentQueries, ...agentActions }) as AgentCommand[];

const prefix = /^guest-/;

export const agentRun = defineMethod({
  id: 'qemu.agent.run',
  verb: 'POST',
  path: base,
  description: 'Runs a guest agent command that has no parameters.',
  params: Type.Object({
    ...guest,
    command: Enum(agentCommandNames.map((name) => name.replace(prefix, '')).sort(), {
      description: 'Guest agent command, without the prefix guest-.',
    }),
  }),
  returns: Type.Object({ result: Type.Unknown() }),
  permission: { perm: '/vms/{vmid}', privs: ['VM.GuestAgent.Unrestricted'] },
  proxyTo: 'node',
});

export const agentExec = defineMethod({
  id: 'qemu.agent.exec',
  verb: 'POST',
  path: `${base}/exec`,
  description: 'Starts a program in the guest. Its exit code and output are available from exec-status.',
  params: Type.Object({
    ...guest,
    command: Type.Array(Type.String(), {
      confidential: true,
      description: 'Program and its arguments as separate values. No shell is involved.',
    }),
    'input-data': Optional(
      Type.String({
        secret: true,
        maxLength: 65536,
        description: 'Data for the standard input of the program.',
      }),
    ),
  }),
  returns: Type.Object({ pid: Type.Integer({ description: 'Process ID in the guest.' }) }),
  permission: { perm: '/vms/{vmid}', privs: ['VM.GuestAgent.Unrestricted'] },
  proxyTo: 'node',
});

export const agentExecStatus = defineMethod({
  id: 'qemu.agent.exec-status',
  verb: 'GET',
  path: `${base}/exec-status`,
  description: 'Status of a program started by exec. After it has exited, its output is returned only once.',
  params: Type.Object({ ...guest, pid: Type.Integer({ description: 'Process ID returned by exec.' }) }),
  returns: Type.Object({
    exited: Bit(),
    exitcode: Optional(Type.Integer()),
    signal: Optional(
      Type.Integer({ description: 'Signal that terminated it, or the exception code on Windows.' }),
    ),
    'out-data': Optional(Type.String({ description: 'Standard output.' })),
    'err-data': Optional(Type.String({ description: 'Standard error.' })),
    'out-truncated': Optional(Bit()),
    'err-truncated': Optional(Bit()),
  }),
  permission: { perm: '/vms/{vmid}', privs: ['VM.GuestAgent.Unrestricted'] },
  proxyTo: 'node',
  cli: { command: 'qm guest exec-status', args: ['vmid', 'pid'] },
});

/** Maximum amount of a file that one call can read. */
export const maxAgentFileReadBytes = 16 * 1024 * 1024;

export const agentFileRead = defineMethod({
  id: 'qemu.agent.file-read',
  verb: 'GET',
  path: `${base}/file-read`,
  description: 'Reads a file in the guest, up to 16 MiB at a time.',
  params: Type.Object({
    ...guest,
    file: Type.String({ description: 'Path in the guest.' }),
    offset: Optional(Type.Integer({ minimum: 0, default: 0, description: 'Offset of the first byte.' })),
    count: Optional(
      Type.Integer({
        minimum: 1,
        maximum: maxAgentFileReadBytes,
        default: maxAgentFileReadBytes,
        description: 'Number of bytes to read.',
      }),
    ),
    decode: Optional(
      Type.Boolean({ default: true, description: 'Return the content as text instead of Base64.' }),
    ),
  }),
  returns: Type.Object({
    content: Type.String(),
    'bytes-read': Type.Integer(),
    truncated: Optional(Bit('The file continues after the part that was read.')),
  }),
  permission: agentPermission('VM.GuestAgent.FileRead'),
  proxyTo: 'node',
});

export const agentFileWrite = defineMethod({
  id: 'qemu.agent.file-write',
  verb: 'POST',
  path: `${base}/file-write`,
  description: 'Replaces the content of a file in the guest.',
  params: Type.Object({
    ...guest,
    file: Type.String({ description: 'Path in the guest.' }),
    content: Type.String({ secret: true, maxLength: 61440, description: 'New content of the file.' }),
    encode: Optional(
      Type.Boolean({ default: true, description: 'The content is text. Disable this if it is Base64.' }),
    ),
  }),
  returns: Null(),
  permission: agentPermission('VM.GuestAgent.FileWrite'),
  proxyTo: 'node',
});

export const agentSetUserPassword = defineMethod({
  id: 'qemu.agent.set-user-password',
  verb: 'POST',
  path: `${base}/set-user-password`,
  description: 'Sets the password of a user in the guest.',
  params: Type.Object({
    ...guest,
    username: Type.String({ description: 'User in the guest.' }),
    password: Type.String({ secret: true, minLength: 5, maxLength: 1024, description: 'The new password.' }),
    crypted: Optional(
      Type.Boolean({ default: false, description: 'The password is already hashed by crypt(3).' }),
    ),
  }),
  returns: Type.Object({ result: Type.Unknown() }),
  permission: { perm: '/vms/{vmid}', privs: ['VM.GuestAgent.Unrestricted'] },
  proxyTo: 'node',
  cli: { command: 'qm guest passwd', args: ['vmid', 'username'] },
});
