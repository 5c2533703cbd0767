/** Handlers for the addresses of guests and for port forwarding. */
import { parsePortSpan } from '@ryokan/api/display/port-span.ts';

import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import {
  addressCheck,
  lxcAddresses,
  portForwardAdd,
  portForwardList,
  portForwardRemove,
  portRangeList,
  portRangeRemove,
  portRangeSet,
  qemuAddresses,
} from '@ryokan/api/methods/network/guest-network.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { assertPoolExists } from '../../../access/pools.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { type GuestType, guestOwner } from '../../../guests/core/guest-store.ts';
import { loadLocalGuest } from '../../../guests/guest.ts';
import { addressConflict } from '../../../guests/network/address-conflicts.ts';
import { findGuestAddresses, watchGuestAddresses } from '../../../guests/network/addresses.ts';
import { netDevicesOf } from '../../../guests/network/net-devices.ts';
import { isSpanInRange } from '../../../guests/network/port-choice.ts';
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
  type PortRange,
  portRangeOfGuest,
  portRanges,
  setPortRange,
} from '../../../guests/network/port-ranges.ts';
import { applyPortForwards, listPortForwards } from '../../../guests/network/port-routing.ts';
import { seesBridge } from '../../../network/bridge-access.ts';
import type { Services } from '../../../node/services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

const firstDelegablePort = 1024;

const formatRange = ({ first, last }: PortRange): string => `${first}-${last}`;

function requirePorts(key: string, text: string | number): { port: number; count: number } {
  const span = parsePortSpan(text);
  if (span) return span;
  throw new ParameterError({
    [key]: msg`[network.badPorts] specify a port from 1 to 65535, or a range with the lower port first, such as 8000-8010`,
  });
}

export function guestNetworkHandlers(table: HandlerTable, services: Services): void {
  const { store, settings } = services;
  const forwards = async (guest?: number) =>
    (await listPortForwards(services, guest)).map(
      ({ proto, port, vmid, guestPort, count, nodeAddress, address, state }) => ({
        proto,
        port,
        vmid,
        'guest-port': guestPort,
        state,
        ...(address ? { address } : {}),
        ...(count ? { count } : {}),
        ...(nodeAddress ? { 'node-address': nodeAddress } : {}),
      }),
    );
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
  table.on(addressCheck, ({ tag, ...wanted }, call) =>
    seesBridge(store, call, wanted.bridge)
      ? withTexts({ warning: addressConflict(services, call, { ...wanted, tag: tag?.toString() }) })
      : {},
  );
  table.on(portForwardList, () => forwards());
  table.on(portForwardAdd, async ({ vmid, proto, ...params }, call) => {
    const node = guestOwner(store, vmid)?.node ?? settings.node;
    const rights = requireForwardRights(call, node, portRangeOfGuest(store, vmid));
    const { port: guestPort, count } = requirePorts('guest-port', params['guest-port']);
    const own = params.port === undefined ? undefined : requirePorts('port', params.port);
    if (own && own.count > 1 && own.count !== count)
      throw new ParameterError({
        port: msg`[network.forwardCountsDiffer] the ranges on the node and in the guest must have the same number of ports`,
      });
    const nodeAddress = params['node-address'] === '0.0.0.0' ? undefined : params['node-address'];
    const request = { vmid, proto, port: own?.port, guestPort, count, nodeAddress, ...rights };
    const port = await addPortForward(services, request, call.user);
    await apply();
    return { port };
  });
  table.on(portForwardRemove, async ({ proto = 'tcp', ...params }, call) => {
    const { port, count } = requirePorts('port', params.port);
    const wanted = { proto, port, count: count > 1 ? count : undefined, nodeAddress: params['node-address'] };
    const forward = findPortForward(services, wanted);
    const isOwn =
      forward &&
      call.can(`/vms/${forward.vmid}`, ['VM.Config.Network']) &&
      (forward.delegated || isSpanInRange(portRangeOfGuest(store, forward.vmid), forward));
    if (!isOwn) call.authorize(`/nodes/${settings.node}`, ['Sys.Modify']);
    await removePortForward(services, forward ?? wanted, call.user);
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
