/** The IP sets that SDN generates for firewall rules, such as `+sdn/vnet1-all`. */
import { parseRange } from '@ryokan/api/ip-address.ts';
import { dhcpRangeFields } from '@ryokan/api/schema/sdn/networks.ts';
import type { Caller } from '../../../access/caller.ts';
import type { StoreView } from '../../../config-store/hooks/transaction-hooks.ts';
import type { SetEntry } from '../../firewall/address.ts';
import type { FirewallDocument } from '../../firewall/document.ts';
import { readPendingConfig, readRunningOrPending } from '../config/documents.ts';
import { findById, parseEach, type Subnet } from '../model.ts';
import { readAllocations, readableAllocations } from './state.ts';

function member(text: string | undefined, nomatch = false): SetEntry[] {
  const range = parseRange(text ?? '');
  return range ? [{ range, nomatch }] : [];
}

const vnetSets = new Map<string, (subnet: Subnet) => SetEntry[]>([
  ['all', ({ cidr }) => member(cidr)],
  ['gateway', ({ gateway }) => member(gateway)],
  ['no-gateway', ({ cidr, gateway }) => [...member(cidr), ...member(gateway, true)]],
  [
    'dhcp',
    (subnet) =>
      parseEach(dhcpRangeFields, subnet['dhcp-range']).flatMap((range) =>
        member(`${range['start-address']}-${range['end-address']}`),
      ),
  ],
]);

/** The sets of a removed guest and of a VNet that is not applied yet are empty, so that their rules stay valid. */
function membersOf(store: StoreView, name: string): SetEntry[] | undefined {
  const guest = Number(/^guest-ipam-(\d+)$/.exec(name)?.[1]);
  if (guest) return readAllocations(store).flatMap(({ vmid, ip }) => (vmid === guest ? member(ip) : []));
  const [id, ...suffix] = name.split('-');
  const members = vnetSets.get(suffix.join('-'));
  if (!members) return undefined;
  const { vnets, subnets } = readRunningOrPending(store);
  if (!findById(vnets, id) && !findById(readPendingConfig(store).vnets, id)) return undefined;
  return subnets.filter(({ vnet }) => vnet === id).flatMap(members);
}

export const withSdnSets = (store: StoreView, cluster: FirewallDocument): FirewallDocument => ({
  ...cluster,
  sdnSet: (name) => membersOf(store, name),
});

export function sdnSetReferences(store: StoreView, caller: Pick<Caller, 'can'>) {
  const ofVnets = readRunningOrPending(store)
    .vnets.filter(({ zone, id }) =>
      caller.can(`/sdn/zones/${zone}/${id}`, ['SDN.Audit', 'SDN.Allocate', 'SDN.Use'], true),
    )
    .flatMap(({ id }) => [...vnetSets.keys()].map((suffix) => `${id}-${suffix}`));
  const ofGuests = readableAllocations(store)
    .filter(({ vmid }) => vmid && caller.can(`/vms/${vmid}`, ['VM.Audit']))
    .map(({ vmid }) => `guest-ipam-${vmid}`);
  return [...ofVnets, ...new Set(ofGuests)].map((name) => ({
    type: 'ipset' as const,
    name,
    ref: `+sdn/${name}`,
    scope: 'sdn',
  }));
}

/** Adds the addresses from the IPAM to those that the IP filter allows for a network device. */
export function withAllocatedAddresses<
  T extends { readonly mac: string; readonly addresses?: readonly string[] | undefined },
>(store: StoreView, vmid: number, device: T): T {
  const own = readableAllocations(store).filter(
    (other) => other.vmid === vmid && other.mac === device.mac.toUpperCase(),
  );
  return { ...device, addresses: [...(device.addresses ?? []), ...own.map(({ ip }) => ip)] };
}
