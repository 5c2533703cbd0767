/** API method that returns the connection settings for a SPICE viewer. */
import { defineMethod } from '../../method.ts';
import { SpiceAccess } from '../../schema/resource.ts';
import { Format, Node, Type, Vmid } from '../../schema/types.ts';

export const qemuSpiceproxy = defineMethod({
  id: 'qemu.spiceproxy',
  verb: 'POST',
  path: '/nodes/{node}/qemu/{vmid}/spiceproxy',
  description:
    'Opens the display of the guest for a SPICE viewer. Returns the values of a .vv file, valid for 30 seconds. Below ' +
    '/api2/spiceconfig, the response is the file itself.',
  params: Type.Object({
    node: Node(),
    vmid: Vmid(),
    proxy: Type.Optional(
      Format('address', { description: 'Name or address of the node that the viewer connects to.' }),
    ),
  }),
  returns: SpiceAccess,
  permission: { perm: '/vms/{vmid}', privs: ['VM.Console'] },
  proxyTo: 'node',
});
