/** The SDN configuration of the cluster replaces that of a joining node, which must not disconnect running guests. */
import { msg, type Text } from '@ryokan/api/text.ts';
import { lostVnets } from '../../../network/sdn/config/cluster-rules.ts';
import { readRunningConfig } from '../../../network/sdn/config/documents.ts';
import type { PlanParts } from '../plan-parts.ts';

export function planNetworks({ own, cluster, isRunning }: PlanParts): { blockers: Text[]; notes: Text[] } {
  const names = readRunningConfig(own).vnets.map(({ id }) => id);
  if (names.length === 0) return { blockers: [], notes: [] };
  return {
    blockers: [...lostVnets(own, readRunningConfig(cluster))]
      .filter(({ vmids }) => vmids.some(isRunning))
      .map(
        ({ vnet, vmids }) =>
          msg`[sdnConfig.joinBlocked] Guests ${vmids.filter(isRunning).join(', ')} use the VNet '${vnet.id}', which the cluster does not have for this node. Create and apply it in the cluster, or shut the guests down`,
      ),
    notes: [
      msg`[sdnConfig.joinReplaces] VNets are not transferred: ${names.join(', ')}. After the join, guests use the cluster's VNets of the same names. Create the missing ones again`,
    ],
  };
}
