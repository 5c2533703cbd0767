/** The parts of the lifecycle and configuration methods that VMs and containers share. */
import { Node, Null, Subdirs, Type, Vmid } from '../../schema/types.ts';
import { PendingRows, pendingColumns } from './pending-rows.ts';

export const guestKinds = {
  qemu: { command: 'qm', taskPrefix: 'qm', noun: 'virtual machine' },
  lxc: { command: 'pct', taskPrefix: 'vz', noun: 'container' },
} as const;

export const guest = { node: Node(), vmid: Vmid() };
export const guestOnly = Type.Object(guest);
export const audit = { perm: '/vms/{vmid}', privs: ['VM.Audit'] } as const;

export function guestMethodParts(type: keyof typeof guestKinds) {
  const { command, taskPrefix, noun } = guestKinds[type];
  const base = `/nodes/{node}/${type}/{vmid}`;
  return {
    list: {
      id: `${type}.list`,
      verb: 'GET',
      path: `/nodes/{node}/${type}`,
      permission: { user: 'all' },
      proxyTo: 'node',
    },
    create: {
      id: `${type}.create`,
      verb: 'POST',
      path: `/nodes/{node}/${type}`,
      returns: Type.String(),
      // The required privileges depend on the pool and on the options in the request, so the handler checks them.
      permission: { user: 'all' },
      proxyTo: 'node',
      assigns: 'vmid',
    },
    index: {
      id: `${type}.index`,
      verb: 'GET',
      path: base,
      description: `Directory of a ${noun}.`,
      params: guestOnly,
      returns: Subdirs(),
      permission: { user: 'all' },
      proxyTo: 'node',
    },
    destroy: {
      id: `${type}.destroy`,
      verb: 'DELETE',
      path: base,
      returns: Type.String(),
      permission: { perm: '/vms/{vmid}', privs: ['VM.Allocate'] },
      proxyTo: 'node',
      task: { type: `${taskPrefix}destroy`, id: 'vmid' },
      cli: { command: `${command} destroy`, args: ['vmid'] },
    },
    configGet: {
      id: `${type}.config.get`,
      verb: 'GET',
      path: `${base}/config`,
      description: 'Returns the configuration, including pending changes unless `current` is set.',
      returns: Type.Object({ digest: Type.String() }, { additionalProperties: true }),
      permission: audit,
      proxyTo: 'node',
      cli: { command: `${command} config`, args: ['vmid'] },
    },
    configSet: {
      id: `${type}.config.set`,
      verb: 'PUT',
      path: `${base}/config`,
      description: 'Changes the configuration synchronously.',
      returns: Null(),
      proxyTo: 'node',
      cli: { command: `${command} set`, args: ['vmid'] },
    },
    pending: {
      id: `${type}.pending`,
      verb: 'GET',
      path: `${base}/pending`,
      description: 'Lists all options with their current value and the pending value for the next start.',
      params: guestOnly,
      returns: PendingRows,
      permission: audit,
      proxyTo: 'node',
      cli: { command: `${command} pending`, args: ['vmid'], columns: pendingColumns },
    },
    resize: {
      id: `${type}.resize`,
      verb: 'PUT',
      path: `${base}/resize`,
      returns: Type.String(),
      permission: { perm: '/vms/{vmid}', privs: ['VM.Config.Disk'] },
      proxyTo: 'node',
      task: { type: 'resize', id: 'vmid' },
    },
    statusIndex: {
      id: `${type}.status.index`,
      verb: 'GET',
      path: `${base}/status`,
      description: 'Directory of status operations.',
      params: guestOnly,
      returns: Subdirs(),
      permission: { user: 'all' },
      proxyTo: 'node',
    },
    statusCurrent: {
      id: `${type}.status.current`,
      verb: 'GET',
      path: `${base}/status/current`,
      description: `Current status and resource usage of the ${noun}.`,
      params: guestOnly,
      permission: audit,
      proxyTo: 'node',
      cli: { command: `${command} status`, args: ['vmid'] },
    },
    action: (name: string, taskType: string, description: string) =>
      ({
        id: `${type}.${name}`,
        verb: 'POST',
        path: `${base}/status/${name}`,
        description,
        returns: Type.String(),
        permission: { perm: '/vms/{vmid}', privs: ['VM.PowerMgmt'] },
        proxyTo: 'node',
        task: { type: taskType, id: 'vmid' },
        cli: { command: `${command} ${name}`, args: ['vmid'] },
      }) as const,
  } as const;
}
