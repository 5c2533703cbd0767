/** Handlers for the addresses in an IPAM. */
import { sdnIpamStatus, sdnIpCreate, sdnIpDelete, sdnIpUpdate } from '@ryokan/api/methods/sdn/addresses.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';

const load = () => import('../../../network/sdn/ipam/reservations.ts');

export function sdnAddressHandlers(table: HandlerTable, { store }: DaemonServices): void {
  table.on(sdnIpamStatus, async ({ ipam }, call) => (await load()).listAddresses(store, call, ipam));
  table.on(sdnIpCreate, async (params, { user }) =>
    (await load()).reserveAddress(store, user, params, 'create').then(() => null),
  );
  // `vmid` is not needed, because the MAC address identifies the guest.
  table.on(sdnIpUpdate, async (params, { user }) =>
    (await load()).reserveAddress(store, user, params, 'update').then(() => null),
  );
  table.on(sdnIpDelete, async (params, { user }) =>
    (await load()).releaseAddress(store, user, params).then(() => null),
  );
}
