/** Validates a change of the subnets against the allocated addresses. */

import { msg } from '@ryokan/api/text.ts';
import type { StoreView } from '../../../config-store/hooks/transaction-hooks.ts';
import { listOf } from '../../../host/health-check.ts';
import { readRunningOrPending } from '../config/documents.ts';
import { type Problems, problemsOf } from '../config/problem.ts';
import { findById, type SdnConfig } from '../model.ts';
import { addressTaken, moveToSubnets } from './assign.ts';
import { gatewayOf, readableAllocations } from './state.ts';

export function* allocationProblems(store: StoreView, config: SdnConfig): Problems {
  const allocations = readableAllocations(store);
  const addresses = new Set(allocations.map(({ zone, ip }) => `${zone} ${ip}`));
  const bySubnet = Map.groupBy(allocations, ({ zone, cidr }) => `${zone} ${cidr}`);
  const subnetsByZone = Map.groupBy(config.subnets, ({ zone }) => zone);
  const vnetsWithSubnet = new Set(config.subnets.map(({ vnet }) => vnet));
  for (const subnet of config.subnets) {
    const gateway = gatewayOf(subnet);
    if (gateway && addresses.has(`${subnet.zone} ${gateway}`))
      yield problemsOf('subnets', subnet).error('gateway', addressTaken(gateway));
  }
  for (const subnet of readRunningOrPending(store).subnets) {
    if (findById(config.subnets, subnet.id)) continue;
    const remaining = subnetsByZone.get(subnet.zone) ?? [];
    const lost = (bySubnet.get(`${subnet.zone} ${subnet.cidr}`) ?? []).filter(
      (allocation) => moveToSubnets([allocation], remaining).length === 0,
    );
    if (lost.length === 0) continue;
    const { error, warning } = problemsOf('subnets', subnet);
    const list = listOf(lost.map(({ ip, vmid }) => (vmid ? `${ip} (${vmid})` : ip)));
    const leavesGuestsWithout =
      lost.some(({ vmid }) => vmid) &&
      findById(config.zones, subnet.zone)?.dhcp &&
      !vnetsWithSubnet.has(subnet.vnet);
    yield leavesGuestsWithout
      ? error(
          'subnet',
          msg`[sdnIpam.subnetInUse] the subnet is not empty: ${list}. Disconnect these guests, add another subnet or disable DHCP in the zone first`,
        )
      : warning(
          'subnet',
          msg`[sdnIpam.releasedByApply] applying the removal releases these addresses: ${list}`,
        );
  }
}
