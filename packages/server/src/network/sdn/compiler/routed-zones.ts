/** Groups the networks of a plan for which the node is the gateway. */
import type { NodePlan, PlannedSubnet, PlannedVnet } from './plan.ts';

export interface RoutedZone {
  readonly id: string;
  readonly vnets: readonly PlannedVnet[];
  readonly devices: readonly string[];
  /** The subnets with source NAT. */
  readonly translated: readonly string[];
  /** The subnets are not routed: only NAT leads out of the zone, and only forwarded ports lead in. */
  readonly isPrivate: boolean;
}

export const devicesOf = (vnets: readonly PlannedVnet[]): string[] =>
  vnets.flatMap(({ name, vrf }) => [name, ...(vrf ? [vrf.name, ...vrf.devices] : [])]);

export const isRouted = ({ subnets }: PlannedVnet): boolean => subnets.some(({ gateway }) => gateway);

export const isPrivate = ({ anycastTunnel, isNatBridge }: PlannedVnet): boolean =>
  anycastTunnel !== undefined || isNatBridge === true;

/** A closed subnet gets no default route, which would displace that of a guest's other network device. */
export const isClosed = (vnet: PlannedVnet, { snat }: PlannedSubnet): boolean => isPrivate(vnet) && !snat;

export const routedZones = (plan: NodePlan): RoutedZone[] =>
  [...Map.groupBy(plan.vnets.filter(isRouted), ({ zone }) => zone)].map(([id, vnets]) => ({
    id,
    vnets,
    devices: [...new Set(devicesOf(vnets))],
    translated: vnets.flatMap(({ subnets }) => subnets.filter(({ snat }) => snat).map(({ cidr }) => cidr)),
    isPrivate: vnets.some(isPrivate),
  }));
