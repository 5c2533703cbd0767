/** The everyday changes. Each concerns one object, and a round leaves the installation as large as it was. */
import type { Verb } from '../../test/support/node/api-session.ts';
import type { Parameters } from '../../test/support/node/http-client.ts';
import { firstContainer, ownVm } from './installation.ts';

export type Change = readonly [name: string, verb: Exclude<Verb, 'GET'>, path: string, params?: Parameters];

/** `node` is the API path of the node. */
export function everydayChanges(node: string, round: number): Change[] {
  const [vm, newid, userid] = [`${node}/qemu/${ownVm}`, 200 + round, `new${round}@pve`];
  const acl = { path: `/vms/${ownVm}`, users: userid, roles: 'PVEVMUser' };
  const job = { id: 'new', vmid: ownVm, storage: 'tar', schedule: '2099-01-01' };
  return [
    ['change a VM', 'PUT', `${vm}/config`, { description: `round ${round}` }],
    ['change a container', 'PUT', `${node}/lxc/${firstContainer}/config`, { memory: 128 + round }],
    ['add a network device', 'PUT', `${vm}/config`, { net0: 'virtio,bridge=vmbr0' }],
    ['remove a network device', 'PUT', `${vm}/config`, { delete: 'net0' }],
    ['take a snapshot', 'POST', `${vm}/snapshot`, { snapname: 'new' }],
    ['delete a snapshot', 'DELETE', `${vm}/snapshot/new`],
    ['create a VM', 'POST', `${node}/qemu`, { vmid: newid, memory: 64, scsi0: 'local:0.01' }],
    ['start a VM', 'POST', `${node}/qemu/${newid}/status/start`],
    ['stop a VM', 'POST', `${node}/qemu/${newid}/status/stop`],
    ['add a VM to a pool', 'PUT', '/pools/pool1', { vms: newid }],
    ['destroy a VM', 'DELETE', `${node}/qemu/${newid}`, { purge: 1 }],
    ['add a firewall rule', 'POST', `${vm}/firewall/rules`, { type: 'in', action: 'ACCEPT', enable: 1 }],
    ['delete a firewall rule', 'DELETE', `${vm}/firewall/rules/0`],
    ['create a user', 'POST', '/access/users', { userid, groups: 'group1' }],
    ['change a user', 'PUT', `/access/users/${userid}`, { comment: 'new' }],
    ['grant a role', 'PUT', '/access/acl', acl],
    ['delete a user', 'DELETE', `/access/users/${userid}`],
    ['create a backup job', 'POST', '/cluster/backup', job],
    ['delete a backup job', 'DELETE', '/cluster/backup/new'],
    ['change a storage', 'PUT', '/storage/tar', { 'prune-backups': `keep-last=${10 + round}` }],
    ['back up a VM', 'POST', `${node}/vzdump`, { vmid: ownVm, storage: 'dedup' }],
  ];
}
