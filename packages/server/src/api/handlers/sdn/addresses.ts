/** Handlers for the addresses in an IPAM. */
import { sdnIpamStatus, sdnIpCreate, sdnIpDelete, sdnIpUpdate } from '@ryokan/api/methods/sdn/addresses.ts';
import { listAddresses, releaseAddress, reserveAddress } from '../../../network/sdn/ipam/reservations.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function sdnAddressHandlers(table: HandlerTable, { store }: DaemonServices): void {
  table.on(sdnIpamStatus, ({ ipam }, call) => listAddresses(store, call, ipam));
  table.on(sdnIpCreate, (params, { user }) => reserveAddress(store, user, params, 'create').then(() => null));
  // `vmid` is not needed, because the MAC address identifies the guest.
  table.on(sdnIpUpdate, (params, { user }) => reserveAddress(store, user, params, 'update').then(() => null));
  table.on(sdnIpDelete, (params, { user }) => releaseAddress(store, user, params).then(() => null));
}
