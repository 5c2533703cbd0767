/** API methods that run a command in a guest and stream its input and output. See guest-exec/frames.ts. */
import { defineMethod } from '../../method.ts';
import { Enum, Node, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;

/** These privileges already lead to a root shell: through `cmode=shell`, or through the agent's own `exec`. */
export const execPrivileges = {
  lxc: ['VM.Console', 'VM.Config.Options'],
  qemu: ['VM.Console', 'VM.GuestAgent.Unrestricted'],
} as const;

const params = {
  node: Node(),
  vmid: Vmid(),
  command: Type.Array(Type.String(), {
    confidential: true,
    description: 'Program and its arguments as separate values. No shell is involved.',
  }),
  terminal: Optional(
    Type.Boolean({ description: 'A user types the input. In a container, the command gets a terminal.' }),
  ),
};

const shared = {
  verb: 'POST',
  description:
    'Prepares a command that runs as root in the guest. It starts when vncwebsocket is opened with the port and the ticket.',
  returns: Type.Object({ port: Type.Integer(), ticket: Type.String() }),
  proxyTo: 'node',
  extension: true,
} as const;

export const qemuExec = defineMethod({
  ...shared,
  id: 'qemu.exec',
  path: '/nodes/{node}/qemu/{vmid}/exec',
  params: Type.Object(params),
  permission: { perm: '/vms/{vmid}', privs: execPrivileges.qemu },
});

export const lxcExec = defineMethod({
  ...shared,
  id: 'lxc.exec',
  path: '/nodes/{node}/lxc/{vmid}/exec',
  params: Type.Object({
    ...params,
    'as-program': Optional(
      Type.Boolean({ description: 'In an application, run the command as the user of its program.' }),
    ),
    busybox: Optional(
      Type.Boolean({ description: "In an application, run the command with the node's BusyBox." }),
    ),
    fifo: Optional(
      Enum(['stdin', 'stdout'], {
        description: "Connect this stream to the FIFO 'file' of the node instead. Only for 'ryokan cp'.",
      }),
    ),
    file: Optional(Type.String({ maxLength: 4096, description: 'Path of the FIFO.' })),
  }),
  permission: { perm: '/vms/{vmid}', privs: execPrivileges.lxc },
});
