/** Validates a change of the subnets against the allocated addresses. */
import { msg } from '@ryokan/api/text.ts';
import type { StoreView } from '../../../config-store/hooks/transaction-hooks.ts';
import { listOf } from '../../../host/health-check.ts';
import { readRunningOrPending } from '../config/documents.ts';
import { type Problems, problemsOf } from '../config/problem.ts';
import { findById, type SdnConfig } from '../model.ts';
import { addressTaken, moveToSubnets } from './assign.ts';
import { gatewayOf, isInSubnet, readableAllocations } from './state.ts';

export function* allocationProblems(store: StoreView, config: SdnConfig): Problems {
  const allocations = readableAllocations(store);
  for (const subnet of config.subnets) {
    const gateway = gatewayOf(subnet);
    const taken = allocations.find(({ zone, ip }) => zone === subnet.zone && ip === gateway);
    if (taken) yield problemsOf('subnets', subnet).error('gateway', addressTaken(taken.ip));
  }
  for (const subnet of readRunningOrPending(store).subnets) {
    if (findById(config.subnets, subnet.id)) continue;
    const lost = allocations.filter(
      (allocation) =>
        isInSubnet(allocation, subnet) && moveToSubnets([allocation], config.subnets).length === 0,
    );
    if (lost.length === 0) continue;
    const { error, warning } = problemsOf('subnets', subnet);
    const list = listOf(lost.map(({ ip, vmid }) => (vmid ? `${ip} (${vmid})` : ip)));
    const leavesGuestsWithout =
      lost.some(({ vmid }) => vmid) &&
      findById(config.zones, subnet.zone)?.dhcp &&
      !config.subnets.some(({ vnet }) => vnet === subnet.vnet);
    yield leavesGuestsWithout
      ? error(
          'subnet',
          msg(
            'sdnIpam.subnetInUse',
          )`the subnet is not empty: ${list}. Disconnect these guests, add another subnet or disable DHCP in the zone first`,
        )
      : warning(
          'subnet',
          msg('sdnIpam.releasedByApply')`applying the removal releases these addresses: ${list}`,
        );
  }
}
