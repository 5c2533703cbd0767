/** Handlers for the addresses of guests and for port forwarding. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import {
  lxcAddresses,
  portForwardAdd,
  portForwardList,
  portForwardRemove,
  portRangeList,
  portRangeRemove,
  portRangeSet,
  qemuAddresses,
} from '@ryokan/api/methods/network/guest-network.ts';
import { msg } from '@ryokan/api/text.ts';
import { assertPoolExists } from '../../../access/pools.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { type GuestType, guestOwner } from '../../../guests/core/guest-store.ts';
import { loadLocalGuest } from '../../../guests/guest.ts';
import { findGuestAddresses, watchGuestAddresses } from '../../../guests/network/addresses.ts';
import { netDevicesOf } from '../../../guests/network/net-devices.ts';
import {
  addPortForward,
  canForwardTo,
  findPortForward,
  forwardRights,
  removePortForward,
  requireForwardRights,
} from '../../../guests/network/port-forwards.ts';
import {
  defaultForwardLimit,
  isInRange,
  type PortRange,
  portRangeOfGuest,
  portRanges,
  setPortRange,
} from '../../../guests/network/port-ranges.ts';
import { applyPortForwards, listPortForwards } from '../../../guests/network/port-routing.ts';
import type { Services } from '../../../node/services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

const firstDelegablePort = 1024;

const formatRange = ({ first, last }: PortRange): string => `${first}-${last}`;

export function guestNetworkHandlers(table: HandlerTable, services: Services): void {
  const { store, settings } = services;
  const forwards = async (guest?: number) =>
    (await listPortForwards(services, guest)).map(({ proto, port, vmid, guestPort, address, state }) => ({
      proto,
      port,
      vmid,
      'guest-port': guestPort,
      state,
      ...(address ? { address } : {}),
    }));
  const addresses = async (type: GuestType, vmid: number, call: Call) => {
    const { properties } = loadLocalGuest(services, type, vmid).config;
    await watchGuestAddresses(services, vmid);
    const rights =
      call.can(`/vms/${vmid}`, ['VM.Config.Network']) &&
      netDevicesOf(properties).some(({ bridge }) => canForwardTo(services, bridge))
        ? forwardRights(call, settings.node, portRangeOfGuest(store, vmid))
        : undefined;
    return {
      addresses: await findGuestAddresses(services, vmid),
      forwards: await forwards(vmid),
      ...(rights ? { 'may-forward': 1 as const } : {}),
      ...(rights?.range ? { range: formatRange(rights.range) } : {}),
    };
  };
  const apply = async () => {
    if (!skipInDryRun('loads the port forwarding rules')) await applyPortForwards(services);
  };

  table.on(qemuAddresses, ({ vmid }, call) => addresses('qemu', vmid, call));
  table.on(lxcAddresses, ({ vmid }, call) => addresses('lxc', vmid, call));
  table.on(portForwardList, () => forwards());
  table.on(portForwardAdd, async ({ vmid, proto, ...params }, call) => {
    const node = guestOwner(store, vmid)?.node ?? settings.node;
    const rights = requireForwardRights(call, node, portRangeOfGuest(store, vmid));
    const request = { vmid, proto, port: params.port, guestPort: params['guest-port'], ...rights };
    const port = await addPortForward(services, request, call.user);
    await apply();
    return { port };
  });
  table.on(portForwardRemove, async ({ port, proto = 'tcp' }, call) => {
    const forward = findPortForward(services, { port, proto });
    const isOwn =
      forward &&
      call.can(`/vms/${forward.vmid}`, ['VM.Config.Network']) &&
      (forward.delegated || isInRange(portRangeOfGuest(store, forward.vmid), port));
    if (!isOwn) call.authorize(`/nodes/${settings.node}`, ['Sys.Modify']);
    await removePortForward(services, { port, proto, vmid: forward?.vmid }, call.user);
    await apply();
    return null;
  });
  portRangeHandlers(table, services);
}

function portRangeHandlers(table: HandlerTable, { store }: Services): void {
  table.on(portRangeList, () =>
    [...portRanges(store)].map(([pool, range]) => ({
      ...(pool ? { pool } : {}),
      range: formatRange(range),
      limit: range.limit ?? defaultForwardLimit,
    })),
  );
  table.on(portRangeSet, async ({ pool = '', range, limit }, call) => {
    const [first = 0, last = 0] = range.split('-').map(Number);
    if (first < firstDelegablePort || first > last || last > 65_535)
      throw new ParameterError({
        range: msg`[network.badPortRange] specify ports from 1024 to 65535, with the lower one first`,
      });
    if (pool) assertPoolExists(store, pool);
    await setPortRange(store, pool, { first, last, limit }, call.user);
    return null;
  });
  table.on(portRangeRemove, async ({ pool = '' }, call) => {
    if (!portRanges(store).has(pool))
      throw new RyokanError('not-found', msg`[network.noPortRange] no such port range is delegated`);
    await setPortRange(store, pool, undefined, call.user);
    return null;
  });
}
