/**
 * A call that starts, stops or migrates an HA guest is turned into one of these requests to the HA manager.
 * The task ends once the request is submitted and does not wait for the guest to reach the requested state.
 */
import { defineMethod } from '../../method.ts';
import { Format, Node, Type, Vmid } from '../../schema/types.ts';

const optionList = (description: string) => Type.Optional(Type.String({ maxLength: 256, description }));
const guest = {
  node: Node(),
  vmid: Vmid(),
  'unused-options': optionList('Options of the original call that HA does not use. The task log names them.'),
  'unmet-options': optionList(
    'Options of the original call without which the result differs. The task warns.',
  ),
};
const request = <const A extends string, const T extends string>(
  action: A,
  type: T,
  description: string,
) => ({
  id: `ha.request.${action}` as const,
  verb: 'POST' as const,
  path: `/nodes/{node}/ha-request/{vmid}/${action}` as const,
  description,
  returns: Type.String(),
  proxyTo: 'node' as const,
  extension: true as const,
  task: { type, id: 'vmid' },
});
const power = { perm: '/vms/{vmid}', privs: ['VM.PowerMgmt'] } as const;

export const haRequestStart = defineMethod({
  ...request('start', 'hastart', 'Requests that high availability starts a guest.'),
  params: Type.Object(guest),
  permission: power,
});

export const haRequestStop = defineMethod({
  ...request('stop', 'hastop', 'Requests that high availability stops a guest.'),
  params: Type.Object({
    ...guest,
    timeout: Type.Optional(
      Type.Integer({
        minimum: 0,
        description: 'Shutdown timeout in seconds. 0 stops the guest immediately.',
      }),
    ),
  }),
  permission: power,
});

export const haRequestMigrate = defineMethod({
  ...request('migrate', 'hamigrate', 'Requests that high availability migrates a guest.'),
  params: Type.Object({ ...guest, target: Format('pve-node', { description: 'Target node.' }) }),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Migrate'] },
});
