/** Handlers for the addresses of guests and for port forwarding. */
import {
  lxcAddresses,
  portForwardAdd,
  portForwardList,
  portForwardRemove,
  qemuAddresses,
} from '@ryokan/api/methods/network/guest-network.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import type { GuestType } from '../../../guests/core/guest-store.ts';
import { loadLocalGuest } from '../../../guests/guest.ts';
import { findGuestAddresses, watchGuestAddresses } from '../../../guests/network/addresses.ts';
import {
  addPortForward,
  applyPortForwards,
  listPortForwards,
  removePortForward,
} from '../../../guests/network/port-forwards.ts';
import type { Services } from '../../../node/services.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function guestNetworkHandlers(table: HandlerTable, services: Services): void {
  const forwards = async (guest?: number) =>
    (await listPortForwards(services, guest)).map(({ proto, port, vmid, guestPort, address, state }) => ({
      proto,
      port,
      vmid,
      'guest-port': guestPort,
      state,
      ...(address ? { address } : {}),
    }));
  const addresses = async (type: GuestType, vmid: number) => {
    loadLocalGuest(services, type, vmid);
    await watchGuestAddresses(services, vmid);
    return { addresses: await findGuestAddresses(services, vmid), forwards: await forwards(vmid) };
  };
  const apply = async () => {
    if (!skipInDryRun('loads the port forwarding rules')) await applyPortForwards(services);
  };

  table.on(qemuAddresses, ({ vmid }) => addresses('qemu', vmid));
  table.on(lxcAddresses, ({ vmid }) => addresses('lxc', vmid));
  table.on(portForwardList, () => forwards());
  table.on(portForwardAdd, async (params, call) => {
    const port = await addPortForward(services, { ...params, guestPort: params['guest-port'] }, call.user);
    await apply();
    return { port };
  });
  table.on(portForwardRemove, async ({ port, proto = 'tcp' }, call) => {
    await removePortForward(services, { port, proto }, call.user);
    await apply();
    return null;
  });
}
