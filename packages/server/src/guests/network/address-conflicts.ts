/** Finds the guests, gateway or node that already have an address that is about to be configured. */
import { networkInterfaces } from 'node:os';
import { formatIp, parseIp } from '@ryokan/api/ip-address.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { natBridge, natLeases } from '../../network/nat-bridge.ts';
import { readRunningOrPending } from '../../network/sdn/config/documents.ts';
import { readableAllocations } from '../../network/sdn/ipam/state.ts';
import { salvageConfigFile } from '../core/config/config-file.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { guestName } from '../guest-name.ts';
import { netDevicesOf } from './net-devices.ts';

export interface WantedAddress {
  /** The guest of this node that is to get the address. */
  readonly vmid?: number | undefined;
  readonly bridge: string;
  readonly tag?: string | undefined;
  readonly address: string;
  /** The gateways in the guest's own config. */
  readonly gateways?: readonly string[];
}

export interface ConflictServices extends Pick<GuestServices, 'store' | 'paths' | 'settings'> {
  /** Has the address that each running guest reports. Only the daemon has it. */
  readonly resources?: { get(id: string): { readonly ip?: string | undefined } | undefined };
}

function normalized(text: string): string {
  const address = parseIp(text);
  return address ? formatIp(address) : text;
}

/** Returns the other guests in the same network that are configured with the address, or have obtained it. */
function holdersOf(services: ConflictServices, wanted: WantedAddress): number[] {
  const { store, settings, resources } = services;
  const isWanted = (address: string | undefined) =>
    address && normalized(address) === normalized(wanted.address);
  const isNat = natBridge(services)?.name === wanted.bridge;
  const leases = isNat ? natLeases(services).filter(({ expires }) => expires * 1000 > Date.now()) : [];
  const macs = [
    ...leases.filter(({ address }) => isWanted(address)),
    ...readableAllocations(store).filter(({ ip }) => isWanted(ip)),
  ].flatMap(({ mac }) => mac?.toLowerCase() ?? []);
  const kinds = { qemu: catalog.vmConfig, lxc: catalog.containerConfig };
  return Object.entries(kinds).flatMap(([type, kind]) =>
    kind.list(store).flatMap(({ path, text }) => {
      const { node, vmid } = kind.match(path) ?? {};
      // Each node has a NAT bridge of its own.
      if (Number(vmid) === wanted.vmid || (isNat && node !== settings.node)) return [];
      if (!text.includes(`bridge=${wanted.bridge}`)) return [];
      const { properties } = salvageConfigFile(text).file;
      const reported = resources?.get(`${type}/${vmid}`)?.ip;
      const isHolder = netDevicesOf(properties).some(
        ({ bridge, tag, addresses, mac = '' }) =>
          bridge === wanted.bridge &&
          tag === wanted.tag &&
          ([...addresses, reported].some(isWanted) || macs.includes(mac.toLowerCase())),
      );
      return isHolder && properties.template !== '1' ? Number(vmid) : [];
    }),
  );
}

function isOfGatewayOrNode(
  services: ConflictServices,
  { bridge, tag, address, gateways = [] }: WantedAddress,
): boolean {
  const nat = natBridge(services);
  // A VLAN is another network than its bridge.
  const ofBridge = tag
    ? []
    : [
        nat?.name === bridge ? nat.address : undefined,
        ...readRunningOrPending(services.store)
          .subnets.filter(({ vnet }) => vnet === bridge)
          .map(({ gateway }) => gateway),
        ...(networkInterfaces()[bridge] ?? []).map((own) => own.address),
      ];
  return [...gateways, ...ofBridge].some((other) => other && normalized(other) === normalized(address));
}

/** Returns a warning if the address is in use. It is not an error, because the other guest may be about to give it up. */
export function addressConflict(
  services: ConflictServices,
  caller: Pick<Caller, 'can'>,
  wanted: WantedAddress,
): Text | undefined {
  if (isOfGatewayOrNode(services, wanted))
    return msg`[network.gatewayConflict] ${wanted.address} is the address of the gateway or the node on ${wanted.bridge}. A guest with it can cut off the whole network. Choose another address`;
  const holders = holdersOf(services, wanted);
  if (holders.length === 0) return undefined;
  const visible = holders.find((vmid) => caller.can(`/vms/${vmid}`, ['VM.Audit']));
  const holder =
    visible === undefined ? msg`[network.anotherGuest] Another guest` : guestName(services.store, visible);
  return msg`[network.addressConflict] ${holder} already has the address ${wanted.address} on ${wanted.bridge}. While both run, connections to them fail. Choose another address`;
}
